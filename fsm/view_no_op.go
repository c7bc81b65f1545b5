package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A no-op is a write that changes nothing in the present state. It can run as a read (docs/adr/0094).

// MayBeNoOp reports whether there is a state in which a write changes nothing. It takes no lock.
func (m *machine) MayBeNoOp(c *command.Call) bool {
	keys := engine.CommandOf(c.Spec).NoOp.Keys
	return keys != nil && keys(c.Args) != nil
}

// AreNoOps reports whether the applied state shows that none of the writes among calls needs the log. batch names
// the batch of a proxy that they form, and is otherwise zero. AreNoOps executes nothing. It returns false if o.NoWait
// is set and the machine is locked.
func (m *machine) AreNoOps(calls []command.Call, batch link.Step, o command.ReadOptions) bool {
	if !m.lockForRead(o.NoWait) {
		return false
	}
	rd := m.beginRead(o)
	defer rd.end()
	return m.areNoOps(&rd.tx, calls, &batch)
}

// ViewNoOps executes calls on one state, if AreNoOps holds in that state. Otherwise, or if the read is abandoned, it
// returns false, and the caller must discard what was written to r.
func (m *machine) ViewNoOps(calls []command.Call, batch link.Step, o command.ReadOptions, r command.Reply) bool {
	if !m.lockForRead(o.NoWait) {
		return false
	}
	rd := m.beginRead(o)
	defer rd.end()
	if !m.areNoOps(&rd.tx, calls, &batch) {
		return false
	}
	for i := 0; i < len(calls) && !rd.tx.Abandoned(); i++ {
		rd.tx.CountsHits = calls[i].Spec.Is(command.ReadOnly) // As in an entry, a write counts no hits and misses.
		rd.run(calls[i:], r)
	}
	return rd.finish()
}

// areNoOps leaves to the log every write that an entry might refuse, so that the client gets the same refusal.
func (m *machine) areNoOps(tx *engine.Tx, calls []command.Call, batch *link.Step) bool {
	feeds := m.core.Feeds
	if m.failed || m.cluster.currentImport() != nil || feeds != nil && feeds.Refusing() {
		return false
	}
	if batch.Numbered() && !links.MayBypass(&m.core.Data, batch, tx.Clock) {
		return false
	}
	for i := range calls {
		c := &calls[i]
		if !m.serves(c) || !c.Spec.Is(command.ReadOnly) && !isNoOp(tx, c) {
			return false
		}
	}
	return true
}

// serves reports whether this shard has the database and the slot of a call.
func (m *machine) serves(c *command.Call) bool {
	if c.DB >= len(m.core.DBs) {
		return false
	}
	if m.core.Slots == nil {
		return true
	}
	slot := units.Slot(&m.core, c.Spec, c.Args)
	return slot >= 0 && m.core.Slots.Owns(slot)
}

// isNoOp is false for a key that has expired and is still stored, because the write would remove that key. For example,
// SET NX takes a lock whose time has passed by the leader's clock.
func isNoOp(tx *engine.Tx, c *command.Call) bool {
	rule := engine.CommandOf(c.Spec).NoOp
	if rule.Keys == nil || c.Spec.Is(command.DenyOOM) && engine.StoredBytes(c.Args) > tx.Room() {
		return false
	}
	keys := rule.Keys(c.Args)
	tx.SelectDB(c.DB)
	for _, key := range keys {
		it := tx.Keyspace.Get(tx.HashOf(key), key)
		if stored := it != nil; stored != rule.IfPresent || stored && it.Expired(tx.Clock) {
			return false
		}
	}
	return len(keys) > 0
}
