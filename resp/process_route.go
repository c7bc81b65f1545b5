package resp

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// A shard routes each command by the slot of its keys. That only guides clients: the state machine checks ownership
// again when it executes the command, and then writes the redirection itself.
//
// Clients follow only a few redirections, so two nodes must never point at each other. While the owner of a slot is in
// doubt, a follower therefore points at its leader, and the leader holds the command (process_hold.go).

const (
	// errSlotInDoubt makes processCommand hold the command. A client sees it only if that takes too long.
	errSlotInDoubt  = "TRYAGAIN the slot is passing from one shard to another; nothing was done"
	errSlotUnowned  = "CLUSTERDOWN Hash slot not served"
	errFenced       = "CLUSTERDOWN this shard was recovered and waits for the other shards; nothing was done"
	errShardRemoved = "CLUSTERDOWN this shard was removed from its cluster; nothing was done"
)

// route returns the reason why this node of a shard does not execute a command now, or "". It also sets c.throttled and
// c.routed.
func (c *conn) route(spec *command.Spec, args [][]byte) string {
	c.throttled, c.routed = false, nil
	b, slot := c.srv.backend, c.slotOf(spec, args)
	switch {
	case slot == command.CrossSlot:
		return command.ErrCrossSlot
	case slot == command.NoSlot && spec.Name == "swapdb":
		return checkClusterDB(spec, args)
	case slot == command.NoSlot:
		return c.srv.checkMessaging(spec)
	}
	if !b.Leading() {
		// A node that has begun to lead in the meantime must not redirect the client to itself.
		if text := c.routeAtFollower(spec, slot); !b.Leading() {
			return text
		}
	}
	st := b.Slots()
	if !st.Owns(slot) {
		return c.srv.routeAtLeader(st, slot)
	}
	c.routed = st
	c.throttled = !spec.Is(command.ReadOnly) && b.Throttled(slot) && c.writesNow(spec, args)
	return ""
}

// checkMessaging sends publishers and subscribers away from a removed shard, which exchanges no messages any more. A
// script without keys may publish.
func (s *Server) checkMessaging(spec *command.Spec) string {
	if st := s.backend.Slots(); st != nil && st.Removed &&
		(spec.Name == "publish" || spec.Name == "subscribe" || spec.Name == "psubscribe" || spec.RunsScript()) {
		return errShardRemoved
	}
	return ""
}

// slotOf returns the slot by which a command is routed. That of EXEC is the slot of the whole transaction.
func (c *conn) slotOf(spec *command.Spec, args [][]byte) int {
	switch spec.Name {
	case "exec":
		slot := command.NoSlot
		for _, q := range c.Txn.Calls {
			slot = command.JoinSlots(slot, c.slotOf(q.Spec, q.Args))
		}
		return slot
	case "sunsubscribe": // As in Redis 8, a client may always end its own subscriptions.
		return command.NoSlot
	}
	return spec.Slot(args)
}

// writesNow reports whether a command is about to change keys, and is not just being queued.
func (c *conn) writesNow(spec *command.Spec, args [][]byte) bool {
	writes := func(q transaction.Call) bool { return !q.Spec.Is(command.PubSub) && c.goesToLog(q.Spec, q.Args) }
	if c.Txn.Open {
		return spec.Name == "exec" && slices.ContainsFunc(c.Txn.Calls, writes)
	}
	return writes(transaction.Call{Spec: spec, Args: args})
}

func (c *conn) routeAtFollower(spec *command.Spec, slot int) string {
	s, st := c.srv, c.srv.backend.Slots()
	switch owner := s.otherOwner(slot); {
	case s.slotsUnknown():
	case st.Owns(slot):
		// EXEC redirects its writes itself, and its reads were routed when they were queued.
		if !spec.Is(command.Write) && (c.ReadOnly || spec.Is(command.PubSub) || spec.Name == "exec") {
			return ""
		}
	case owner != nil && owner.Owned.Has(slot) && !expectsSlot(st, slot):
		return movedTo(slot, owner)
	}
	return s.movedToLeader(slot)
}

// expectsSlot reports whether a migration is to bring the slot to this shard, so that the leader may have it already.
func expectsSlot(st *slots.State, slot int) bool {
	for i := range st.Migrations {
		if m := &st.Migrations[i]; !m.Phase.Ended() && m.Slots.Has(slot) {
			return true
		}
	}
	return false
}

// routeAtLeader routes a slot that the shard does not own.
func (s *Server) routeAtLeader(st *slots.State, slot int) string {
	switch owner := s.otherOwner(slot); {
	case owner == nil && st.Removed:
		return errSlotUnowned
	case owner == nil || inDoubt(st, slot, owner):
		return errSlotInDoubt
	default:
		return movedTo(slot, owner)
	}
}

// inDoubt reports whether the shard that the routing table names as the owner of a slot might send the client back.
func inDoubt(st *slots.State, slot int, owner *slots.ShardInfo) bool {
	if im := st.Import; im != nil && im.Last.Synced && im.Slots.Has(slot) {
		return true // The source may have released the slot.
	}
	for i := range st.Releases {
		if r := &st.Releases[i]; r.Slots.Has(slot) { // The target may have abandoned the move.
			return owner.Epoch <= r.Epoch || !owner.Owned.Has(slot)
		}
	}
	// A fenced shard will take the slots that nobody claims, and never those of others.
	return st.Fenced && !st.Removed && !owner.Owned.Has(slot)
}

// otherOwner returns the ShardInfo of the other shard to which the routing table routes a slot, or nil. The ShardInfo
// has a leader.
func (s *Server) otherOwner(slot int) *slots.ShardInfo {
	if routes := s.backend.RoutingTable(); routes != nil {
		if p := routes.Owner(slot); p != nil && p.Shard != routes.Self && p.Leader() != nil {
			return p
		}
	}
	return nil
}

func movedTo(slot int, owner *slots.ShardInfo) string {
	return movedText(slot, redisAddr(owner.Leader().RespAddr))
}

// movedText returns the redirection to a leader, whose address is empty if it is unknown.
func movedText(slot int, addr string) string {
	if addr == "" {
		return noLeaderText
	}
	return "MOVED " + strconv.Itoa(slot) + " " + addr
}

// isRoutingError reports whether an error says that a shard cannot execute the command because of its slot.
func (s *Server) isRoutingError(text string) bool {
	switch wire.ErrorCode(text) {
	case "CROSSSLOT":
		return true
	case "MOVED", "TRYAGAIN", "CLUSTERDOWN":
		return s.backend.Sharded()
	}
	return false
}
