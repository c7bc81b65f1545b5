package generic

import (
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Behind a routing proxy SCAN works like CLUSTERSCAN, but its cursor is a number: see link.Cursor. It is always a read
// outside the log, because transactions and scripts cannot contain it.

// routedPage passes about count items to found, and returns the next cursor. The shard must own the cursor's slot.
func routedPage(tx *engine.Tx, at link.Cursor, count int, found func(*store.Item)) (next uint64) {
	at = resumeAt(tx.State.Slots, at)
	last := slots.Count - 1
	if at.BySlot {
		last = lastOfPage(tx, at.Slot, last)
	}
	if last < slots.Count-1 {
		next = link.Cursor{BySlot: true, Slot: last + 1, Order: at.Order}.Number()
	}
	previous := at.Number()
	visit := func(slot int, hash uint64, it *store.Item) bool {
		here := link.Cursor{BySlot: at.BySlot, Slot: slot, Order: at.Order, Hash: hash}.Number()
		if count <= 0 && here != previous {
			next = here
			return false
		}
		count--
		previous = here
		if !at.BySlot || slots.Of(store.UnsafeBytes(it.Key())) == slot {
			found(it)
		}
		return true
	}
	if at.BySlot && tx.Keyspace.IndexesSlots() {
		tx.Keyspace.AscendSlots(at.Slot, last, at.Hash, visit)
	} else {
		tx.Keyspace.Ascend(at.Hash, func(hash uint64, it *store.Item) bool { return visit(at.Slot, hash, it) })
	}
	return next
}

// resumeAt goes back as far as needed if a cursor's position is in another order than this shard's. A shard with all
// slots may have no index of them yet, so it goes through all of them at once.
func resumeAt(s *slots.State, at link.Cursor) link.Cursor {
	var start link.Cursor
	if s != nil {
		start.Order = link.ScanOrder(s.Epoch)
		start.BySlot = at.BySlot || s.Owned != slots.All()
		start.Slot = at.Slot
	}
	if at.BySlot == start.BySlot && at.Order == start.Order {
		return at
	}
	return start
}
