package routing

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// A routing proxy chooses the shard itself, so its commands are never held or redirected. They get link.ErrElsewhere.
// Its clients believe in one server, so whatever is refused for them is refused wherever the slots are.

// ProxyRules returns the rules under which a client's current command runs. They are zero unless its proxy routes.
func (r *Router) ProxyRules(s *session.Session) link.Rules {
	if !s.Routes() {
		return link.Rules{}
	}
	return link.Rules{Routed: true, Rehearsal: r.enforces.Bool(), Owning: s.Shared.ProxyFor.Owning.Load()}
}

// checkStandalone is Check at a standalone port.
func (r *Router) checkStandalone(s *session.Session, spec *command.Spec, args [][]byte) (_ Route, errText string) {
	loading := s.Routes() && r.roles.SlotsUnknown() // It is read first, because it ends after the level is applied.
	rules := r.ProxyRules(s)
	switch {
	case !r.backend.Sharded():
		r.SlotUse.Unshardable(s, spec)
		if text := r.checkUnsharded(s, spec, args); !rules.Rehearsal && rules.Owning == 0 {
			return Route{}, text
		}
	case spec.Name == "auth", spec.Name == "quit", loading && concernsConnection(spec):
		return Route{}, ""
	case loading:
		return Route{}, role.ErrLoading
	case !rules.Routed:
		// A proxy tries its login with a call of its own before it says that it routes. OPEN is for an application.
		if spec.Name != "redoubt|link" || command.IsWord(args[2], "open") {
			r.SlotUse.Refuses(s.Addr)
		}
		return Route{}, role.ErrSharded
	}
	slot := r.SlotOf(s, spec, args)
	if proxy := s.Shared.ProxyFor.Routing.Load(); proxy.Mode == session.BelievesPlain && proxy.Splits &&
		slot == command.CrossSlot && !s.Txn.Open {
		return Route{}, link.ErrElsewhere // The proxy may split the command once it knows of the shards.
	}
	if text := refuseAnywhere(s, spec, slot); text != "" {
		return Route{}, text
	}
	if s.Queues(spec) || concernsConnection(spec) || spec.Name == "watch" && s.Txn.Open { // Every shard refuses that.
		return Route{}, ""
	}
	return r.routeForProxy(s, spec, args, slot)
}

// routeForProxy decides whether this is the shard for a command.
func (r *Router) routeForProxy(s *session.Session, spec *command.Spec, args [][]byte, slot int) (Route, string) {
	st := r.backend.Slots()
	proxy := &s.Shared.ProxyFor
	feed, readsFeed := r.asFeedCall(spec, args)
	switch owning := proxy.Owning.Load(); {
	case spec.Name == "exec" && len(s.Txn.Watches) > 0: // Its watches fail if their slot is elsewhere.
	case readsFeed && feed.shard == "":
		return Route{}, command.ErrCrossSlot
	case proxy.Routing.Load().Mode == session.BelievesPlain,
		readsFeed && feed.shard != here,
		owning != 0 && owning != digestOf(st),
		slot >= 0 && (!st.Owns(slot) || r.starting()),
		st != nil && st.Removed && (spec.InFSM() || spec.Is(command.PubSub) || spec.Name == "exec"):
		return Route{}, link.ErrElsewhere
	}
	if slot < 0 || st == nil {
		return Route{}, ""
	}
	return Route{Slots: st, Throttled: !spec.Is(command.ReadOnly) && r.backend.Throttled(slot)}, ""
}

func digestOf(st *slots.State) uint64 {
	if st == nil {
		return link.Digest(allSlots)
	}
	return link.Digest(st.Owned.String())
}

// concernsConnection reports whether a command means the same at every shard.
func concernsConnection(spec *command.Spec) bool {
	switch spec.Name {
	case "exec", "watch", "client|tracking":
		return false
	case "redoubt|link", "unsubscribe", "punsubscribe", "sunsubscribe":
		return true
	}
	return spec.Group == "connection" || spec.Group == "transactions"
}

// refuseAnywhere returns the error for a command that no single shard can carry out, or "".
func refuseAnywhere(s *session.Session, spec *command.Spec, slot int) string {
	if spec.Name == "exec" {
		for _, q := range s.Txn.Calls { // They may have been queued before there were shards.
			if text := refuseInTxn(q.Spec); text != "" {
				return text
			}
		}
		for _, w := range s.Txn.Watches {
			slot = command.JoinSlots(slot, slots.Of(w.Key))
		}
	}
	switch {
	case slot == command.CrossSlot:
		return command.ErrCrossSlot
	case spec.Name == "swapdb":
		return checkClusterDB(spec, nil)
	case s.Txn.Open:
		return refuseInTxn(spec)
	}
	return ""
}

func refuseInTxn(spec *command.Spec) string {
	if !spec.AllShards && !link.CoversAllShards(spec.Name) {
		return ""
	}
	name := strings.ToUpper(strings.ReplaceAll(spec.Name, "|", " "))
	return "ERR " + name + " covers all shards, so it cannot be part of a transaction"
}
