package engine

import (
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// FlushError returns the error that prevents a flush now, or "". Hidden keys that this shard may serve again would
// come back after the flush, and deleting them could destroy the only copy.
func (tx *Tx) FlushError() string {
	const reason = "the shard does not know yet which slots it keeps, so nothing was flushed"
	switch s := tx.State.Slots; {
	case s == nil || !s.Fenced && len(s.Releases) == 0:
		return ""
	case tx.Scripted: // The script may have written already, so its client must not repeat it.
		return "ERR " + reason
	}
	return "TRYAGAIN " + reason
}

// dropVisible removes the visible keys of the selected database. The keys of slots that are arriving must stay, so it
// either copies those to a new keyspace or removes the others, whichever are fewer.
func (tx *Tx) dropVisible() {
	m, was := tx.State, tx.Keyspace
	arriving, kept := m.arriving(was)
	if kept > was.VisibleKeys() {
		tx.DropSlots(&m.Slots.Owned, was.Keys)
		return
	}
	was.Release()
	ks := store.NewSegmentedKeyspace(was.Total)
	m.DBs[tx.DB], ks.FlushedAt = ks, m.Seq
	if m.Slots != nil {
		ks.SetOwned(&m.Slots.Owned)
	}
	if kept > 0 {
		for hash, it := range was.InSlots(arriving) {
			ks.Put(hash, it.Clone(m.Gen))
		}
	}
}

// arriving returns the slots that are being copied to this shard, and how many keys they have in ks.
func (m *State) arriving(ks *store.Keyspace) (set *slots.Set, keys int) {
	if m.Slots == nil || m.Slots.Import == nil || m.Slots.Import.Owned() {
		return nil, 0
	}
	set = &m.Slots.Import.Slots
	for _, c := range ks.SlotCounts(set) {
		keys += int(c.Keys)
	}
	return set, keys
}

// DropSlots removes up to limit keys of some slots from the selected database, and returns their number. It notifies
// nobody.
func (tx *Tx) DropSlots(set *slots.Set, limit int) int {
	var items []*store.Item
	for _, it := range tx.Keyspace.InSlots(set) {
		if len(items) == limit {
			break
		}
		items = append(items, it)
	}
	for _, it := range items {
		hash := tx.HashOf(store.UnsafeBytes(it.Key()))
		tx.beforeDrop(hash, it)
		tx.Keyspace.Remove(hash, it.Key(), tx.State.Gen)
	}
	return len(items)
}
