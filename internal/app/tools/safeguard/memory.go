package safeguard

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	// reservePercent of a shard's limit is left to the application.
	reservePercent = 5
	// A restore that adds less than 1/negligibleShare of the limit may use the reserve, since a cache is always full.
	negligibleShare = 1000
	// allowanceBytesMax is how much a restore adds to a shard before it looks at the memory again.
	allowanceBytesMax = 4 << 20

	// A node that counts its cache is asked every countingPoll. After countingPatience its figures are taken as they are.
	countingPoll     = 50 * time.Millisecond
	countingPatience = time.Minute

	memoryAdvice = "Choose fewer keys with --keys, raise the limit, or pass --use-all-memory"
)

// Usage is what a shard's leader says of its memory.
type Usage struct {
	// Above Limit the shard refuses writes, or Evicts keys. It is 0 if there is none. Used leaves out a named cache,
	// which makes room.
	Used, Limit int64
	Evicts      bool
	// cache names the cache, and is nil if there is none. Only with hasMaxmemory are its keys evicted.
	cache        *cachekeys.Rule
	hasMaxmemory bool
}

// countedInfo returns the leader's INFO memory, once that has the size of the cache. A node counts its cache after a
// start, a restore or a move of slots, and until then most of a full cache would pass for other data.
func countedInfo(ctx context.Context, shard *clusterclient.Admin) (map[string]string, error) {
	for began := time.Now(); ; {
		info, err := shard.DoAtLeader(ctx, "INFO", "memory")
		fields := respclient.ParseInfo(info.Str)
		if err != nil || !cachekeys.SizeIn(fields).Counting || time.Since(began) > countingPatience {
			return fields, err
		}
		if !tick.Sleep(ctx, countingPoll) {
			return nil, ctx.Err()
		}
	}
}

// ReadUsage asks the leader of a shard.
func ReadUsage(ctx context.Context, shard *clusterclient.Admin) (Usage, error) {
	fields, err := countedInfo(ctx, shard)
	cache, _ := cachekeys.Parse(strings.Fields(fields[cachekeys.RuleField])...) // A newer node's rule counts as none.
	number := func(field string) int64 {
		n, _ := strconv.ParseInt(fields[field], 10, 64) // A field that is missing counts as 0.
		return n
	}
	setting, budget := number("maxmemory"), number("maxmemory_budget")
	return Usage{
		Used:   number("used_memory") - cachekeys.Reclaimable(fields),
		Limit:  min(cmp.Or(setting, budget), cmp.Or(budget, setting)),
		Evicts: setting > 0 && fields["maxmemory_policy"] != "noeviction",
		cache:  cache, hasMaxmemory: setting > 0,
	}, err
}

// room returns how much a restore may still add, given what it adds in all. It is negative if writes are refused.
func (u Usage) room(planned int64) int64 {
	negligible := planned <= u.Limit/negligibleShare
	switch {
	case u.Limit == 0, negligible && u.Evicts:
		return math.MaxInt64
	case negligible:
		return u.Limit - u.Used
	}
	return u.Limit - u.Limit/100*reservePercent - u.Used
}

func (u Usage) String() string {
	return fmt.Sprintf("%s of %s are in use, and %d %% are left to the application",
		terminal.FormatBytes(u.Used), terminal.FormatBytes(u.Limit), reservePercent)
}

// Memory keeps a restore from taking the application's last memory.
type Memory struct {
	// UseAll turns the refusals into a warning.
	UseAll bool
	// Settle, if set, waits for the writes in flight, so that a measurement includes them.
	Settle func() error

	admin  *clusterclient.Admin
	shards map[string]*shardMemory
	order  clusterclient.SlotMap
	owners [slots.Count]*shardMemory
}

type shardMemory struct {
	Usage
	written      bool  // the plan has a key for the shard
	growth, peak int64 // at the end of the plan, and at its worst point
	allowance    int64
}

// NewMemory measures the shards.
func NewMemory(ctx context.Context, a *clusterclient.Admin) (*Memory, error) {
	m := &Memory{admin: a, shards: map[string]*shardMemory{}}
	return m, m.measure(ctx)
}

func (m *Memory) measure(ctx context.Context) (err error) {
	if m.order, err = clusterclient.AwaitSlotMap(ctx, m.admin, clusterclient.SlotMap.CheckCovered); err != nil {
		return err
	}
	for _, shard := range m.order {
		s := cmp.Or(m.shards[shard.Shard], new(shardMemory))
		m.shards[shard.Shard] = s
		if s.Usage, err = ReadUsage(ctx, shard.Admin); err != nil {
			return shard.Wrap(err)
		}
		for slot := range shard.Owned.Slots() {
			m.owners[slot] = s
		}
	}
	return nil
}

func (m *Memory) owner(key string) *shardMemory { return m.owners[slots.Of([]byte(key))] }

// InCache reports whether a key is part of the cache that its shard names.
func (m *Memory) InCache(db int, key string, hasTTL bool) bool {
	return m.owner(key).cache.Covers(db, key, hasTTL)
}

// Evicts reports whether a key may be evicted as a part of the named cache. Such a key needs no room of its own,
// because it displaces others of the cache. Nor does its deletion make room, because Usage leaves it out.
func (m *Memory) Evicts(db int, key string, hasTTL bool) bool {
	return m.owner(key).hasMaxmemory && m.InCache(db, key, hasTTL)
}

// Plan announces the next write, and by how much it makes the data grow or shrink.
func (m *Memory) Plan(key string, growthBytes int64) {
	s := m.owner(key)
	s.written = true
	s.growth += growthBytes
	s.peak = max(s.peak, s.growth)
}

// Needed returns the memory that the planned writes take in all shards.
func (m *Memory) Needed() (bytes int64) {
	for _, s := range m.shards {
		bytes += s.peak
	}
	return bytes
}

// Check says that the planned writes fit, or fails.
func (m *Memory) Check(ui *terminal.UI) error {
	verdict, displaces := "and the cluster has no limit", false
	for _, shard := range m.order {
		s := m.shards[shard.Shard]
		if s.Limit > 0 {
			verdict = "which fits"
		}
		displaces = displaces || s.written && s.hasMaxmemory && s.cache != nil
		if !s.written || s.peak <= s.room(s.peak) {
			continue
		}
		err := shard.Wrap(fmt.Errorf("not enough memory: this needs about %s, but %s", terminal.FormatBytes(s.peak), s.Usage))
		if !m.UseAll {
			return fmt.Errorf("%w. %s", err, memoryAdvice)
		}
		ui.Warnf("%s. Keys may be evicted, or writes refused", err.Error())
		return nil
	}
	ui.Printf("That takes about %s more memory, %s", terminal.FormatBytes(m.Needed()), verdict)
	if displaces {
		ui.Printf("That figure leaves out the named cache, whose keys may be evicted to make room")
	}
	return nil
}

// Spend must precede each write. It fails if the write no longer fits, as when the application has grown meanwhile.
func (m *Memory) Spend(ctx context.Context, key string, growthBytes int64) error {
	if m.UseAll || growthBytes <= 0 || m.owner(key).Limit == 0 {
		return nil
	}
	if growthBytes > m.owner(key).allowance {
		if err := m.renewAllowances(ctx); err != nil {
			return err
		}
		if s := m.owner(key); growthBytes > s.room(s.peak) {
			return fmt.Errorf("not enough memory to go on: %s. %s", s.Usage, memoryAdvice)
		}
	}
	m.owner(key).allowance -= growthBytes
	return nil
}

// renewAllowances grants only a part of the room, because sizes are estimates and the application writes too.
func (m *Memory) renewAllowances(ctx context.Context) error {
	if m.Settle != nil {
		if err := m.Settle(); err != nil {
			return err
		}
	}
	err := m.measure(ctx)
	for _, s := range m.shards {
		s.allowance = min(s.room(s.peak)/4, allowanceBytesMax)
	}
	return err
}
