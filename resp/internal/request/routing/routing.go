// Package routing decides whether a command is executed at this node, and where its client is sent if not: to the
// leader, or to the shard that owns its slot. It never waits.
//
// Any goroutine may use a Router, for a session that it owns.
package routing

import (
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotuse"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	Leading() bool
	Level() uint32
	Loading() bool
	NodeInfo() info.Node
	Sharded() bool
	Slots() *slots.State
	RoutingTable() *slots.RoutingTable
	Throttled(slot int) bool
	FormerSlots() *slots.State
	FeedStream(feed string) string
}

// Router routes the commands of a node's clients.
type Router struct {
	// SlotUse records what clients do that shards would break.
	SlotUse slotuse.Recorder

	backend  Backend
	roles    *role.View
	enforces config.Live // the setting cluster-enforce-slots
	table    atomic.Pointer[proxyTable]
}

// New returns the Router of a node.
func New(b Backend, roles *role.View, cfg *config.Config) *Router {
	return &Router{backend: b, roles: roles, enforces: cfg.Live("cluster-enforce-slots")}
}

// Route is what the leader of a shard has found out about a command with keys that it may execute. It is zero
// otherwise.
type Route struct {
	// Slots is the state in which the shard owns the command's slot; see command.Call.Routed.
	Slots *slots.State
	// Throttled is set if the command must wait for the migration of its slot, in case it writes.
	Throttled bool
}

// ErrNoCluster refuses a command of the cluster protocol.
const ErrNoCluster = "ERR This instance has cluster support disabled"

// Check returns a redirection, an error for a command that cluster mode forbids, or "".
func (r *Router) Check(s *session.Session, spec *command.Spec, args [][]byte) (_ Route, errText string) {
	if s.Standalone() {
		return r.checkStandalone(s, spec, args)
	}
	if r.backend.Sharded() {
		return r.route(s, spec, args)
	}
	// A node that has begun to lead in the meantime must not redirect the client to itself.
	if text := r.redirect(s, spec, args); text != "" && !r.backend.Leading() {
		return Route{}, text
	}
	if spec.Name == "clusterscan" && !r.roles.ServesClusterClients() {
		return Route{}, ErrNoCluster
	}
	if text := r.checkUnsharded(s, spec, args); text != "" || !r.roles.Cluster {
		return Route{}, text
	}
	return Route{}, checkClusterDB(spec, args)
}

// SlotOf returns the slot by which a command is routed. That of EXEC is the slot of the whole transaction.
func (r *Router) SlotOf(s *session.Session, spec *command.Spec, args [][]byte) int {
	switch spec.Name {
	case "exec":
		slot := command.NoSlot
		for _, q := range s.Txn.Calls {
			slot = command.JoinSlots(slot, r.SlotOf(s, q.Spec, q.Args))
		}
		return slot
	case "sunsubscribe": // As in Redis 8, a client may always end its own subscriptions.
		return command.NoSlot
	}
	if _, ok := r.asFeedCall(spec, args); ok {
		return command.NoSlot
	}
	return spec.Slot(args)
}

// IsRoutingError reports whether an error says that a shard cannot execute the command because of its slot.
func (r *Router) IsRoutingError(text string) bool {
	switch wire.ErrorCode(text) {
	case "CROSSSLOT", "ELSEWHERE":
		return true
	case "MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN":
		return r.backend.Sharded()
	}
	return false
}

// checkClusterDB refuses commands that need a database other than 0, as Redis does in cluster mode.
func checkClusterDB(spec *command.Spec, args [][]byte) string {
	switch spec.Name {
	case "move", "swapdb":
		return "ERR " + strings.ToUpper(spec.Name) + " is not allowed in cluster mode"
	case "copy":
		for i := 3; i+1 < len(args); i++ {
			if n, ok := command.ParseInt(args[i+1]); command.IsWord(args[i], "db") && ok && n != 0 {
				return "ERR Copying to another database is not allowed in cluster mode"
			}
		}
	}
	return ""
}

// checkUnsharded records what shards would break about a command, and refuses it if cluster-enforce-slots says so.
func (r *Router) checkUnsharded(s *session.Session, spec *command.Spec, args [][]byte) string {
	if !s.UsedKeys {
		r.SlotUse.Uses(s, spec, args)
	}
	if !mayCrossSlots(s, spec, args) || r.SlotOf(s, spec, args) != command.CrossSlot {
		return ""
	}
	if !s.CrossSlotCounted {
		s.CrossSlotCounted = true
		r.SlotUse.CrossSlot(s, spec.Name)
	}
	if r.enforces.Bool() {
		return command.ErrCrossSlot
	}
	return ""
}

// mayCrossSlots spares most commands the search for their keys.
func mayCrossSlots(s *session.Session, spec *command.Spec, args [][]byte) bool {
	switch {
	case len(args) <= 2:
		return len(s.Txn.Calls) > 1 && spec.Name == "exec"
	case spec.RunsScript():
		return string(args[2]) != "0" && string(args[2]) != "1"
	}
	return !spec.SingleKey() && spec.HasKeys()
}
