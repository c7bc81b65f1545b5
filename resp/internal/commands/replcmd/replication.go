// Package replcmd is Redis's replication commands in Raft's terms: the leader is the master, and a promotion is a
// leadership transfer. It has ROLE, REPLICAOF, FAILOVER, WAIT and WAITAOF, and the commands of external replicas.
package replcmd

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/failover"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session      *session.Session
	Client       Client
	Backend      Backend
	Roles        Roles
	Failover     *failover.Coordinator
	Imports      imports.Control
	Config       *config.Config
	Members      members.Others
	AbortTimeout time.Duration // see the constant of that name
}

// Client is the caller's connection.
type Client interface {
	// BeginBlocked and EndBlocked enclose a wait, in which the client counts as blocked and is watched for a hang-up.
	// millis is the timeout, or 0. SendPushes may be called in between.
	BeginBlocked(millis int64)
	EndBlocked()
	SendPushes()
	// CoverEarlierWrites is that of linkcmd.Env.
	CoverEarlierWrites() (errText string)
	// BecomeReplica hands the socket over to replication.Backlog.Serve once the earlier replies have been sent.
	BecomeReplica(id string, has int64, legacy bool)
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	NodeInfo() info.Node
	Leading() bool
	RecentlyTransferred() bool
	LeaderAddr() string
	Loading() bool
	Withdrawn() error
	Removed() bool
	Importing() bool
	Sharded() bool
	JoinCluster(ctx context.Context, respAddr string) error
	WaitReplicas(ctx context.Context, index uint64, want int) int
}

// Roles is what the family asks of role.View.
type Roles interface {
	Role() info.Role
	Master() bool
	ClientAddr(announced string) string
	WithCause(text string) string
	NoteAsked(*session.Session)
	FindTarget(ctx context.Context, host string, port int) role.Target
	NameMaster(context.Context, role.Target)
}

// Commands is the table of the commands that concern members.
var Commands = []commands.Entry[Env]{
	commands.Server("role", 1, commands.Unscripted|command.Fast, "2.8.12", Env.showRole,
		"Returns the replication role.").WithCategories("admin", "dangerous").As(effect.Query),
	commands.Server("replicaof args(host-port(host port) | no-one(NO ONE))", 3,
		command.Admin|command.NoScript|command.Stale|command.NoAsyncLoading, "5.0.0", Env.replicaOf,
		"Joins a cluster, transfers leadership, or imports from a Redis server.").As(effect.Operation),
	commands.Server("slaveof args(host-port(host port) | no-one(NO ONE))", 3,
		command.Admin|command.NoScript|command.Stale|command.NoAsyncLoading, "1.0.0", Env.replicaOf,
		"Joins a cluster, transfers leadership, or imports from a Redis server.").Replaced("5.0.0", "`REPLICAOF`").
		As(effect.Operation),
	commands.Server("failover [TO target(host port [FORCE])] [ABORT] [TIMEOUT milliseconds]", -1,
		command.Admin|command.NoScript|command.Stale, "6.2.0", Env.failover, "Transfers leadership to another node.").
		As(effect.Operation),
	commands.New("generic", "wait numreplicas timeout:integer", 3, command.NoScript, "3.0.0", Env.wait,
		"Waits until followers have the connection's writes, and counts them.").WithCategories("connection").
		WithTips("request_policy:all_shards", "response_policy:agg_min").As(effect.Wait),
	commands.New("generic", "waitaof numlocal:integer numreplicas timeout:integer", 4, command.NoScript, "7.2.0",
		Env.waitAOF, "Waits until the connection's writes are on disks, and counts them.").WithCategories("connection").
		WithTips("request_policy:all_shards", "response_policy:agg_min").As(effect.Wait),
}

func (e Env) showRole(w *wire.Writer, _ [][]byte) {
	if e.Session.Sentinel() {
		w.Array(2)
		w.BulkString("sentinel")
		w.BulkStrings([]string{e.Config.String("sentinel-master-name")})
		return
	}
	e.Roles.NoteAsked(e.Session)
	v := e.Roles.Role()
	e.Session.SawLeader = e.Session.SawLeader || v.Master
	v.WriteReply(w)
}

// errStandalone refuses a change of roles at the standalone port, whose clients do not know which node they reach.
const errStandalone = "ERR roles cannot be changed at the standalone port: send this to the node's main port"

// replicaOf handles REPLICAOF and SLAVEOF. NO ONE makes this node the leader, and a member's address makes that member
// the leader. A node without a cluster joins the one at the address. On the leader, the address of an external Redis
// starts an import, which NO ONE ends.
func (e Env) replicaOf(w *wire.Writer, args [][]byte) {
	if e.Failover.Busy() {
		w.Error("ERR REPLICAOF not allowed while failing over.")
		return
	}
	if command.IsWord(args[1], "no") && command.IsWord(args[2], "one") {
		e.promote(w)
		e.Roles.NoteAsked(e.Session) // The reply has told it the role, so it need not be closed to learn it.
		return
	}
	port, ok := imports.ParsePort(w, args[2])
	if !ok {
		return
	}
	if e.Session.Standalone() {
		w.Error(errStandalone)
		return
	}
	// Joining dials the other node and waits for the cluster, under the backend's own limit.
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
	defer cancel()
	to := e.Roles.FindTarget(ctx, string(args[1]), port)
	addr := to.Addr
	member := to.Member && !e.Imports.StandsIn() // Such a node is its only member, and refuses to follow itself.
	switch n := e.Backend.NodeInfo(); {
	case n.State == info.StateJoining:
		commands.ReplyDone(w, "ERR could not join the cluster of "+addr+": ", e.joinAt(ctx, n, to))
	case n.State == info.StateRemoved:
		w.Error("ERR this node was removed from its cluster; " +
			"empty its data directory and start it again before it joins one; " + finding.NoBootstrap)
	case !e.Backend.Leading() && member && to.Is(n.LeaderID, e.Backend.LeaderAddr()):
		e.keepMaster(ctx, w, to)
	case !member && n.LeaderID == "": // Without a leader, a node may not know all members after its start.
		w.Error(e.Roles.WithCause("ERR cannot follow " + addr + ": " + command.ErrLeaderUnknown.Error()))
	case !member && e.Backend.Sharded():
		w.Error("ERR " + addr + " is not a member of this shard; " +
			"use 'redoubt import' to import from a Redis server into all shards")
	case !member:
		from := imports.Source{Host: string(args[1]), Port: port, TLS: e.Config.Bool("import-tls")}
		e.Imports.Start(ctx, w, from, false)
	default:
		commands.ReplyDone(w, "ERR leadership could not be moved to "+addr+": ", e.makeMaster(ctx, n, to))
	}
}

// keepMaster answers a REPLICAOF that names the leader. Like Redis, it says more than OK only if the address is written
// as INFO has it. Some clients take every other reply than OK for a failure.
func (e Env) keepMaster(ctx context.Context, w *wire.Writer, to role.Target) {
	shown := e.Roles.Role()
	if strings.EqualFold(to.Given, net.JoinHostPort(shown.Host, strconv.Itoa(shown.Port))) {
		w.Simple("OK Already connected to specified master")
		return
	}
	e.Roles.NameMaster(ctx, to)
	w.Simple("OK")
}

var errJoinSelf = callnotes.Refusal(errors.New("that is this node itself; name a member of the cluster"))

func (e Env) joinAt(ctx context.Context, n info.Node, to role.Target) error {
	if to.Is(n.ID, n.RespAddr) {
		return errJoinSelf
	}
	if err := e.Backend.JoinCluster(ctx, to.Addr); err != nil {
		return err
	}
	e.Roles.NameMaster(ctx, to)
	return nil
}

// promote is REPLICAOF NO ONE.
func (e Env) promote(w *wire.Writer) {
	switch b := e.Backend; {
	case e.Session.Standalone() && e.Roles.Master():
		w.Simple("OK")
	case e.Session.Standalone():
		w.Error(errStandalone)
	case !b.Importing():
		commands.ReplyDone(w, "ERR leadership could not be moved to this node: ", e.Failover.Acquire(e.Session.Ctx))
	case !b.Leading() && b.LeaderAddr() == "":
		w.Error(e.Roles.WithCause("ERR could not end the import: " + command.ErrLeaderUnknown.Error()))
	case !b.Leading():
		w.Error("ERR the cluster is importing from a Redis server; send this to the leader at " +
			e.Roles.ClientAddr(b.LeaderAddr()))
	default:
		e.Imports.End(e.Session.Ctx, w, false)
	}
}

// makeMaster transfers leadership to a member.
func (e Env) makeMaster(ctx context.Context, n info.Node, to role.Target) error {
	if to.Is(n.ID, n.RespAddr) {
		return e.Failover.Acquire(e.Session.Ctx)
	}
	if err := e.Failover.Transfer(e.Session.Ctx, to); err != nil {
		return err
	}
	e.Roles.NameMaster(ctx, to)
	return nil
}
