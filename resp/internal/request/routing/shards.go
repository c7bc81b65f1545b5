package routing

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// A shard routes each command by the slot of its keys. That only guides clients: the state machine checks ownership
// again when it executes the command, and then writes the redirection itself.
//
// Clients follow only a few redirections, so two nodes must never point at each other. While the owner of a slot is in
// doubt, a follower therefore points at its leader, and the leader holds the command.

const (
	// ErrSlotInDoubt makes the server hold the command. A client sees it only if that takes too long.
	ErrSlotInDoubt    = "TRYAGAIN the slot is passing from one shard to another; nothing was done"
	errSlotUnowned    = "CLUSTERDOWN Hash slot not served"
	errFenced         = "CLUSTERDOWN this shard was recovered and waits for the other shards, or a recovery has replaced it; nothing was done"
	errShardLost      = "CLUSTERDOWN the shard of this slot is gone from its address, where another cluster answers"
	errShardForgotten = `CLUSTERDOWN this shard may be a clone, and has forgotten where the slot's shard is; connect them with "redoubt cluster add-shard"`
	errShardRemoved   = "CLUSTERDOWN this shard was removed from its cluster; nothing was done"
)

// route is Check on a node of a shard.
func (r *Router) route(s *session.Session, spec *command.Spec, args [][]byte) (_ Route, errText string) {
	if call, ok := r.asFeedCall(spec, args); ok {
		return Route{}, r.routeFeedCall(spec, call)
	}
	b, slot := r.backend, r.SlotOf(s, spec, args)
	switch {
	case slot == command.CrossSlot:
		return Route{}, command.ErrCrossSlot
	case slot == command.NoSlot && spec.Name == "swapdb":
		return Route{}, checkClusterDB(spec, args)
	case slot == command.NoSlot:
		return Route{}, r.checkMessaging(spec)
	}
	if spec.ReadsFeeds {
		if text := r.routeUnknownFeed(s, spec, args, slot); text != "" {
			return Route{}, text
		}
	}
	if !b.Leading() {
		// A node that has begun to lead in the meantime must not redirect the client to itself.
		if text := r.routeAtFollower(s, spec, slot); !b.Leading() {
			return Route{}, text
		}
	}
	if r.starting() {
		return Route{}, ErrSlotInDoubt
	}
	st := b.Slots()
	if !st.Owns(slot) {
		return Route{}, r.routeAtLeader(st, slot)
	}
	return Route{Slots: st, Throttled: !spec.Is(command.ReadOnly) && b.Throttled(slot)}, ""
}

// starting reports whether this shard has yet to hear if it was removed, and who answers at the others' addresses.
func (r *Router) starting() bool {
	routes := r.backend.RoutingTable()
	return routes != nil && routes.Starting
}

// lostOwner returns the error for a slot whose clients can be sent nowhere until an operator acts, or "".
func (r *Router) lostOwner(slot int) string {
	routes := r.backend.RoutingTable()
	if routes == nil {
		return ""
	}
	switch p := routes.Owner(slot); {
	case p == nil, p.Leader() != nil:
	case len(p.Foreign) > 0:
		return errShardLost
	case len(p.Nodes) == 0 && p.Shard != routes.Self:
		return errShardForgotten
	}
	return ""
}

// checkMessaging sends publishers and subscribers away from a removed shard, which exchanges no messages any more. A
// script without keys may publish.
func (r *Router) checkMessaging(spec *command.Spec) string {
	if st := r.backend.Slots(); st != nil && st.Removed &&
		(spec.Name == "publish" || spec.Name == "subscribe" || spec.Name == "psubscribe" || spec.RunsScript()) {
		return errShardRemoved
	}
	return ""
}

func (r *Router) routeAtFollower(s *session.Session, spec *command.Spec, slot int) string {
	st := r.backend.Slots()
	switch owner := r.otherOwner(slot); {
	case r.roles.SlotsUnknown():
	case st.Owns(slot):
		// EXEC redirects its writes itself, and its reads were routed when they were queued.
		if !spec.Is(command.Write) && (s.ReadOnly || spec.Is(command.PubSub) || spec.Name == "exec") {
			return ""
		}
	case owner != nil && owner.Owned.Has(slot) && !expectsSlot(st, slot) && !r.starting():
		return movedTo(slot, owner)
	}
	return r.movedToLeader(slot)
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
func (r *Router) routeAtLeader(st *slots.State, slot int) string {
	switch owner := r.otherOwner(slot); {
	case r.lostOwner(slot) != "":
		return r.lostOwner(slot)
	case owner == nil && st.Removed:
		return errSlotUnowned
	case owner == nil || inDoubt(st, slot, owner):
		return ErrSlotInDoubt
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
func (r *Router) otherOwner(slot int) *slots.ShardInfo {
	if routes := r.backend.RoutingTable(); routes != nil {
		if p := routes.Owner(slot); p != nil && p.Shard != routes.Self && p.Leader() != nil {
			return p
		}
	}
	return nil
}

// HoldFailure returns the reply to a command that cannot be held any longer.
func (r *Router) HoldFailure(slot int) string {
	st, routes := r.backend.Slots(), r.backend.RoutingTable()
	switch owner := r.otherOwner(slot); {
	case owner != nil:
		return movedTo(slot, owner)
	case r.lostOwner(slot) != "":
		return r.lostOwner(slot)
	case st != nil && st.Fenced:
		return errFenced
	case routes == nil || routes.Owner(slot) == nil:
		return errSlotUnowned
	}
	return ErrSlotInDoubt
}

func movedTo(slot int, owner *slots.ShardInfo) string {
	return movedText(slot, role.RedisAddr(owner.Leader().RespAddr))
}

// movedText returns the redirection to a leader, whose address is empty if it is unknown.
func movedText(slot int, addr string) string {
	if addr == "" {
		return role.ErrNoLeader
	}
	return "MOVED " + strconv.Itoa(slot) + " " + addr
}
