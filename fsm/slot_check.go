package fsm

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A shard checks ownership when it executes a command, because the slot may have left since the server routed it.
// Whether a command is refused depends on the log alone. Only the text of the error is local to the node.

// slotError returns the error for a result of command.Spec.Slot that this shard does not serve, or "".
func (m *machine) slotError(s *slots.State, slot int, client command.Reply) string {
	switch {
	case slot == command.CrossSlot:
		return command.ErrCrossSlot
	case slot == command.NoSlot || s.Owns(slot):
		return ""
	}
	if seal := engine.SealOf(client); seal != "" {
		return link.ErrElsewhere + seal
	}
	if route := m.slotState.ownerAddr; route != nil {
		if addr := route(slot); addr != "" {
			return fmt.Sprintf("MOVED %d %s", slot, addr)
		}
	}
	if s.Fenced || s.Removed {
		return "CLUSTERDOWN Hash slot not served"
	}
	return fmt.Sprintf("TRYAGAIN slot %d is moving between shards; nothing was done", slot)
}

// admitCall reports whether this shard serves a call. If not, it replies with the error.
func (m *machine) admitCall(tx *engine.Tx, c *command.Call, r command.Reply) bool {
	slot := units.Slot(tx.State, c.Spec, c.Args)
	text := m.slotError(tx.State.Slots, slot, r)
	if slot == command.CrossSlot && tx.Proxy.Routed {
		// The server let it pass just before the first shard came. The proxy may split it once it knows of that.
		text = link.ErrElsewhere + engine.SealOf(r)
	}
	if text != "" {
		tx.Elsewhere = slot != command.CrossSlot || tx.Proxy.Routed
		engine.RejectCall(r, text)
	}
	return text == ""
}

// admitTxn reports whether this shard serves all calls of a transaction. If not, it replies with the error. A watched
// key whose slot has left aborts the transaction instead, because after a redirection clients would repeat it without
// the WATCH.
func (m *machine) admitTxn(tx *engine.Tx, watches []command.Watch, calls []command.Call, r command.Reply) bool {
	slot, flushes := units.TxnSlot(tx.State, calls, lookupLogged)
	text := m.slotError(tx.State.Slots, slot, r)
	if text != "" && slot != command.CrossSlot && tx.Proxy.Routed && len(watches) > 0 {
		r.NullArray()
		return false
	}
	if flushes && text == "" {
		text = tx.FlushError()
	}
	if text != "" {
		tx.Elsewhere = slot != command.CrossSlot
		r.Error(text)
	}
	return text == ""
}

// redirectBlocked answers the blocked calls and reads that this shard no longer serves.
func (m *machine) redirectBlocked() {
	m.core.RejectBlocked(func(e *engine.BlockedCall) string {
		slot := units.Slot(&m.core, engine.Table.Lookup(e.Args), e.Args)
		return m.slotError(m.core.Slots, slot, m.core.Clients.Reply(e.ID))
	})
	m.core.BlockedReads.SignalAll()
	m.serveReads()
}
