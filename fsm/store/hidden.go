package store

import (
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A key is hidden if its shard does not own its slot. It stays in the keyspace, so that a change of ownership takes no
// time per key. Get, Put and Remove treat it like any other key; code that finds keys without their names must skip it.

// SetOwned hides the keys of all other slots. The set must not change afterwards. The first call creates the slot
// index, which IndexSlots must then fill with the existing keys.
func (ks *Keyspace) SetOwned(owned *slots.Set) {
	if ks.owned == nil || *ks.owned != *owned {
		ks.cache = nil // It has the keys that were visible.
	}
	ks.owned = owned
	if ks.bySlot == nil {
		ks.bySlot = &slotIndex{partial: true}
	}
	ks.Deadlines.visibleFrom.Store(nil)
	ks.Fields.visibleFrom.Store(nil)
	if ks.Keys == 0 {
		ks.bySlot.partial = false
		return
	}
	others := slots.All().Minus(*owned)
	if !others.Empty() {
		ks.completeIndex() // Only a fence hides keys this early, and a fenced shard has no clients to delay.
	}
	ks.addHidden(Counts{}.minus(ks.Hidden))
	for _, s := range ks.bySlot.in(&others) {
		ks.addHidden(s.Counts)
	}
}

// DropSlotIndex undoes SetOwned. No key may be hidden.
func (ks *Keyspace) DropSlotIndex() { ks.owned, ks.bySlot = nil, nil }

func (ks *Keyspace) addHidden(change Counts) {
	ks.Hidden.add(change)
	ks.Total.Hidden.add(change)
}

// Hides reports whether an existing key is hidden.
func (ks *Keyspace) Hides(key string) bool { return ks.Hidden.Keys > 0 && !ks.owned.Has(slotOf(key)) }

// VisibleKeys counts the keys that are not hidden.
func (ks *Keyspace) VisibleKeys() int { return ks.Keys - int(ks.Hidden.Keys) }

// Sampler picks random visible keys from a keyspace, without walking over the hidden ones. It is valid until the
// keyspace changes.
type Sampler struct {
	Keyspace *Keyspace
	// Volatile restricts the choice to keys with a deadline.
	Volatile bool
	// Even draws by rank. Without it the Sampler draws as older levels do: by a position among the hashes, which favours
	// the keys behind a gap, and by slot, which favours the keys of small slots.
	Even     bool
	slots    []slotRef // the owned slots that have candidates, once they were needed
	slotKeys int       // the number of keys in slots
}

// sampleTries is how often a Sampler draws from all keys before it searches for one that qualifies.
const sampleTries = 16

// Pick returns a visible item that filter accepts, or nil if there is none.
func (s *Sampler) Pick(random func() uint64, filter func(*Item) bool) *Item {
	ks := s.Keyspace
	if !s.hasCandidates(ks.counts().minus(ks.Hidden)) {
		return nil
	}
	for range sampleTries {
		if it := s.draw(random()); !ks.Hides(it.Key()) && filter(it) {
			return it
		}
	}
	return s.search(random(), filter)
}

func (s *Sampler) hasCandidates(c Counts) bool { return c.Volatile > 0 || !s.Volatile && c.Keys > 0 }

func (s *Sampler) draw(random uint64) *Item {
	ks := s.Keyspace
	if !s.Volatile {
		return s.next(random, func(*Item) bool { return true })
	}
	d, _ := ks.Deadlines.GetAt(int(random % uint64(ks.Deadlines.Len())))
	return ks.Get(d.Hash, UnsafeBytes(d.Key))
}

// next returns the first item that filter accepts, from a random position among all keys.
func (s *Sampler) next(random uint64, filter func(*Item) bool) (found *Item) {
	if !s.Even {
		return s.Keyspace.RandomKey(random, filter)
	}
	s.Keyspace.Sample(random, func(it *Item) bool {
		if filter(it) {
			found = it
		}
		return found == nil
	})
	return found
}

// search walks over the owned slots from a random position.
func (s *Sampler) search(random uint64, filter func(*Item) bool) (found *Item) {
	ks := s.Keyspace
	// Unless keys are hidden, the slot index may be incomplete. A copy has none, but it also delays nobody.
	if ks.Hidden.Keys == 0 || ks.bySlot == nil {
		visible := func(it *Item) bool { return !ks.Hides(it.Key()) && filter(it) }
		if found = s.next(random, visible); found == nil && !s.Even {
			found = ks.RandomKey(0, visible) // RandomKey may have skipped the only keys that qualify.
		}
		return found
	}
	if s.slots == nil {
		for slot, keys := range ks.bySlot.in(ks.owned) {
			if s.hasCandidates(keys.Counts) {
				s.slots = append(s.slots, slotRef{slot, keys.prefixes})
				s.slotKeys += keys.prefixes.Len()
			}
		}
	}
	first, from := s.searchStart(random)
	for i := 0; i <= len(s.slots) && found == nil; i, from = i+1, 0 {
		s.slots[(first+i)%len(s.slots)].ascend(ks, from, func(_ uint64, it *Item) bool {
			if s.hasCandidates(it.counted()) && filter(it) {
				found = it
			}
			return found == nil
		})
	}
	return found
}

// searchStart returns a random index in s.slots, and a position in that slot.
func (s *Sampler) searchStart(random uint64) (i int, from uint32) {
	if !s.Even {
		return int(random % uint64(len(s.slots))), prefixOf(random)
	}
	rank := int(random % uint64(s.slotKeys))
	for ; rank >= s.slots[i].prefixes.Len(); i++ {
		rank -= s.slots[i].prefixes.Len()
	}
	return i, s.slots[i].prefixes.At(rank)
}
