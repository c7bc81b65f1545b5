package units

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// Fits reports whether the budget has room for the arguments of a unit. Commands that can store more than that ask
// for it themselves.
func Fits(tx *engine.Tx, u *command.Unit) bool {
	if !tx.Limited() {
		return true
	}
	bytes := int64(0)
	for i := range u.Calls {
		bytes += engine.StoredBytes(u.Calls[i].Args)
	}
	return bytes <= tx.Room()
}

// UndoablePrefix returns the number of leading calls of a transaction that are rolled back if the budget refuses one of
// them. Redis never runs out of memory halfway through a transaction, so its later commands may rely on the earlier
// ones. The prefix ends before the first call that cannot be undone, such as PUBLISH, or that has an undo log of its
// own. Recording costs time, so it also ends with the last call that can be refused.
func UndoablePrefix(tx *engine.Tx, calls []command.Call) (n int) {
	if !tx.MayRefuse() {
		return 0
	}
	for i := range calls {
		_, args, _ := acl.CutUser(calls[i].Args)
		if len(args) == 0 {
			continue
		}
		spec := engine.Table.Lookup(args)
		if spec == nil || !spec.InFSM() || spec.Is(command.NoScript|command.PubSub) {
			break
		}
		if engine.CommandOf(spec).Amplifies {
			n = i + 1
		}
	}
	return n
}
