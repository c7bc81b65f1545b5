package engine

import (
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// Eviction holds the maxmemory settings. The leader chooses victims by them, and an EntryEvict removes those on all
// nodes.
type Eviction struct {
	Limit   int64 // bytes; 0 means unlimited
	Policy  EvictionPolicy
	Samples int // keys sampled per database and victim
	// LFULogFactor and LFUDecay are lfu-log-factor and lfu-decay-time (minutes; 0 disables decay).
	LFULogFactor, LFUDecay int64
	// Cache, if not nil, names the only keys that may be evicted. They go by LRU, and Policy should be zero.
	Cache *cachekeys.Rule
}

// Allows reports whether the policy or the rule of the cache lets a key be evicted.
func (e *Eviction) Allows(db int, it *store.Item) bool {
	hasTTL := it.ExpireAt() != 0
	return e.Cache.Covers(db, it.Key(), hasTTL) || e.Policy != 0 && (hasTTL || !e.Policy.Volatile())
}

// EvictionPolicy is a maxmemory-policy. The zero value is noeviction.
type EvictionPolicy uint8

const (
	EvictRandom EvictionPolicy = 1 + iota
	EvictLRU
	EvictLFU
	EvictTTL

	evictVolatile EvictionPolicy = 1 << 7 // only keys that have a deadline
)

// EvictionPolicies maps Redis's policy names to policies.
var EvictionPolicies = map[string]EvictionPolicy{
	"noeviction": 0, "allkeys-random": EvictRandom, "allkeys-lru": EvictLRU, "allkeys-lfu": EvictLFU,
	"volatile-random": evictVolatile | EvictRandom, "volatile-lru": evictVolatile | EvictLRU,
	"volatile-lfu": evictVolatile | EvictLFU, "volatile-ttl": evictVolatile | EvictTTL,
}

// By returns the policy without its volatile flag.
func (p EvictionPolicy) By() EvictionPolicy { return p &^ evictVolatile }

// Volatile reports whether only keys with a deadline may be evicted.
func (p EvictionPolicy) Volatile() bool { return p&evictVolatile != 0 }

// LRU and LFU data are local to each node. They are not in snapshots and must not influence how an entry is applied.
// store.Item.Access holds:
//
//	bits  0 to 23  the time of the last access in seconds; it wraps after 194 days
//	     24 to 31  Redis's logarithmic LFU counter, maintained only under LFU policies
//
// Each node records the writes in the log and the reads of its own clients.
const (
	lruClockBits = 24
	LRUClockMask = 1<<lruClockBits - 1
	LFUInitial   = 5 // as in Redis, so that a new key is not evicted before it can be used again
	LFUMax       = 255
	secondsDay   = 24 * 60 * 60
)

// IdleFor returns the seconds since the last access. To tolerate clock skew, an access up to a day in the future counts
// as now.
func IdleFor(access uint32, now int64) int64 {
	idle := (now - int64(access)) & LRUClockMask
	if idle > LRUClockMask-secondsDay {
		return 0
	}
	return idle
}

// LFUCounter returns the LFU counter after decay.
func (e *Eviction) LFUCounter(access uint32, now int64) int64 {
	uses := int64(access >> lruClockBits)
	if e.LFUDecay == 0 {
		return uses
	}
	const minute = 60
	begun := (IdleFor(access, now) + int64(access&LRUClockMask)%minute) / minute
	return max(uses-begun/e.LFUDecay, 0)
}

// touch records an access. counts is false if the same command has already incremented the LFU counter.
func (tx *Tx) touch(it *store.Item, counts bool) {
	was, now := it.Access.Load(), tx.Clock/1000
	uses := int64(was >> lruClockBits)
	switch e := tx.Eviction; {
	case was == 0:
		uses = LFUInitial
	case e.Policy.By() == EvictLFU:
		uses = e.LFUCounter(was, now)
		if counts && uses < LFUMax && tx.oneIn(max(uses-LFUInitial, 0)*e.LFULogFactor+1) {
			uses++
		}
	}
	SetAccess(it, uses, 0, now)
}

// SetAccess sets the LFU counter of an item and dates its last access idle seconds before now.
func SetAccess(it *store.Item, uses, idle, now int64) {
	idle = min(idle, LRUClockMask-secondsDay) // the longest idle time that can be represented
	access := uint32(uses)<<lruClockBits | uint32(now-idle)&LRUClockMask
	if it.Access.Load() != access { // An atomic store waits for all earlier stores, such as those of the last reply.
		it.Access.Store(access)
	}
}

// oneIn returns true with probability 1/n. It must not use the entry's generator, because the number of draws differs
// between nodes.
func (tx *Tx) oneIn(n int64) bool {
	tx.LFURand = tx.LFURand*6364136223846793005 + 1442695040888963407 // Knuth's MMIX
	return n <= 1 || (tx.LFURand>>33)%uint64(n) == 0
}
