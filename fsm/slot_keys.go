package fsm

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// One slots.OpSweep handles this many keys, which takes a few milliseconds. All nodes must agree on the numbers.
const (
	sweepIndexKeys  = 5000
	sweepDeleteKeys = 1000
)

// indexCursor is the position up to which the keys that are older than the slot state have been indexed by slot. A node
// that loads a snapshot indexes all keys, but still follows the cursor, so that all nodes allow the same steps.
type indexCursor struct {
	DB   int    `json:"db"`
	Hash uint64 `json:"hash"`
}

// NeedsSweep reports whether a slots.OpSweep has work to do: garbage to delete, or keys to index by slot.
func (m *machine) NeedsSweep() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.needsSweep()
}

func (m *machine) needsSweep() bool {
	return m.core.Slots != nil && (m.indexing != nil || !m.core.Slots.Garbage.Empty())
}

// sweep does the work of one slots.OpSweep, and returns the slots of the garbage that have no keys left.
func (m *machine) sweep() (emptied slots.Set) {
	if m.indexing != nil {
		m.advanceIndex()
		return emptied
	}
	garbage, tx, budget := &m.core.Slots.Garbage, &m.writeTx, sweepDeleteKeys
	tx.Begin(&m.core, 0)
	var left slots.Set
	for db, ks := range m.core.DBs {
		tx.SelectDB(db)
		budget -= tx.DropSlots(garbage, budget)
		for slot := range ks.SlotCounts(garbage) {
			left.Add(slot)
		}
	}
	return garbage.Minus(left)
}

func (m *machine) advanceIndex() {
	budget := sweepIndexKeys
	for at := *m.indexing; at.DB < len(m.core.DBs); at = (indexCursor{DB: at.DB + 1}) {
		next, keys, done := m.core.DBs[at.DB].IndexSlots(at.Hash, budget)
		if !done {
			m.indexing = &indexCursor{at.DB, next}
			return
		}
		budget -= keys
	}
	m.indexing = nil
}

// SlotUsage returns the sizes of the slots of a set that are not empty, in order. Hidden keys count too, but keys that
// are not indexed by slot do not.
func (m *machine) SlotUsage(set slots.Set) []slots.Usage {
	usage := make([]slots.Usage, slots.Count)
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.core.Slots == nil {
		return nil
	}
	for _, ks := range m.core.DBs {
		for slot, c := range ks.SlotCounts(&set) {
			u := &usage[slot]
			u.Slot, u.Keys, u.Bytes = slot, u.Keys+c.Keys, u.Bytes+c.Bytes
		}
	}
	return slices.DeleteFunc(usage, func(u slots.Usage) bool { return u.Keys == 0 })
}

// A slot is sampled if it has 1/largeSlotShare of the bytes of a move, and slotSampleKeys of its keys are looked at.
const (
	largeSlotShare = 64
	slotSampleKeys = 256
)

// SlotMemory estimates what the keys of some slots take together with their share of the search indexes. A large slot
// can have far more than the average share, as when indexed hashes have one hash tag and a queue has another. So the
// keys of large slots are sampled.
func (m *machine) SlotMemory(set slots.Set) (bytes int64) {
	usage := m.SlotUsage(set)
	var total int64
	for _, u := range usage {
		total += u.Bytes
	}
	for _, u := range usage {
		needed := m.WithIndexes(u.Bytes)
		if u.Bytes*largeSlotShare >= total {
			needed = max(needed, u.Bytes+m.sampleIndexShare(u.Slot))
		}
		bytes += needed
	}
	return bytes
}

// sampleIndexShare estimates the part of the search indexes that belongs to the keys of a slot.
func (m *machine) sampleIndexShare(slot int) int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.core.Slots == nil {
		return 0
	}
	ks, set := m.core.DBs[0], slots.Range(slot, slot)
	var keys, sampled, share int64
	for _, c := range ks.SlotCounts(&set) {
		keys = c.Keys
	}
	for _, it := range ks.InSlots(&set) {
		share += m.search.ShareOf(it)
		if sampled++; sampled == slotSampleKeys {
			break
		}
	}
	return share * keys / max(sampled, 1)
}

// KeysInSlot returns up to limit keys of an owned slot, and how many it has. As in Redis, expired keys count until they
// are removed. ok is false unless keys are indexed by slot and may be read.
func (m *machine) KeysInSlot(db, slot, limit int) (keys []string, count int, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if ok = m.core.Slots != nil && m.indexing == nil && !m.failed; !ok || db >= len(m.core.DBs) || !m.core.Slots.Owns(slot) {
		return nil, 0, ok
	}
	ks, set := m.core.DBs[db], slots.Range(slot, slot)
	for _, c := range ks.SlotCounts(&set) {
		count = int(c.Keys)
	}
	for _, it := range ks.InSlots(&set) {
		if len(keys) >= limit {
			break
		}
		keys = append(keys, it.Key())
	}
	return keys, count, true
}

// MayEvict reports whether this node has a policy or a named cache by which keys are evicted. It takes no lock.
func (m *machine) MayEvict() bool {
	e := m.core.Eviction.Load()
	return e.Policy != 0 || e.Cache != nil
}

// EvictsAnyKey reports whether this node has one of the allkeys policies. It takes no lock.
func (m *machine) EvictsAnyKey() bool {
	policy := m.core.Eviction.Load().Policy
	return policy != 0 && !policy.Volatile()
}
