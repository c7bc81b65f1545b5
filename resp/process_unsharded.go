package resp

import "github.com/redoubtdb/redoubt/fsm/command"

// checkUnsharded records what shards would break about a command, and refuses it if cluster-enforce-slots says so.
func (c *conn) checkUnsharded(spec *command.Spec, args [][]byte) string {
	if !c.UsedKeys && spec.HasKeys() {
		c.UsedKeys = true
		c.srv.slotUse.UsesKeys(c.Addr)
	}
	if !c.mayCrossSlots(spec, args) || c.slotOf(spec, args) != command.CrossSlot {
		return ""
	}
	if !c.CrossSlotCounted {
		c.CrossSlotCounted = true
		c.srv.slotUse.CrossSlot(spec.Name)
	}
	if c.srv.cfg.Bool("cluster-enforce-slots") {
		return command.ErrCrossSlot
	}
	return ""
}

// mayCrossSlots spares most commands the search for their keys.
func (c *conn) mayCrossSlots(spec *command.Spec, args [][]byte) bool {
	switch {
	case len(args) <= 2:
		return len(c.Txn.Calls) > 1 && spec.Name == "exec"
	case spec.RunsScript():
		return string(args[2]) != "0" && string(args[2]) != "1"
	}
	return !spec.SingleKey() && spec.HasKeys()
}
