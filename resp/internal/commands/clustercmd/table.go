package clustercmd

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Commands is the family's table.
var Commands = []commands.Entry[Env]{
	commands.New("cluster", "asking", 1, command.Fast, "3.0.0", inCluster(commands.OK[Env]),
		"Signals that the client follows an ASK redirection.").WithCategories("connection").As(effect.ConnectionQuery),
	commands.New("cluster", "readonly", 1, command.Fast|commands.AnyTime, "3.0.0", readOnly(true),
		"Enables reads from a follower.").WithCategories("connection").As(effect.Setting),
	commands.New("cluster", "readwrite", 1, command.Fast|commands.AnyTime, "3.0.0", readOnly(false),
		"Makes a follower redirect reads to the leader.").WithCategories("connection").As(effect.Setting),
	{
		Spec: commands.Container("cluster", "cluster", "3.0.0",
			"Describes the cluster to clients of the cluster protocol."),
		Subs: []commands.Entry[Env]{
			sub("cancelslotmigrations", 2, migrationFlags, "9.0.0", withTopology(Env.cancelExports),
				"Cancels the migrations from this shard.").WithComplexity(commands.LinearInNodes).As(effect.Operation),
			sub("count-failure-reports node-id", 3, command.Admin, "3.0.0", withTopology(Env.failureReports),
				"Counts the nodes that report a member as failed.").WithTips(commands.Nondeterministic).
				As(effect.Operation),
			sub("countkeysinslot slot", 3, 0, "3.0.0", whenLoaded(Env.countKeysInSlot), "Counts the keys of a slot.").
				WithComplexity("O(N) for N keys in the database").As(effect.Query),
			sub("failover options[FORCE | TAKEOVER]", -2, command.Admin|command.NoAsyncLoading, "3.0.0", Env.failover,
				"Makes this node the leader.").As(effect.Operation),
			sub("getkeysinslot slot count", 4, 0, "3.0.0", whenLoaded(Env.getKeysInSlot), "Returns keys of a slot.").
				WithTips(commands.Nondeterministic).WithComplexity("O(N) for N keys in the database").As(effect.Query),
			sub("getslotmigrations", 2, migrationFlags, "9.0.0", withTopology(Env.getMigrations),
				"Lists the migrations from and to this shard.").WithComplexity(commands.LinearInNodes).
				As(effect.Operation),
			sub("help", 2, command.Loading, "5.0.0", Env.help, "Lists the subcommands.").As(effect.Query),
			sub("info", 2, 0, "3.0.0", withTopology(Env.info), "Returns the state of the cluster.").
				WithTips(commands.Nondeterministic).As(effect.Query),
			sub("keyslot key:string", 3, 0, "3.0.0", Env.keySlot, "Returns the slot of a key.").
				WithComplexity("O(N) where N is the number of bytes in the key").As(effect.Query),
			// There is no cluster bus.
			sub("links", 2, 0, "7.0.0", commands.Empty[Env], "Lists the connections to the other nodes.").
				WithTips(commands.Nondeterministic).WithComplexity(commands.LinearInNodes).As(effect.Query),
			sub("migrateslots migration-group(SLOTSRANGE range(start-slot end-slot)... NODE node-id)...", -4,
				migrationFlags, "9.0.0", withTopology(Env.migrateSlots), "Moves slots to other shards.").
				WithComplexity(commands.LinearInNodes).As(effect.Operation),
			sub("migration subcommand(IMPORT range(start-slot end-slot)... | "+
				"CANCEL cancel(ID task-id | ALL) | STATUS status(ID task-id | ALL))", -4, migrationFlags, "8.4.0",
				withTopology(Env.migration), "Moves slots to this shard, or lists or cancels migrations.").
				WithComplexity(commands.LinearInNodes).As(effect.Operation),
			sub("myid", 2, 0, "3.0.0", withTopology(Env.myID), "Returns this node's id.").As(effect.Query),
			sub("myshardid", 2, 0, "7.2.0", withTopology(Env.myShardID), "Returns the id of this node's shard.").
				WithTips(commands.Nondeterministic).As(effect.Query),
			sub("nodes", 2, 0, "3.0.0", withClientPorts(Env.nodes), "Lists the nodes, a line each.").
				WithTips(commands.Nondeterministic).WithComplexity(commands.LinearInNodes).As(effect.Query),
			sub("replicas node-id", 3, command.Admin, "5.0.0", withClientPorts(Env.replicas), "Lists the followers.").
				WithTips(commands.Nondeterministic).As(effect.Operation),
			sub("shards", 2, 0, "7.0.0", withTopology(Env.shards), "Describes the shards and their nodes.").
				WithTips(commands.Nondeterministic).WithComplexity(commands.LinearInNodes).As(effect.Query),
			sub("slaves node-id", 3, command.Admin, "3.0.0", withClientPorts(Env.replicas), "Lists the followers.").
				WithTips(commands.Nondeterministic).Replaced("5.0.0", "`CLUSTER REPLICAS`").As(effect.Operation),
			sub("slot-stats filter(SLOTSRANGE range(start-slot end-slot) | "+
				"ORDERBY orderby(metric [LIMIT limit] order[ASC | DESC]))", -4, command.Loading, "8.2.0",
				whenLoaded(Env.slotStats), "Returns the usage of slots.").
				WithTips(commands.Nondeterministic, "request_policy:all_shards").
				WithComplexity("O(N) for N keys in the database").As(effect.Query),
			sub("slots", 2, 0, "3.0.0", withClientPorts(Env.slotMap), "Maps slots to nodes.").
				WithTips(commands.Nondeterministic).WithComplexity(commands.LinearInNodes).
				Replaced("7.0.0", "`CLUSTER SHARDS`").As(effect.Query),
			unsupported("addslots slot...", -3, "3.0.0", slotsMigrate).As(effect.Operation),
			unsupported("addslotsrange (start-slot end-slot)...", -4, "7.0.0", slotsMigrate).As(effect.Operation),
			unsupported("bumpepoch", 2, "3.0.0", epochsAreLogged).WithTips(commands.Nondeterministic).
				As(effect.Operation),
			unsupported("delslots slot...", -3, "3.0.0", slotsMigrate).As(effect.Operation),
			unsupported("delslotsrange (start-slot end-slot)...", -4, "7.0.0", slotsMigrate).As(effect.Operation),
			unsupported("flushslots", 2, "3.0.0", slotsMigrate).As(effect.Operation),
			unsupported("forget node-id", 3, "3.0.0", membersAreRafts).As(effect.Operation),
			unsupported("meet ip port [cluster_bus_port]@4.0.0", -4, "3.0.0", membersAreRafts).As(effect.Operation),
			unsupported("replicate node-id", 3, "3.0.0", membersAreRafts).As(effect.Operation),
			unsupported("reset [HARD | SOFT]", -2, "3.0.0", membersAreRafts).
				WithFlags(command.Admin | command.NoScript | command.Stale).As(effect.Operation),
			unsupported("saveconfig", 2, "3.0.0", "the cluster's state is stored in the Raft log").As(effect.Operation),
			unsupported("set-config-epoch config-epoch", 3, "3.0.0", epochsAreLogged).As(effect.Operation),
			unsupported("setslot slot subcommand(IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE)", -4,
				"3.0.0", slotsMigrate).As(effect.Operation),
		},
	},
}

const (
	slotsMigrate    = "move slots with 'redoubt cluster rebalance', CLUSTER MIGRATESLOTS or CLUSTER MIGRATION IMPORT"
	membersAreRafts = "add and remove members with 'redoubt cluster' (REDOUBT ADMIN)"
	epochsAreLogged = "epochs follow from the Raft log"
)

// migrationFlags are the flags of the migration commands. They wait for other shards, which a script must not.
const migrationFlags = command.Admin | command.NoAsyncLoading | command.NoScript

func sub(syntax string, arity int, f command.Flags, since string, run commands.Handler[Env],
	summary string) commands.Entry[Env] {
	return commands.New("cluster", "cluster|"+syntax, arity, f|command.Stale, since, inCluster(run), summary)
}

// unsupported returns an entry that refuses a subcommand which would change slots, epochs or members.
func unsupported(syntax string, arity int, since, why string) commands.Entry[Env] {
	name, _, _ := strings.Cut(syntax, " ")
	f := command.Admin | command.NoAsyncLoading
	return sub(syntax, arity, f, since, func(_ Env, w *wire.Writer, _ [][]byte) {
		w.Error("ERR CLUSTER " + strings.ToUpper(name) + " is not supported: " + why)
	}, "Not supported: "+why+".")
}
