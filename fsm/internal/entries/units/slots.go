package units

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Slot is command.Spec.Slot, except that the stream of a feed is in no slot.
func Slot(s *engine.State, spec *command.Spec, args [][]byte) int {
	if feed.Of(&s.Data).Reads(spec, args) {
		return command.NoSlot
	}
	return spec.Slot(args)
}

// TxnSlot returns the slot of a transaction's calls, and whether one of them is a flush. It fills in missing specs.
func TxnSlot(s *engine.State, calls []command.Call, lookup Lookup) (slot int, flushes bool) {
	slot = command.NoSlot
	for i := range calls {
		c := &calls[i]
		_, args, _ := acl.CutUser(c.Args)
		if c.Spec == nil && len(args) > 0 {
			c.Spec = lookup(args)
		}
		if c.Spec != nil && c.Spec.ArityOK(len(args)) {
			slot = command.JoinSlots(slot, Slot(s, c.Spec, args))
			flushes = flushes || c.Spec.Name == "flushdb" || c.Spec.Name == "flushall"
		}
	}
	return slot, flushes
}

// OwnsOtherSlots reports whether a proxy has named the slots that its command is to cover, and the shard has others.
func OwnsOtherSlots(tx *engine.Tx) bool {
	if tx.Proxy.Owning == 0 {
		return false
	}
	owned := slots.All()
	if s := tx.State.Slots; s != nil {
		owned = s.Owned
	}
	return tx.Proxy.Owning != link.Digest(owned.String())
}

// Misrouted reports whether a routing proxy's unit is refused whatever its keys are. A removed shard passes no message
// on, and one that may take slots back cannot say which ones a write has covered.
func Misrouted(tx *engine.Tx, u *command.Unit) bool {
	if s := tx.State.Slots; s != nil && s.Removed {
		return len(u.Watches) == 0 // Otherwise the watches fail.
	}
	return tx.Proxy.Owning != 0 && (tx.FlushError() != "" || OwnsOtherSlots(tx))
}
