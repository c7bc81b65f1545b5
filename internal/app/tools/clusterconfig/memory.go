package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	evictionPoll = 100 * time.Millisecond
	// Data within 1/fullShare of their limit count as full, because eviction leaves a cache just below it.
	fullShare = 100
)

// memory is what a node says of its data and their limit. The zero value has no limit.
type memory struct {
	used, limit int64
	evicts      victims
	// cacheRule is maxmemory-evict-keys, and cache what those keys take.
	cacheRule string
	cache     cachekeys.Size
}

// victims says which keys a policy may evict. A higher value counts as more keys.
type victims int

const (
	noKeys victims = iota
	namedKeys
	volatileKeys
	allKeys
)

// memoryInfo returns no fields if the user may not run INFO.
func (s *session) memoryInfo(ctx context.Context) (map[string]string, error) {
	info, err := s.admin.Info(ctx, s.addr, "memory")
	if errors.As(err, new(*clusterclient.Refusal)) {
		return nil, nil
	}
	return info, err
}

func (s *session) readMemory(ctx context.Context) (memory, error) {
	info, err := s.memoryInfo(ctx)
	return parseMemory(info), err
}

func parseMemory(info map[string]string) memory {
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(info[name], 10, 64) // A field that is missing counts as 0.
		return n
	}
	m := memory{used: number("used_memory"), limit: number("maxmemory")}
	switch policy := info["maxmemory_policy"]; {
	case m.limit == 0: // The budget alone evicts nothing.
		m.limit = number("maxmemory_budget")
	case strings.HasPrefix(policy, "allkeys"):
		m.evicts = allKeys
	case strings.HasPrefix(policy, "volatile"):
		m.evicts = volatileKeys
	case info[cachekeys.RuleField] != "":
		m.evicts, m.cacheRule, m.cache = namedKeys, info[cachekeys.RuleField], cachekeys.SizeIn(info)
	}
	return m
}

func (m memory) tighterThan(old memory) bool {
	return m.limit != 0 && (old.limit == 0 || m.limit < old.limit || m.evicts < old.evicts || m.narrowsCache(old))
}

// narrowsCache reports whether keys of the old cache may no longer be evicted.
func (m memory) narrowsCache(old memory) bool {
	rule, _ := cachekeys.Parse(strings.Fields(m.cacheRule)...) // A rule of a later release counts as none.
	oldRule, _ := cachekeys.Parse(strings.Fields(old.cacheRule)...)
	return m.evicts != allKeys && rule.MayLack(oldRule)
}

// full reports whether a leader with these figures would refuse writes, whatever its keys are.
func (m memory) full() bool {
	known := m.evicts <= namedKeys && !m.cache.Counting
	return m.limit <= fsm.MemoryBase || known && m.used-m.cache.Bytes > m.limit-m.limit/fullShare
}

func (m memory) refusal() error {
	what := "the data"
	if m.evicts == namedKeys {
		what = "the data outside the cache"
	}
	return fmt.Errorf("writes would get OOM: %s take %s of %s; --force sets the values all the same",
		what, terminal.FormatBytes(m.used-m.cache.Bytes), terminal.FormatBytes(m.limit))
}

// foreseeRoom is the part of checkRoom that can be computed before the change.
func (c *Change) foreseeRoom(ctx context.Context, s *session) error {
	info, err := s.memoryInfo(ctx)
	if err != nil {
		return err
	}
	if info == nil {
		c.addCaveat("memory was not checked, because INFO was refused")
		return nil
	}
	old, settings := parseMemory(info), config.New()
	oldRule, oldLimit := info[cachekeys.RuleField], info["maxmemory"]
	for pair := range slices.Chunk(c.Pairs, 2) {
		name := strings.ToLower(pair[0])
		limitsMemory := name == "maxmemory" || name == "maxmemory-policy" || name == cachekeys.Setting
		if limitsMemory && settings.Set([][2]string{{name, pair[1]}}, true) == nil {
			info[strings.ReplaceAll(name, "-", "_")] = settings.Get(name)[0][1]
		}
	}
	if info[cachekeys.RuleField] != oldRule {
		info[cachekeys.CountingField] = "1" // Only the node can tell what the new rule names.
	}
	if err := checkFits(info); err != nil && info["maxmemory"] != oldLimit { // The status may advise to repeat a value.
		return err
	}
	m := parseMemory(info)
	if m.tighterThan(old) && m.full() {
		return m.refusal()
	}
	c.addMemoryCaveats(m)
	return nil
}

const caveatEviction = "the data exceed maxmemory, so keys may be evicted"

// addMemoryCaveats is given the figures that a node would have after the change.
func (c *Change) addMemoryCaveats(m memory) {
	if m.limit == 0 {
		return
	}
	exceeds := m.used > m.limit
	if exceeds && m.evicts != noKeys {
		c.addCaveat(caveatEviction)
	}
	switch {
	case m.full():
		c.addCaveat("the memory would still be full")
	case m.evicts == namedKeys && m.cache.Counting:
		c.addCaveat("it was not checked whether the data outside the new cache fit")
	case m.evicts == volatileKeys && exceeds:
		c.addCaveat("it was not checked whether the keys without a TTL fit")
	}
}

// checkRoom fails if the change has taken room away on a node, and leaves none for writes. Mostly the first follower
// shows that, before a write is refused. All other changes pass, because they may be the way out of a full memory.
func (c *Change) checkRoom(ctx context.Context, s *session, old memory) error {
	began := time.Now()
	for deadline := began.Add(c.Patience); ; {
		terminal.Waiting(ctx, began, s.name+" is still making room for writes")
		m, err := s.readMemory(ctx)
		if err != nil || !m.tighterThan(old) {
			return err
		}
		if m.full() {
			return m.refusal()
		}
		// Only the leader can tell whether it finds enough keys to evict.
		st, err := s.admin.Status(ctx, s.addr)
		switch {
		case err != nil, !m.cache.Counting && (st.LeaderID != st.NodeID || m.used <= m.limit):
			return err
		case strings.HasPrefix(st.WriteRefusal, finding.Refusal("OOM", "")):
			return errors.New(st.WriteRefusal)
		case time.Now().After(deadline) || !tick.Sleep(ctx, evictionPoll):
			return ctx.Err()
		}
	}
}
