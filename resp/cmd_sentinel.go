package resp

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/glob"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/topology"
)

// SENTINEL works on every client port. Each node acts as a Sentinel that monitors the leader.
var sentinelCommands = []entry{{
	Spec: command.Spec{
		Syntax: "sentinel", Arity: -2, Flags: command.Admin, Group: "sentinel", Since: "2.8.4", Complexity: "Depends on the subcommand.",
		Summary: "Implements the Redis Sentinel protocol for leader discovery.",
	},
	subs: []entry{
		sentinelEntry("ckquorum master-name",
			3, "2.8.4", withMaster(sentinelCkQuorum), "Tells whether another leader could be elected."),
		sentinelEntry("config set_or_get(SET set_param_value(parameter value)... | GET parameter...)",
			-3, "6.2.0", sentinelConfig, "Returns what Sentinel's settings would be; they cannot be set here."),
		sentinelEntry("debug (parameter value)...",
			-2, "7.0.0", sentinelRefuses("raft-profile sets the timeouts"), "Not supported: raft-profile sets the timeouts."),
		sentinelEntry("failover master-name",
			3, "2.8.4", withMaster(sentinelFailover), "Transfers leadership to another node."),
		sentinelEntry("flushconfig", 2, "2.8.4", answerOK, "Does nothing: the cluster's state is stored in the log."),
		sentinelEntry("get-master-addr-by-name master-name", 3, "2.8.4", sentinelAddr, "Returns the leader's address."),
		newEntry("sentinel", "sentinel|help", 2, anyTime, "6.2.0", help("sentinel"),
			"Lists the subcommands."),
		sentinelEntry("info-cache nodename...", -3, "3.2.0", sentinelInfoCache, "Returns this node's INFO."),
		sentinelEntry("is-master-down-by-addr ip port current-epoch runid",
			6, "2.8.4", sentinelIsDown, "Tells whether the leader at an address is down."),
		sentinelEntry("master master-name", 3, "2.8.4", withMaster(sentinelMaster), "Describes the leader."),
		sentinelEntry("masters", 2, "2.8.4", sentinelMasters, "Describes the leader, in a list of one."),
		sentinelEntry("monitor name ip port quorum",
			6, "2.8.4", sentinelRefuses(oneMaster), "Not supported: a node monitors only its own cluster."),
		sentinelEntry("myid", 2, "6.2.0", sentinelMyID, "Returns this node's id."),
		sentinelEntry("pending-scripts", 2, "2.8.4", clusterLinks, "Returns an empty list, since Sentinel scripts are not supported."),
		sentinelEntry("remove master-name",
			3, "2.8.4", sentinelRefuses(oneMaster), "Not supported: a node monitors only its own cluster."),
		sentinelEntry("replicas master-name",
			3, "5.0.0", withMaster(sentinelReplicas), "Describes the followers.").withComplexity(linearInNodes),
		sentinelEntry("reset pattern",
			3, "2.8.4", sentinelReset, "Counts the masters that match. There is no state to reset."),
		sentinelEntry("sentinels master-name",
			3, "2.8.4", withMaster(sentinelSentinels), "Describes the other nodes as Sentinels.").withComplexity(linearInNodes),
		sentinelEntry("set master-name (option value)...",
			-5, "2.8.4", sentinelRefuses("use the node's own settings"), "Not supported: use the node's own settings."),
		sentinelEntry("simulate-failure mode[CRASH-AFTER-ELECTION | CRASH-AFTER-PROMOTION | HELP]...",
			-3, "3.2.0", sentinelRefuses("end the node's process instead"), "Not supported."),
		sentinelEntry("slaves master-name",
			3, "2.8.0", withMaster(sentinelReplicas), "Describes the followers.").withComplexity(linearInNodes).
			replaced("5.0.0", "`SENTINEL REPLICAS`"),
	},
}}

const oneMaster = "a node monitors only its own cluster"

func sentinelEntry(syntax string, arity int, since string, run handler, summary string) entry {
	return newEntry("sentinel", "sentinel|"+syntax, arity, command.Admin, since, run, summary)
}

func sentinelRefuses(why string) handler {
	return func(c *conn, args [][]byte) {
		c.w.Error("ERR SENTINEL " + strings.ToUpper(string(args[1])) + " is not supported: " + why)
	}
}

const errNoSuchMaster = "ERR No such master with that name"

// withMaster wraps a subcommand whose argument is the master's name.
func withMaster(run func(c *conn, t *topology.View)) handler {
	return func(c *conn, args [][]byte) {
		t := c.srv.roles.Topology()
		if string(args[2]) != c.srv.masterName() || t.Master == nil {
			c.w.Error(errNoSuchMaster)
			return
		}
		run(c, t)
	}
}

func sentinelAddr(c *conn, args [][]byte) {
	t := c.srv.roles.Topology()
	if string(args[2]) != c.srv.masterName() || t.Master == nil {
		c.w.NullArray()
		return
	}
	c.w.BulkStrings([]string{t.Master.Host, strconv.Itoa(t.Master.Port)})
}

func sentinelMyID(c *conn, _ [][]byte) { c.w.BulkString(topology.NodeID(c.srv.backend.NodeInfo().ID)) }

func sentinelMaster(c *conn, t *topology.View) {
	c.w.StringMap(c.srv.sentinelConfig().DescribeMaster(t))
}

func sentinelMasters(c *conn, _ [][]byte) {
	t := c.srv.roles.Topology()
	if t.Master == nil {
		c.w.Array(0)
		return
	}
	c.w.Array(1)
	sentinelMaster(c, t)
}

func sentinelReplicas(c *conn, t *topology.View) {
	replicas := t.Replicas()
	c.w.Array(len(replicas))
	for _, r := range replicas {
		c.w.StringMap(c.srv.sentinelConfig().DescribeReplica(t, r))
	}
}

func sentinelSentinels(c *conn, t *topology.View) {
	c.w.Array(len(t.Nodes) - 1)
	for i := range t.Nodes[1:] {
		c.w.StringMap(c.srv.sentinelConfig().DescribeSentinel(t, &t.Nodes[i+1]))
	}
}

func sentinelCkQuorum(c *conn, t *topology.View) {
	if _, up := t.Voters(); up >= t.Quorum() {
		c.w.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", up))
	} else {
		c.w.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", up))
	}
}

// sentinelFailover answers once another node leads.
func sentinelFailover(c *conn, _ *topology.View) {
	s := c.srv
	if s.failoverPhase() != noFailover {
		c.w.Error("INPROG Failover already in progress")
		return
	}
	ctx, cancel := context.WithTimeout(c.Ctx, s.cfg.Duration("handover-timeout-ms"))
	defer cancel()
	var err error
	if s.backend.Leading() {
		err = s.backend.TransferLeadershipTo(ctx, "")
	} else {
		err = s.backend.Admin(ctx, opTransfer, []string{""}) // to any node
	}
	c.replyDone("NOGOODSLAVE No suitable replica to promote: ", err)
}

func sentinelReset(c *conn, args [][]byte) {
	if c.srv.roles.Topology().Master != nil && glob.Match(string(args[2]), c.srv.masterName(), false) {
		c.w.Int(1)
		return
	}
	c.w.Int(0)
}

// sentinelIsDown answers another Sentinel. Elections are Raft's, so it never grants a vote.
func sentinelIsDown(c *conn, args [][]byte) {
	port, ok := command.ParseInt(args[3])
	if _, epoch := command.ParseInt(args[4]); !ok || !epoch {
		c.w.Error(command.ErrNotInteger)
		return
	}
	t, down := c.srv.roles.Topology(), int64(0)
	if m := t.Master; m != nil && m.Host == string(args[2]) && int64(m.Port) == port && t.SubjectivelyDown() {
		down = 1
	}
	c.w.Array(3)
	c.w.Int(down)
	c.w.BulkString("*")
	c.w.Int(0)
}

// sentinelInfoCache replies with this node's INFO, and with null for the others, whose INFO it never fetches.
func sentinelInfoCache(c *conn, args [][]byte) {
	t := c.srv.roles.Topology()
	if !slices.Contains(stringsOf(args[2:]), c.srv.masterName()) || t.Master == nil {
		c.w.Array(0)
		return
	}
	c.w.Array(2)
	c.w.BulkString(c.srv.masterName())
	nodes := append([]*topology.Node{t.Master}, t.Replicas()...)
	c.w.Array(len(nodes))
	for _, n := range nodes {
		c.w.Array(2)
		c.w.Int(0)
		if n.Myself {
			c.w.BulkString(c.srv.infoText(false, "default"))
		} else {
			c.w.Null()
		}
	}
}

func sentinelConfig(c *conn, args [][]byte) {
	switch {
	case len(args) == 5 && command.IsWord(args[2], "set"):
		c.w.Error("ERR SENTINEL CONFIG SET is not supported: use the node's own settings")
		return
	case len(args) != 4 || !command.IsWord(args[2], "get"):
		c.w.Error("ERR Only SENTINEL CONFIG GET <option> / SET <option> <value> are supported.")
		return
	}
	host, port := topology.SplitAddr(c.srv.roles.OwnAddr())
	var found sentinel.Instance
	for _, kv := range [][2]string{
		{"resolve-hostnames", "yes"}, {"announce-hostnames", "yes"}, {"announce-ip", host}, {"announce-port", fmt.Sprint(port)},
		{"sentinel-user", ""}, {"sentinel-pass", ""},
	} {
		if glob.Match(string(args[3]), kv[0], true) {
			found.Add(kv[0], kv[1])
		}
	}
	c.w.StringMap(found)
}

// sentinelRole is ROLE on the Sentinel port.
func sentinelRole(c *conn) {
	c.w.Array(2)
	c.w.BulkString("sentinel")
	c.w.Array(1)
	c.w.BulkString(c.srv.masterName())
}
