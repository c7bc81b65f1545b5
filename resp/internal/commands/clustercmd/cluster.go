// Package clustercmd is CLUSTER, ASKING, READONLY and READWRITE. In cluster mode the nodes present themselves as a
// Redis Cluster, in which the leader of each shard is a master. CLUSTER KEYSLOT is safe under the state machine's lock.
package clustercmd

import (
	"context"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotstats"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotuse"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Client   Client
	Reads    *reads.Confirmer
	Backend  Backend
	Roles    Roles
	Failover interface {
		Acquire(ctx context.Context) error
	}
	Table     *command.Table
	SlotStats *slotstats.Counters // nil while cluster-slot-stats-enabled is off
	SlotUse   *slotuse.Recorder
	Now       func() time.Time
}

// Client is the caller's connection.
type Client interface {
	// ViewWithRetry runs a confirmed read until view returns true.
	ViewWithRetry(leaderClock bool, view func(command.ReadOptions) bool) error
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	commands.Viewer
	commands.Shards
	Leading() bool
	NodeInfo() info.Node
	Sharded() bool
	Slots() *slots.State
	RoutingTable() *slots.RoutingTable
	SlotUsage(set slots.Set) []slots.Usage
	KeysInSlot(db, slot, limit int) (keys []string, count int, ok bool)
}

// Roles is what the family asks of role.View.
type Roles interface {
	ServesClusterClients() bool
	SlotsUnknown() bool
	OwnedSlots() slots.Set
	Topology() *topology.View
}

const errNoCluster = routing.ErrNoCluster

func inCluster(run commands.Handler[Env]) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		if !e.Roles.ServesClusterClients() {
			w.Error(errNoCluster)
			return
		}
		run(e, w, args)
	}
}

// readOnly is READONLY and READWRITE. As in Valkey 8 they are also for clients that understand REDIRECT.
func readOnly(on bool) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, _ [][]byte) {
		if !e.Roles.ServesClusterClients() && !e.Session.Capa.Redirect {
			w.Error(errNoCluster)
			return
		}
		e.Session.ReadOnly = on
		w.Simple("OK")
	}
}

// whenLoaded refuses a command while the node does not know its slots. Clients then ask another node.
func whenLoaded(run commands.Handler[Env]) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		if e.Roles.SlotsUnknown() {
			w.Error(role.ErrLoading)
			return
		}
		run(e, w, args)
	}
}

type topologyHandler func(e Env, w *wire.Writer, args [][]byte, t topology.Cluster)

// withTopology adapts a handler that needs to know all shards.
func withTopology(run topologyHandler) commands.Handler[Env] {
	return whenLoaded(func(e Env, w *wire.Writer, args [][]byte) {
		var routes *slots.RoutingTable
		if e.Backend.Sharded() {
			routes = e.Backend.RoutingTable()
		}
		shard := slots.ShardID(e.Backend.NodeInfo().ClusterID)
		run(e, w, args, topology.NewCluster(shard, e.Roles.Topology(), routes))
	})
}

// withClientPorts adapts a handler whose reply has room for only one port of each node: the kind that the client uses.
func withClientPorts(run topologyHandler) commands.Handler[Env] {
	return withTopology(func(e Env, w *wire.Writer, args [][]byte, t topology.Cluster) {
		if e.Session.Secure {
			t.UseTLSPorts()
		}
		run(e, w, args, t)
	})
}

// help is not commands.Help, because it too is refused outside cluster mode.
func (e Env) help(w *wire.Writer, _ [][]byte) { cmdinfo.WriteHelp(w, e.Table.Get("cluster")) }

func (e Env) myID(w *wire.Writer, _ [][]byte, t topology.Cluster) { w.BulkString(t[0].Nodes[0].ID) }

func (e Env) myShardID(w *wire.Writer, _ [][]byte, t topology.Cluster) { w.BulkString(t[0].ID) }

func (e Env) keySlot(w *wire.Writer, args [][]byte) { w.Int(int64(slots.Of(args[2]))) }

func (e Env) info(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	w.Verbatim("txt", info.ClusterState(t))
}

func (e Env) nodes(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	e.noteSlotsRequest()
	now := e.Now()
	var b strings.Builder
	for _, s := range t {
		for _, n := range s.Serving() {
			b.WriteString(s.NodeLine(n, now) + "\n")
		}
	}
	w.Verbatim("txt", b.String())
}

// member returns the node with that id and its shard. If it returns nils, it has replied with an error.
func member(w *wire.Writer, t topology.Cluster, id []byte) (*topology.Shard, *topology.Node) {
	s, n := t.Find(strings.ToLower(string(id)))
	if n == nil {
		w.Error("ERR Unknown node " + commands.Clip(id))
	}
	return s, n
}

func (e Env) replicas(w *wire.Writer, args [][]byte, t topology.Cluster) {
	s, n := member(w, t, args[2])
	switch {
	case n == nil:
		return
	case !n.Master:
		w.Error("ERR The specified node is not a master")
		return
	}
	replicas, now := s.Replicas(), e.Now()
	w.Array(len(replicas))
	for _, r := range replicas {
		w.BulkString(s.NodeLine(r, now))
	}
}

// failureReports always replies 0, because nodes probe each other directly and do not gossip failures.
func (e Env) failureReports(w *wire.Writer, args [][]byte, t topology.Cluster) {
	if _, n := member(w, t, args[2]); n != nil {
		w.Int(0)
	}
}

func (e Env) slotMap(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	e.noteSlotsRequest()
	t.WriteSlots(w)
}

func (e Env) shards(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	e.noteSlotsRequest()
	t.WriteShards(w)
}

// failover makes this node the leader. FORCE and TAKEOVER are accepted, but still need a majority.
func (e Env) failover(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) > 3 || len(args) == 3 && !command.IsWord(args[2], "force") && !command.IsWord(args[2], "takeover"):
		w.Error(command.ErrSyntax)
	case e.Backend.Leading():
		w.Error("ERR You should send CLUSTER FAILOVER to a replica")
	default:
		commands.ReplyDone(w, "ERR leadership could not be moved to this node: ", e.Failover.Acquire(e.Session.Ctx))
	}
}

// noteSlotsRequest records that a client has asked for the slots. A script's own client has no address.
func (e Env) noteSlotsRequest() {
	if e.Session.Addr != nil {
		e.SlotUse.AsksForSlots(e.Session)
	}
}
