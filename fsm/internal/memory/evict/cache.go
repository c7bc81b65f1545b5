package evict

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// indexStepKeys limits the keys that one step of indexing looks at, because it holds the lock.
const indexStepKeys = 1024

// Cache keeps the databases' indexes of the cache in line with the settings, and publishes their sum. Publish and Index
// need the machine's lock for writing, and the other methods need none.
type Cache struct {
	tracking bool // whether a database may have an index
	bytes    atomic.Int64
	// counted is the rule whose keys are all indexed, or nil. exhausted is the same if there are no such keys.
	counted, exhausted atomic.Pointer[cachekeys.Rule]
	evicted            atomic.Pointer[evictedKeys]
}

// evictedKeys counts the keys without a TTL that were evicted under one rule.
type evictedKeys struct {
	rule  *cachekeys.Rule
	count atomic.Int64
}

// noteEviction needs the lock for writing. A node that replays its log meets keys that former rules have evicted, so a
// key counts only if the present rule has it.
func (c *Cache) noteEviction(s *engine.State, db int, it *store.Item) {
	rule := s.Eviction.Load().Cache
	if it.ExpireAt() != 0 || !rule.Has(db, it.Key()) {
		return
	}
	if evicted := c.evicted.Load(); evicted == nil || evicted.rule != rule {
		c.evicted.Store(&evictedKeys{rule: rule})
	}
	c.evicted.Load().count.Add(1)
}

// Publish must follow each change of the databases. indexBytes is the cache's share of the search indexes.
func (c *Cache) Publish(s *engine.State, indexBytes int64) {
	rule := s.Eviction.Load().Cache
	if rule == nil && !c.tracking {
		return
	}
	c.tracking = rule != nil
	counted, bytes := rule, int64(0)
	for db, ks := range s.DBs {
		size := ks.TrackCache(rule, db)
		bytes += size.Bytes
		if size.Counting {
			counted = nil
		}
	}
	c.bytes.Store(bytes + indexBytes)
	c.counted.Store(counted)
	if bytes == 0 {
		c.exhausted.Store(counted)
	} else {
		c.exhausted.Store(nil)
	}
}

// Index does one step of the counting. Publish must follow.
func (c *Cache) Index(s *engine.State) {
	left := indexStepKeys
	for _, ks := range s.DBs {
		left -= ks.IndexCache(left)
	}
}

// Size returns the size of the cache, given the present rule.
func (c *Cache) Size(rule *cachekeys.Rule) cachekeys.Size {
	if rule == nil {
		return cachekeys.Size{}
	}
	size := cachekeys.Size{Counting: c.counted.Load() != rule, Bytes: c.bytes.Load()}
	if evicted := c.evicted.Load(); evicted != nil && evicted.rule == rule {
		size.EvictedPersistent = evicted.count.Load()
	}
	return size
}

// Exhausted reports whether a rule, which must not be nil, is known to name no key.
func (c *Cache) Exhausted(rule *cachekeys.Rule) bool { return c.exhausted.Load() == rule }
