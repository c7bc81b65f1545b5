package resp

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/topology"
)

// In cluster mode the nodes present themselves as a Redis Cluster, in which the leader of each shard is a master.
var clusterCommands = []entry{
	newEntry("cluster", "asking", 1, command.Fast, "3.0.0", inCluster(answerOK),
		"Signals that the client follows an ASK redirection.").withCategories("connection"),
	newEntry("cluster", "readonly", 1, command.Fast|anyTime, "3.0.0", readOnly(true),
		"Enables reads from a follower.").withCategories("connection"),
	newEntry("cluster", "readwrite", 1, command.Fast|anyTime, "3.0.0", readOnly(false),
		"Makes a follower redirect reads to the leader.").withCategories("connection"),
	{
		Spec: containerSpec("cluster", "cluster", "3.0.0", "Describes the cluster to clients of the cluster protocol."),
		subs: []entry{
			clusterEntry("cancelslotmigrations", 2, migrationFlags, "9.0.0", withTopology(clusterCancelExports),
				"Cancels the migrations from this shard.").
				withComplexity(linearInNodes),
			clusterEntry("count-failure-reports node-id",
				3, command.Admin, "3.0.0", withTopology(clusterFailureReports),
				"Counts the nodes that report a member as failed.").
				withTips(tipsNondeterministic...),
			clusterEntry("countkeysinslot slot", 3, 0, "3.0.0", whenLoaded(clusterCountKeys),
				"Counts the keys of a slot.").withComplexity("O(N) for N keys in the database"),
			clusterEntry("failover options[FORCE | TAKEOVER]",
				-2, command.Admin|command.NoAsyncLoading, "3.0.0", clusterFailover, "Makes this node the leader."),
			clusterEntry("getkeysinslot slot count", 4, 0, "3.0.0", whenLoaded(clusterGetKeys),
				"Returns keys of a slot.").withTips(tipsNondeterministic...).
				withComplexity("O(N) for N keys in the database"),
			clusterEntry("getslotmigrations", 2, migrationFlags, "9.0.0", withTopology(clusterGetMigrations),
				"Lists the migrations from and to this shard.").
				withComplexity(linearInNodes),
			clusterEntry("help", 2, command.Loading, "5.0.0", help("cluster"), "Lists the subcommands."),
			clusterEntry("info", 2, 0, "3.0.0", withTopology(clusterInfo),
				"Returns the state of the cluster.").withTips(tipsNondeterministic...),
			clusterEntry("keyslot key:string", 3, 0, "3.0.0", clusterKeySlot, "Returns the slot of a key.").
				withComplexity("O(N) where N is the number of bytes in the key"),
			clusterEntry("links", 2, 0, "7.0.0", clusterLinks, "Lists the connections to the other nodes.").withTips(tipsNondeterministic...).withComplexity(linearInNodes),
			clusterEntry("migrateslots migration-group(SLOTSRANGE range(start-slot end-slot)... NODE node-id)...",
				-4, migrationFlags, "9.0.0", withTopology(clusterMigrateSlots),
				"Moves slots to other shards.").
				withComplexity(linearInNodes),
			clusterEntry("migration subcommand(IMPORT range(start-slot end-slot)... | "+
				"CANCEL cancel(ID task-id | ALL) | STATUS status(ID task-id | ALL))",
				-4, migrationFlags, "8.4.0", withTopology(clusterMigration),
				"Moves slots to this shard, or lists or cancels migrations.").
				withComplexity(linearInNodes),
			clusterEntry("myid", 2, 0, "3.0.0", withTopology(clusterMyID),
				"Returns this node's id."),
			clusterEntry("myshardid", 2, 0, "7.2.0", withTopology(clusterMyShardID),
				"Returns the id of this node's shard.").
				withTips(tipsNondeterministic...),
			clusterEntry("nodes", 2, 0, "3.0.0", withClientPorts(clusterNodes),
				"Lists the nodes, a line each.").withTips(tipsNondeterministic...).withComplexity(linearInNodes),
			clusterEntry("replicas node-id", 3, command.Admin, "5.0.0", withClientPorts(clusterReplicas),
				"Lists the followers.").withTips(tipsNondeterministic...),
			clusterEntry("shards", 2, 0, "7.0.0", withTopology(clusterShards),
				"Describes the shards and their nodes.").withTips(tipsNondeterministic...).withComplexity(linearInNodes),
			clusterEntry("slaves node-id", 3, command.Admin, "3.0.0", withClientPorts(clusterReplicas),
				"Lists the followers.").withTips(tipsNondeterministic...).
				replaced("5.0.0", "`CLUSTER REPLICAS`"),
			clusterEntry("slot-stats filter(SLOTSRANGE range(start-slot end-slot) | "+
				"ORDERBY orderby(metric [LIMIT limit] order[ASC | DESC]))",
				-4, command.Loading, "8.2.0", whenLoaded(clusterSlotStats),
				"Returns the usage of slots.").
				withTips("nondeterministic_output", "request_policy:all_shards").withComplexity("O(N) for N keys in the database"),
			clusterEntry("slots", 2, 0, "3.0.0", withClientPorts(clusterSlots),
				"Maps slots to nodes.").withTips(tipsNondeterministic...).withComplexity(linearInNodes).
				replaced("7.0.0", "`CLUSTER SHARDS`"),
			unsupportedEntry("addslots slot...", -3, "3.0.0", slotsMigrate),
			unsupportedEntry("addslotsrange (start-slot end-slot)...", -4, "7.0.0", slotsMigrate),
			unsupportedEntry("bumpepoch", 2, "3.0.0", epochsAreLogged).withTips(tipsNondeterministic...),
			unsupportedEntry("delslots slot...", -3, "3.0.0", slotsMigrate),
			unsupportedEntry("delslotsrange (start-slot end-slot)...", -4, "7.0.0", slotsMigrate),
			unsupportedEntry("flushslots", 2, "3.0.0", slotsMigrate),
			unsupportedEntry("forget node-id", 3, "3.0.0", membersAreRafts),
			unsupportedEntry("meet ip port [cluster_bus_port]@4.0.0", -4, "3.0.0", membersAreRafts),
			unsupportedEntry("replicate node-id", 3, "3.0.0", membersAreRafts),
			unsupportedEntry("reset [HARD | SOFT]", -2, "3.0.0", membersAreRafts).unscripted(),
			unsupportedEntry("saveconfig", 2, "3.0.0", "the cluster's state is stored in the Raft log"),
			unsupportedEntry("set-config-epoch config-epoch", 3, "3.0.0", epochsAreLogged),
			unsupportedEntry("setslot slot subcommand(IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE)",
				-4, "3.0.0", slotsMigrate),
		},
	},
}

const (
	linearInNodes   = "O(N) where N is the number of nodes"
	slotsMigrate    = "move slots with 'redoubt cluster rebalance', CLUSTER MIGRATESLOTS or CLUSTER MIGRATION IMPORT"
	membersAreRafts = "add and remove members with 'redoubt cluster' (REDOUBT ADMIN)"
	epochsAreLogged = "epochs follow from the Raft log"
)

// migrationFlags are the flags of the migration commands. They wait for other shards, which a script must not.
const migrationFlags = command.Admin | command.NoAsyncLoading | command.NoScript

func clusterEntry(syntax string, arity int, f command.Flags, since string, run handler, summary string) entry {
	return newEntry("cluster", "cluster|"+syntax, arity, f|command.Stale, since, inCluster(run), summary)
}

// unsupportedEntry returns an entry that refuses a subcommand which would change slots, epochs or members.
func unsupportedEntry(syntax string, arity int, since, why string) entry {
	sub, _, _ := strings.Cut(syntax, " ")
	f := command.Admin | command.NoAsyncLoading
	return clusterEntry(syntax, arity, f, since, func(c *conn, _ [][]byte) {
		c.w.Error("ERR CLUSTER " + strings.ToUpper(sub) + " is not supported: " + why)
	}, "Not supported: "+why+".")
}

// unscripted sets the flags in which CLUSTER RESET differs from the other unsupported subcommands.
func (e entry) unscripted() entry {
	e.Flags = e.Flags&^command.NoAsyncLoading | command.NoScript
	return e
}

const errNoCluster = "ERR This instance has cluster support disabled"

func inCluster(run handler) handler {
	return func(c *conn, args [][]byte) {
		if !c.srv.roles.ServesClusterClients() {
			c.w.Error(errNoCluster)
			return
		}
		run(c, args)
	}
}

// readOnly is READONLY and READWRITE. As in Valkey 8 they are also for clients that understand REDIRECT.
func readOnly(on bool) handler {
	return func(c *conn, _ [][]byte) {
		if !c.srv.roles.ServesClusterClients() && !c.Redirects {
			c.w.Error(errNoCluster)
			return
		}
		c.ReadOnly = on
		c.w.Simple("OK")
	}
}

// whenLoaded refuses a command while the node does not know its slots. Clients then ask another node.
func whenLoaded(run handler) handler {
	return func(c *conn, args [][]byte) {
		if c.srv.roles.SlotsUnknown() {
			c.w.Error(role.ErrLoading)
			return
		}
		run(c, args)
	}
}

// withTopology adapts a handler that needs to know all shards.
func withTopology(run func(c *conn, args [][]byte, t topology.Cluster)) handler {
	return whenLoaded(func(c *conn, args [][]byte) {
		s := c.srv
		var routes *slots.RoutingTable
		if s.backend.Sharded() {
			routes = s.backend.RoutingTable()
		}
		run(c, args, topology.NewCluster(slots.ShardID(s.backend.NodeInfo().ClusterID), s.roles.Topology(), routes))
	})
}

func clusterMyID(c *conn, _ [][]byte, t topology.Cluster) { c.w.BulkString(t[0].Nodes[0].ID) }

func clusterMyShardID(c *conn, _ [][]byte, t topology.Cluster) { c.w.BulkString(t[0].ID) }

func clusterKeySlot(c *conn, args [][]byte) { c.w.Int(int64(slots.Of(args[2]))) }

func clusterInfo(c *conn, _ [][]byte, t topology.Cluster) { c.w.Verbatim("txt", info.ClusterState(t)) }

func clusterNodes(c *conn, _ [][]byte, t topology.Cluster) {
	c.noteSlotsRequest()
	now := c.srv.now()
	var b strings.Builder
	for _, s := range t {
		for _, n := range s.Serving() {
			b.WriteString(s.NodeLine(n, now) + "\n")
		}
	}
	c.w.Verbatim("txt", b.String())
}

// member returns the node with that id and its shard. If it returns nils, it has replied with an error.
func (c *conn) member(t topology.Cluster, id []byte) (*topology.Shard, *topology.Node) {
	s, n := t.Find(strings.ToLower(string(id)))
	if n == nil {
		c.w.Error("ERR Unknown node " + clipText(id))
	}
	return s, n
}

func clusterReplicas(c *conn, args [][]byte, t topology.Cluster) {
	s, n := c.member(t, args[2])
	switch {
	case n == nil:
		return
	case !n.Master:
		c.w.Error("ERR The specified node is not a master")
		return
	}
	replicas, now := s.Replicas(), c.srv.now()
	c.w.Array(len(replicas))
	for _, r := range replicas {
		c.w.BulkString(s.NodeLine(r, now))
	}
}

// clusterFailureReports always replies 0, because nodes probe each other directly and do not gossip failures.
func clusterFailureReports(c *conn, args [][]byte, t topology.Cluster) {
	if _, n := c.member(t, args[2]); n != nil {
		c.w.Int(0)
	}
}

func clusterSlots(c *conn, _ [][]byte, t topology.Cluster) {
	c.noteSlotsRequest()
	t.WriteSlots(c.w)
}

func clusterShards(c *conn, _ [][]byte, t topology.Cluster) {
	c.noteSlotsRequest()
	t.WriteShards(c.w)
}

// clusterLinks lists nothing, because there is no cluster bus.
func clusterLinks(c *conn, _ [][]byte) { c.w.Array(0) }

// clusterFailover makes this node the leader. FORCE and TAKEOVER are accepted, but still need a majority.
func clusterFailover(c *conn, args [][]byte) {
	switch {
	case len(args) > 3 || len(args) == 3 && !command.IsWord(args[2], "force") && !command.IsWord(args[2], "takeover"):
		c.w.Error(command.ErrSyntax)
	case c.srv.backend.Leading():
		c.w.Error("ERR You should send CLUSTER FAILOVER to a replica")
	default:
		c.replyDone("ERR leadership could not be moved to this node: ", c.srv.acquireLeadership(c.Ctx))
	}
}

// noteSlotsRequest records that a client has asked for the slots. A script's own client has no address.
func (c *conn) noteSlotsRequest() {
	if c.nc != nil {
		c.srv.router.SlotUse.AsksForSlots(c.Addr)
	}
}
