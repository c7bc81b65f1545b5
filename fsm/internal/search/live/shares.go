package live

import (
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// Eviction must know how much of the indexes goes with a key. Documents share their words, so no exact figure exists.
// Each document is taken to have the share of an index that its key has of the memory of all the indexed keys.

// Bytes estimates the memory of all indexes, without the documents of deleted keys that wait in a queue. If those
// counted, the leader would evict further keys, or refuse writes, for memory that is about to be free.
func (s *Set) Bytes() int64 {
	bytes := s.bytes
	for _, e := range s.entries {
		bytes -= e.leavingBytes()
	}
	return bytes
}

func (e *entry) leavingBytes() int64 {
	return e.Stats.Share(e.queue.load.goneBytes + e.taken.goneBytes)
}

// ShareOf estimates by how much Bytes falls if a key of database 0 is deleted. It needs the lock for reading.
func (s *Set) ShareOf(it *store.Item) (bytes int64) {
	for _, e := range s.entries {
		if mayBeDocument(it) && e.Schema.JSON == it.Kind().InModule() && e.Schema.HasPrefixOf(it.Key()) {
			bytes += e.Stats.Share(it.CountedSize())
		}
	}
	return bytes
}

// cacheSample has the fraction of an index that belongs to the named cache, and says what that was measured for.
type cacheSample struct {
	fraction float64
	rule     *cachekeys.Rule
	slots    *slots.State
	docs     int64
	changes  int64 // of keys since then
}

// An index is sampled again once 1/resampleShare of its documents have changed.
const resampleShare = 64

func (c *cacheSample) holds(rule *cachekeys.Rule, state *engine.State, docs int64) bool {
	changes := max(c.changes, docs-c.docs, c.docs-docs)
	return c.rule == rule && c.slots == state.Slots && changes*resampleShare <= docs
}

// CacheBytes estimates the part of Bytes that belongs to the visible keys of the named cache.
func (s *Set) CacheBytes(state *engine.State) (bytes int64) {
	rule := state.Eviction.Load().Cache
	if !rule.Reaches(0) {
		return 0
	}
	inCache := func(d *index.Doc) bool { return rule.Covers(0, d.Key, d.ExpireAt != 0) && !s.keyspace.Hides(d.Key) }
	for _, e := range s.entries {
		if e.updater != nil && !e.lent && !e.cache.holds(rule, state, e.Stats.Docs) {
			e.cache = cacheSample{fraction: e.updater.index.Fraction(inCache), rule: rule, slots: state.Slots, docs: e.Stats.Docs}
		}
		staying := e.Stats.Bytes() - e.Stats.BaseBytes - e.leavingBytes()
		bytes += int64(e.cache.fraction * float64(staying))
	}
	return bytes
}
