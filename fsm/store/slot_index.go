package store

import (
	"iter"
	"math"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// slotIndex finds and counts a database's keys by slot. Only shards have one. It holds no items, so neither a read nor
// an overwrite of the same size touches it. It is not part of snapshots.
type slotIndex struct {
	// pages is allocated with the first key, and each page with the first key of its slots.
	pages []*[slotsPerPage]slotKeys
	gen   uint32 // rises with each SnapshotSlots
	// partial is set while the index has only the keys whose hash is less than next.
	partial bool
	next    uint64
}

const slotsPerPage = 32

// slotKeys describes the keys of one slot. It fills one cache line.
type slotKeys struct {
	Counts
	prefixes prefixSet
}

func slotOf(key string) int { return slots.Of(UnsafeBytes(key)) }

// in yields the slots of a set that have keys, in ascending order.
func (x *slotIndex) in(set *slots.Set) iter.Seq2[int, *slotKeys] {
	return func(yield func(int, *slotKeys) bool) {
		if x.pages == nil {
			return
		}
		for slot := range set.Slots() {
			if page := x.pages[slot/slotsPerPage]; page != nil {
				if s := &page[slot%slotsPerPage]; s.Keys > 0 && !yield(slot, s) {
					return
				}
			}
		}
	}
}

func (x *slotIndex) writable(slot int) *slotKeys {
	if x.pages == nil {
		x.pages = make([]*[slotsPerPage]slotKeys, slots.Count/slotsPerPage)
	}
	page := &x.pages[slot/slotsPerPage]
	if *page == nil {
		*page = new([slotsPerPage]slotKeys)
	}
	return &(*page)[slot%slotsPerPage]
}

// indexSlot records the change of one key.
func (ks *Keyspace) indexSlot(hash uint64, key string, change Counts) {
	x, slot := ks.bySlot, slotOf(key)
	s := x.writable(slot)
	s.add(change)
	switch {
	case change.Keys > 0:
		s.prefixes.Add(prefixOf(hash), x.gen)
	case change.Keys < 0:
		s.prefixes.Remove(prefixOf(hash), x.gen)
	}
	if !ks.owned.Has(slot) {
		ks.addHidden(change)
	}
}

// IndexSlots indexes about limit of the keys that are older than the index, starting at hash from, which must be 0 or
// the previous call's next. The results are the same on a node that has indexed those keys already.
func (ks *Keyspace) IndexSlots(from uint64, limit int) (next uint64, keys int, done bool) {
	x, done := ks.bySlot, true
	itemsOf(ks).Ascend(from, func(hash uint64, it *Item) bool {
		if keys >= limit {
			next, done = hash, false
			return false
		}
		for ; it != nil; it = it.Next() {
			keys++
			if x.partial {
				ks.indexSlot(hash, it.Key(), it.counted())
			}
		}
		return true
	})
	x.partial, x.next = x.partial && !done, next
	return next, keys, done
}

func (ks *Keyspace) completeIndex() {
	if x := ks.bySlot; x.partial {
		ks.IndexSlots(x.next, math.MaxInt)
	}
}

// SlotCounts yields the sizes of the slots of a set that have keys, in ascending order.
func (ks *Keyspace) SlotCounts(set *slots.Set) iter.Seq2[int, Counts] {
	return func(yield func(int, Counts) bool) {
		ks.bySlot.in(set)(func(slot int, s *slotKeys) bool { return yield(slot, s.Counts) })
	}
}

// InSlots yields the items of some slots with their hashes, ordered by slot and hash. The keyspace must not change
// meanwhile.
func (ks *Keyspace) InSlots(set *slots.Set) iter.Seq2[uint64, *Item] {
	return func(yield func(uint64, *Item) bool) {
		ks.bySlot.in(set)(func(slot int, s *slotKeys) bool { return slotRef{slot, s.prefixes}.ascend(ks, 0, yield) })
	}
}

// IndexesSlots reports whether all keys are indexed by slot. Those of a copy are not.
func (ks *Keyspace) IndexesSlots() bool { return ks.bySlot != nil && !ks.bySlot.partial }

// AscendSlots calls f for the items of the slots from first to last, ordered by slot and hash, until it returns false.
// In the first slot it starts at a hash. IndexesSlots must hold.
func (ks *Keyspace) AscendSlots(first, last int, from uint64, f func(slot int, hash uint64, it *Item) bool) {
	set := slots.Range(first, last)
	for slot, s := range ks.bySlot.in(&set) {
		if slot != first {
			from = 0
		}
		each := func(hash uint64, it *Item) bool { return hash < from || f(slot, hash, it) }
		if !(slotRef{slot, s.prefixes}).ascend(ks, prefixOf(from), each) {
			return
		}
	}
}

// slotRef is a slot with the root of its prefixes.
type slotRef struct {
	slot     int
	prefixes prefixSet
}

// Ascend yields the slot's items in ks, starting at a prefix, and returns false if yield did.
func (r slotRef) ascend(ks *Keyspace, from uint32, yield func(uint64, *Item) bool) bool {
	return r.prefixes.Ascend(from, func(prefix uint32) bool {
		more := true
		itemsOf(ks).Ascend(uint64(prefix)<<Bits, func(hash uint64, first *Item) bool {
			if prefixOf(hash) != prefix {
				return false
			}
			for _, it := range AppendChain(make([]*Item, 0, 1), first) {
				more = more && (slotOf(it.Key()) != r.slot || yield(hash, it))
			}
			return more
		})
		return more
	})
}

// SnapshotSlots returns the present items of some slots, and their number. Any goroutine may iterate over them while
// the keyspace changes. The caller must also increment the generation.
func (ks *Keyspace) SnapshotSlots(set slots.Set) (items iter.Seq[*Item], count int) {
	ks.completeIndex()
	ks.bySlot.gen++
	frozen, refs := ks.Snapshot(), make([]slotRef, 0, min(set.Len(), ks.Keys))
	for slot, s := range ks.bySlot.in(&set) {
		refs = append(refs, slotRef{slot, s.prefixes})
		count += int(s.Keys)
	}
	return func(yield func(*Item) bool) {
		for _, r := range refs {
			if !r.ascend(frozen, 0, func(_ uint64, it *Item) bool { return yield(it) }) {
				return
			}
		}
	}, count
}
