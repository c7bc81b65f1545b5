// Package sentinelcmd makes each node act as a Redis Sentinel that monitors the leader. It has SENTINEL, which works on
// every client port, and the Watcher that publishes Sentinel's events. It also keeps real Sentinels, which may monitor
// the cluster, pointed at the leader and from moving it.
package sentinelcmd

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/failover"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Backend  Backend
	Roles    Roles
	Failover *failover.Coordinator
	// Info returns this node's INFO.
	Info    interface{ DefaultText() string }
	Peers   *sentinel.Peers
	Members members.Others
	Config  *config.Config
	Log     *slog.Logger
}

// Backend is the handlers' part of resp.Backend.
type Backend interface {
	NodeInfo() info.Node
	Importing() bool
	SourcePromoted(host string, port int)
}

// Roles is what the family asks of role.View.
type Roles interface {
	Topology() *topology.View
	OwnAddr() string
	ClientAddr(announced string) string
	LeaderAddr() string
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: command.Spec{
		Syntax: "sentinel", Arity: -2, Flags: command.Admin, Group: "sentinel", Since: "2.8.4",
		Complexity: "Depends on the subcommand.",
		Summary:    "Implements the Redis Sentinel protocol for leader discovery.",
	},
	Subs: []commands.Entry[Env]{
		sub("ckquorum master-name", 3, "2.8.4", withMaster(Env.ckQuorum),
			"Tells whether another leader could be elected.").As(effect.Operation),
		sub("config set_or_get(SET set_param_value(parameter value)... | GET parameter...)", -3, "6.2.0", Env.config,
			"Returns what Sentinel's settings would be; they cannot be set here.").As(effect.Operation),
		sub("debug (parameter value)...", -2, "7.0.0", refuses("raft-profile sets the timeouts"),
			"Not supported: raft-profile sets the timeouts.").As(effect.Operation),
		sub("failover master-name", 3, "2.8.4", withMaster(Env.failover), "Transfers leadership to another node.").
			As(effect.Operation),
		sub("flushconfig", 2, "2.8.4", commands.OK[Env], "Does nothing: the cluster's state is stored in the log.").
			As(effect.Operation),
		sub("get-master-addr-by-name master-name", 3, "2.8.4", Env.addr, "Returns the leader's address.").
			As(effect.Operation),
		commands.Help[Env]("sentinel", "sentinel", "6.2.0"),
		sub("info-cache nodename...", -3, "3.2.0", Env.infoCache, "Returns this node's INFO.").As(effect.Operation),
		sub("is-master-down-by-addr ip port current-epoch runid", 6, "2.8.4", Env.isDown,
			"Tells whether the leader at an address is down.").As(effect.Operation),
		sub("master master-name", 3, "2.8.4", withMaster(Env.master), "Describes the leader.").As(effect.Operation),
		sub("masters", 2, "2.8.4", Env.masters, "Describes the leader, in a list of one.").As(effect.Operation),
		sub("monitor name ip port quorum", 6, "2.8.4", refuses(oneMaster),
			"Not supported: a node monitors only its own cluster.").As(effect.Operation),
		sub("myid", 2, "6.2.0", Env.myID, "Returns this node's id.").As(effect.Operation),
		sub("pending-scripts", 2, "2.8.4", commands.Empty[Env],
			"Returns an empty list, since Sentinel scripts are not supported.").As(effect.Operation),
		sub("remove master-name", 3, "2.8.4", refuses(oneMaster),
			"Not supported: a node monitors only its own cluster.").As(effect.Operation),
		sub("replicas master-name", 3, "5.0.0", withMaster(Env.replicas), "Describes the followers.").
			WithComplexity(commands.LinearInNodes).As(effect.Operation),
		sub("reset pattern", 3, "2.8.4", Env.reset, "Counts the masters that match. There is no state to reset.").
			As(effect.Operation),
		sub("sentinels master-name", 3, "2.8.4", withMaster(Env.sentinels), "Describes the other nodes as Sentinels.").
			WithComplexity(commands.LinearInNodes).As(effect.Operation),
		sub("set master-name (option value)...", -5, "2.8.4", refuses("use the node's own settings"),
			"Not supported: use the node's own settings.").As(effect.Operation),
		sub("simulate-failure mode[CRASH-AFTER-ELECTION | CRASH-AFTER-PROMOTION | HELP]...", -3, "3.2.0",
			refuses("end the node's process instead"), "Not supported.").As(effect.Operation),
		sub("slaves master-name", 3, "2.8.0", withMaster(Env.replicas), "Describes the followers.").
			WithComplexity(commands.LinearInNodes).Replaced("5.0.0", "`SENTINEL REPLICAS`").As(effect.Operation),
	},
}}

const oneMaster = "a node monitors only its own cluster"

func sub(syntax string, arity int, since string, run commands.Handler[Env], summary string) commands.Entry[Env] {
	return commands.New("sentinel", "sentinel|"+syntax, arity, command.Admin, since, run, summary)
}

func refuses(why string) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		w.Error("ERR SENTINEL " + strings.ToUpper(string(args[1])) + " is not supported: " + why)
	}
}

// topology returns the nodes at the ports that the client can use.
func (e Env) topology() *topology.View { return e.Roles.Topology().ForClient(e.Session.Secure) }

const errNoSuchMaster = "ERR No such master with that name"

// withMaster wraps a subcommand whose argument is the master's name.
func withMaster(run func(e Env, w *wire.Writer, t *topology.View)) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		t := e.topology()
		if string(args[2]) != e.masterName() || t.Master == nil {
			w.Error(errNoSuchMaster)
			return
		}
		run(e, w, t)
	}
}

func (e Env) addr(w *wire.Writer, args [][]byte) {
	t := e.topology()
	if string(args[2]) != e.masterName() || t.Master == nil || t.Removed { // Clients then ask the next Sentinel.
		w.NullArray()
		return
	}
	w.BulkStrings([]string{t.Master.Host, strconv.Itoa(t.Master.Port)})
}

func (e Env) myID(w *wire.Writer, _ [][]byte) { w.BulkString(topology.NodeID(e.Backend.NodeInfo().ID)) }

func (e Env) master(w *wire.Writer, t *topology.View) {
	w.StringMap(e.settings().DescribeMaster(t))
}

func (e Env) masters(w *wire.Writer, _ [][]byte) {
	t := e.topology()
	if t.Master == nil {
		w.Array(0)
		return
	}
	w.Array(1)
	e.master(w, t)
}

func (e Env) replicas(w *wire.Writer, t *topology.View) {
	replicas := t.Replicas()
	w.Array(len(replicas))
	for _, r := range replicas {
		w.StringMap(e.settings().DescribeReplica(t, r))
	}
}

func (e Env) sentinels(w *wire.Writer, t *topology.View) {
	others := t.Nodes[1:]
	if e.Session.Guest(e.Config) {
		others = e.atOpenPorts(others)
	}
	w.Array(len(others))
	for i := range others {
		w.StringMap(e.settings().DescribeSentinel(t, &others[i]))
	}
}

// atOpenPorts returns the nodes that a guest can use as Sentinels, with the ports for that. Libraries connect to every
// Sentinel that they learn of, and a main port would ask them for the password.
func (e Env) atOpenPorts(nodes []topology.Node) (open []topology.Node) {
	rows := e.Members.AskAll(e.Session.Ctx, members.Question{Topic: members.OpenSentinelPort})
	for _, n := range nodes {
		if i := slices.IndexFunc(rows, func(r members.Row) bool { return string(r.Key) == n.Name }); i >= 0 {
			n.Port = int(rows[i].Count)
			open = append(open, n)
		}
	}
	return open
}

// OpenPort answers members.OpenSentinelPort.
func (e Env) OpenPort() []members.Row {
	port := e.Config.Int("sentinel-port")
	if port == 0 || !e.Config.Bool(session.OpenDiscovery) {
		return nil
	}
	return []members.Row{{Key: []byte(e.Backend.NodeInfo().ID), Count: port}}
}

func (e Env) ckQuorum(w *wire.Writer, t *topology.View) {
	if _, up := t.Voters(); up >= t.Quorum() {
		w.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", up))
	} else {
		w.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. "+
			"Not enough available Sentinels to reach the specified quorum for this master. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", up))
	}
}

// failover answers once another node leads.
func (e Env) failover(w *wire.Writer, _ *topology.View) {
	if e.Failover.Busy() {
		w.Error("INPROG Failover already in progress")
		return
	}
	err := e.Failover.Transfer(e.Session.Ctx, role.Target{})
	if errors.Is(err, leadership.ErrUnknown) {
		commands.ReplyDone(w, "ERR ", err)
		return
	}
	commands.ReplyDone(w, "NOGOODSLAVE No suitable replica to promote: ", err)
}

func (e Env) reset(w *wire.Writer, args [][]byte) {
	if e.topology().Master != nil && glob.Match(string(args[2]), e.masterName(), false) {
		w.Int(1)
		return
	}
	w.Int(0)
}

// isDown answers another Sentinel. Elections are Raft's, so it never grants a vote.
func (e Env) isDown(w *wire.Writer, args [][]byte) {
	port, ok := command.ParseInt(args[3])
	if _, epoch := command.ParseInt(args[4]); !ok || !epoch {
		w.Error(command.ErrNotInteger)
		return
	}
	t, down := e.topology(), int64(0)
	if m := t.Master; m != nil && m.Host == string(args[2]) && int64(m.Port) == port && t.SubjectivelyDown() {
		down = 1
	}
	w.Array(3)
	w.Int(down)
	w.BulkString("*")
	w.Int(0)
}

// infoCache replies with this node's INFO, and with null for the others, whose INFO it never fetches.
func (e Env) infoCache(w *wire.Writer, args [][]byte) {
	t := e.topology()
	if !slices.Contains(commands.Strings(args[2:]), e.masterName()) || t.Master == nil {
		w.Array(0)
		return
	}
	w.Array(2)
	w.BulkString(e.masterName())
	nodes := append([]*topology.Node{t.Master}, t.Replicas()...)
	w.Array(len(nodes))
	for _, n := range nodes {
		w.Array(2)
		w.Int(0)
		if n.Myself {
			w.BulkString(e.Info.DefaultText())
		} else {
			w.Null()
		}
	}
}

func (e Env) config(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) == 5 && command.IsWord(args[2], "set"):
		w.Error("ERR SENTINEL CONFIG SET is not supported: use the node's own settings")
		return
	case len(args) != 4 || !command.IsWord(args[2], "get"):
		w.Error("ERR Only SENTINEL CONFIG GET <option> / SET <option> <value> are supported.")
		return
	}
	host, port := topology.SplitAddr(e.Roles.ClientAddr(e.Roles.OwnAddr()))
	var found sentinel.Instance
	for _, kv := range [][2]string{
		{"resolve-hostnames", "yes"}, {"announce-hostnames", "yes"},
		{"announce-ip", host}, {"announce-port", fmt.Sprint(port)},
		{"sentinel-user", ""}, {"sentinel-pass", ""},
	} {
		if glob.Match(string(args[3]), kv[0], true) {
			found.Add(kv[0], kv[1])
		}
	}
	w.StringMap(found)
}

const masterNameSetting = "sentinel-master-name"

func (e Env) masterName() string { return e.Config.String(masterNameSetting) }

func (e Env) settings() sentinel.Config {
	return sentinel.Config{
		MasterName: e.masterName(), FailoverTimeout: e.Config.Duration("handover-timeout-ms"),
		ReplicaPriority: e.Config.Int("replica-priority"),
	}
}
