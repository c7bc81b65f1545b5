package engine

import (
	"cmp"
	"iter"
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// VersionOf returns a version that is unique across all keys and all their states.
func (m *State) VersionOf(it *store.Item) uint64 { return m.VersionBase + it.Version }

// versionElsewhere stands for the version of a key whose slot this shard does not own. A watch with it never holds.
const versionElsewhere = math.MaxUint64

// WatchesHold reports whether all watched keys are unchanged.
func (m *State) WatchesHold(ws []command.Watch) bool {
	for i := range ws {
		w := &ws[i]
		if w.DB < 0 || w.DB >= len(m.DBs) {
			return false
		}
		version, createdSeq := m.WatchState(w.DB, w.Key, m.Now)
		if version != w.Version || version == versionElsewhere {
			return false
		}
		if createdSeq != w.CreatedSeq && createdSeq+m.GroupsFingerprint(w) != w.CreatedSeq &&
			!m.onlyOthersCreated(w, createdSeq-w.CreatedSeq) {
			return false
		}
	}
	return true
}

// WatchState returns what WATCH records for a key at time now. For a hash the second result counts the expired fields
// that have not been removed yet, because their expiry does not change the version.
func (m *State) WatchState(db int, key []byte, now int64) (version, createdSeq uint64) {
	if db >= len(m.DBs) {
		return 0, 0
	}
	if m.Slots != nil || m.Departures != nil { // A watch may be older than the end of the shards.
		slot := slots.Of(key)
		if !m.Slots.Owns(slot) {
			return versionElsewhere, 0
		}
		if m.Departures != nil {
			createdSeq = m.Departures.Get(slot)
		}
	}
	hash := m.Hash.Sum(key)
	if it := m.DBs[db].Get(hash, key); it != nil && !it.Expired(now) {
		return m.VersionOf(it), createdSeq + uint64(it.FieldsDue(now))
	}
	return 0, m.creationCount(creationBucket(hash, db), createdSeq+m.VersionBase)
}

// BreakWatches makes the watches on slots that the shard has just lost fail, even if the slots come back.
func (m *State) BreakWatches(lost slots.Set) {
	if m.Slots.Owned.Empty() { // No watch has to survive, so the table need not grow.
		m.VersionBase += m.Seq + 1
		return
	}
	m.Departures = cmp.Or(m.Departures, new(CreationTable)).Clone()
	for slot := range lost.Slots() {
		m.Departures.Set(slot, m.Departures.Get(slot)+1)
	}
}

func creationBucket(hash uint64, db int) int {
	return int((hash + uint64(db)*0x9e3779b97f4a7c15) % CreationBuckets)
}

// CreationTable records, per hash bucket, the creations of keys (see recordCreation). Pages are allocated on demand,
// which keeps snapshots and digests of small datasets cheap.
type CreationTable [CreationBuckets / creationPageLen]*[creationPageLen]uint64

// CreationBuckets trades memory (8 bytes each) against spurious aborts: creating an unrelated key can break the WATCH
// of an absent key only if they share a bucket.
const CreationBuckets = 1 << 16

const creationPageLen = 128

// Get returns the value of a bucket, or 0 if it was never set.
func (t *CreationTable) Get(bucket int) uint64 {
	if page := t[bucket/creationPageLen]; page != nil {
		return page[bucket%creationPageLen]
	}
	return 0
}

// Set records the value of a bucket.
func (t *CreationTable) Set(bucket int, seq uint64) {
	page := t[bucket/creationPageLen]
	if page == nil {
		page = new([creationPageLen]uint64)
		t[bucket/creationPageLen] = page
	}
	page[bucket%creationPageLen] = seq
}

// Clone returns a copy that shares nothing with t.
func (t *CreationTable) Clone() *CreationTable {
	c := new(CreationTable)
	for i, page := range t {
		if page != nil {
			c[i] = new(*page)
		}
	}
	return c
}

// All yields the non-zero buckets in order. t may be nil.
func (t *CreationTable) All() iter.Seq2[int, uint64] {
	return func(yield func(int, uint64) bool) {
		if t == nil {
			return
		}
		for i, page := range t {
			if page == nil {
				continue
			}
			for j, seq := range page {
				if seq != 0 && !yield(i*creationPageLen+j, seq) {
					return
				}
			}
		}
	}
}
