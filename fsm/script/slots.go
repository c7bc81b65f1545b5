package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// These are Redis 7.0's errors for scripts in a cluster. A script can store them, so they name no address.
const (
	errNoCluster     = "ERR Can not run script on cluster, 'no-cluster' flag is set."
	errCallNonLocal  = "ERR Script attempted to access a non local key in a cluster node"
	errCallCrossSlot = "ERR Script attempted to access keys that do not hash to the same slot"
)

// slotError returns the error for a call that the script may not make on this shard, or "". Each call must stay within
// one owned slot. So must a whole script that declares flags, unless it allows cross-slot keys.
func (run *scriptRun) slotError(spec *command.Spec, args [][]byte) string {
	slot := spec.Slot(args)
	switch {
	case slot == command.NoSlot:
		return ""
	case slot == command.CrossSlot || !run.tx.State.Slots.Owns(slot):
		return errCallNonLocal
	case run.flags&(flagCompat|flagCrossSlot) != 0:
		return ""
	}
	if !run.hasSlot {
		run.slot, run.hasSlot = slot, true
		if len(run.keys) > 0 {
			run.slot = slots.Of(run.keys[0])
		}
	}
	if slot != run.slot {
		return errCallCrossSlot
	}
	return ""
}

// errConfined begins the errors of confine.
const errConfined = "CROSSSLOT Script stopped: with shards, "

// confine stops a routing proxy's script at a call that leaves the slot of its declared keys. Otherwise it would
// work or fail as the slots happen to lie. It cannot catch the error, and is rolled back.
func (run *scriptRun) confine(c *lua.Call, spec *command.Spec, args [][]byte) {
	if !run.hasSlot && len(run.keys) > 0 {
		run.slot = slots.Of(run.keys[0])
		run.hasSlot = true
	}
	switch slot := spec.Slot(args); {
	case spec.AllShards || link.CoversAllShards(spec.Name):
		c.Abort(errConfined + "it cannot call " + unicode15.ToUpper(spec.Name))
	case slot == command.NoSlot:
	case !run.hasSlot:
		c.Abort(errConfined + "it must declare a key in order to use any")
	case slot != run.slot:
		c.Abort(errConfined + "all keys that it uses must be in the slot of those that it declares")
	}
}
