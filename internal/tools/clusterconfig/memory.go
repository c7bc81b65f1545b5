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
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
}

// victims says which keys a policy may evict. A higher value includes the lower ones.
type victims int

const (
	noKeys victims = iota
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
		n, _ := strconv.ParseInt(info[name], 10, 64) // A field that an older node lacks counts as 0.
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
	}
	return m
}

func (m memory) tighterThan(old memory) bool {
	return m.limit != 0 && (old.limit == 0 || m.limit < old.limit || m.evicts < old.evicts)
}

// full reports whether a leader with these figures would refuse writes, whatever its keys are.
func (m memory) full() bool {
	return m.limit <= fsm.MemoryBase || m.evicts == noKeys && m.used > m.limit-m.limit/fullShare
}

func (m memory) refusal() error {
	return fmt.Errorf("writes would get OOM: the data take %s of %s; --force sets the values all the same",
		terminal.FormatBytes(m.used), terminal.FormatBytes(m.limit))
}

// foreseeRoom is the part of checkRoom that can be computed before the change.
func (c *Change) foreseeRoom(ctx context.Context, s *session) error {
	info, err := s.memoryInfo(ctx)
	if err != nil || info == nil {
		return err
	}
	old, settings := parseMemory(info), config.New()
	for pair := range slices.Chunk(c.Pairs, 2) {
		name := strings.ToLower(pair[0])
		limitsMemory := name == "maxmemory" || name == "maxmemory-policy"
		if limitsMemory && settings.Set([][2]string{{name, pair[1]}}, true) == nil {
			info[strings.ReplaceAll(name, "-", "_")] = settings.Get(name)[0][1]
		}
	}
	if m := parseMemory(info); m.tighterThan(old) && m.full() {
		return m.refusal()
	}
	return nil
}

// checkRoom fails if the change has taken room away on a node, and leaves none for writes. Mostly the first follower
// shows that, before a write is refused. All other changes pass, because they may be the way out of a full memory.
func (c *Change) checkRoom(ctx context.Context, s *session, old memory) error {
	for deadline := time.Now().Add(c.Patience); ; {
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
		case err != nil, st.LeaderID != st.NodeID, m.used <= m.limit:
			return err
		case strings.HasPrefix(st.WriteRefusal, finding.Refusal("OOM", "")):
			return errors.New(st.WriteRefusal)
		case time.Now().After(deadline) || !tick.Sleep(ctx, evictionPoll):
			return ctx.Err()
		}
	}
}
