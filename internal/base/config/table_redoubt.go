package config

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

// The bounds of settings that size buffers and entries.
const (
	// raftEntryBytesMax is the largest entry that the log stores accept (cluster/storage.EntryBytesMax).
	raftEntryBytesMax    = 32 << 20
	raftEntryBytesMin    = 64 << 10
	batchBytesMin        = 1 << 10
	batchInflightMax     = 64 // entries
	proposalBytesMin     = 1 << 20
	proposalBytesMax     = 64 << 30
	diskReserveBytesMax  = 1 << 50
	writeTimeoutMsMax    = 10 * 60 * 1000
	handoverTimeoutMsMax = 10 * 60 * 1000
)

// redoubtSettings have no counterpart in Redis.
var redoubtSettings = []*Setting{
	text("node-id", "", "permanent id of this node, unique in the cluster; if empty, it is read from the data directory, or else is the address that auto has found, or is generated").
		checked("text of at most 128 bytes", maxLen(128)).needsRestart(),
	text("raft-addr", "127.0.0.1:7379", "listen address for other nodes, as host:port; the host may be auto, as in bind; unless it is set, a join between two machines opens this port at an address of bind").checked("host:port", checkAddr).needsRestart(),
	text("raft-advertise", "", "host:port at which the other nodes reach this one; empty for raft-addr").
		checked("host:port", checkAddr).needsRestart(),
	text("resp-advertise", "", "host:port at which clients reach this node; empty for bind and port").
		checked("host:port", checkAddr).needsRestart(),
	boolean("bootstrap", false, "create a single-node cluster, unless a join address is already in a cluster; ignored if the node has state").forOneStart().optionalValue().needsRestart(),
	special("join", "", "addresses host:port", "client addresses of members of the cluster to join; "+
		"a member also asks them for a leader, and a sole voter asks them before it leads, in case it is a clone or an old copy; "+
		"a node that has never had a write or a second member gives up its own cluster for theirs",
		parseJoin).accumulating().needsRestart(),
	integer("bootstrap-expect", 0, 0, 64, "nodes", "create a cluster once this many new nodes, which must be all the join addresses, have found each other; 0 disables it").needsRestart(),
	boolean("initial-keep-settings", false, "was a choice of release 1.2.0").needsRestart().hidden().noEffect("every cluster keeps its settings"),
	boolean("bootstrap-force", false, "let bootstrap or bootstrap-expect create a cluster although another one still counts on this node; for one start only").forOneStart().optionalValue().needsRestart(),
	boolean("await-restore", false, "answer LOADING until the cluster is restored; ignored once it has been, or has held a key").forOneStart().optionalValue().needsRestart(),
	integer("cluster-size", 0, 0, 64, "nodes", "the leader removes the members beyond this number, by the order of "+
		"their ids, when they stop; a removed node that keeps running joins again; 0 disables both").clusterWide(),
	boolean("witness", false, "vote and store all data, but serve no clients and give up leadership immediately").optionalValue().needsRestart(),
	integer("stabilization-ms", defaults.PromoteAfter.Milliseconds(), 1, maxI32, "ms", "how long a new node must stay caught up before it becomes a voter").needsRestart().clusterWide(),
	integer("dead-node-timeout", 0, 0, maxI32, "s", "remove a node that has been unreachable for this long, provided min-quorum voters remain; 0 for never").needsRestart().clusterWide(),
	integer("min-quorum", defaults.VotersMin, 1, 64, "voters", "minimum number of voters that dead-node-timeout leaves").needsRestart().clusterWide(),
	boolean("rejoin", false, "if this node's data is damaged, has forked from the cluster's, predates a cluster recovery or is in another log-store, move it aside and copy the cluster's; ignored otherwise").forOneStart().optionalValue().needsRestart(),
	boolean("old-copy", false, "the data directory was put back from an older copy: do not vote before catching up").forOneStart().optionalValue().needsRestart(),
	boolean("lose-acknowledged-writes", false, "apply appendfsync everysec or no to the Raft log, and allow a dir in memory; this is faster, but a power failure loses acknowledged writes").compared().
		optionalValue().hooked(),
	enum("log-store", "wal", "storage engine of the Raft log; a node with data changes it only with rejoin", "wal", "boltdb").needsRestart(),
	enum("raft-profile", "lan", "timeouts for detecting a failed leader", "lan", "wan").needsRestart().clusterWide(),
	enum("read-consistency", "linearizable", "consistency of reads on the leader", "linearizable", "lease", "stale").compared(),
	enum("follower-read-consistency", "linearizable", "consistency of reads on a follower; unless it is set, replica-serve-stale-data yes makes it local", "local", "linearizable"),
	boolean("repl-lose-field-ttls", false, "serve Redis replicas although they lose the TTLs of hash fields; if not, they are refused while any exist"),
	boolean("repl-lose-stream-state", false, "serve Redis replicas although streams lose their state of IDMP, XCFGSET or XNACK; if not, they are refused while any has some"),
	integer("snapshot-threshold", defaults.SnapshotThreshold, 1, maxI32, "entries", "number of new log entries that triggers a snapshot").needsRestart(),
	integer("snapshot-interval", int64(defaults.SnapshotInterval.Seconds()), 1, maxI32, "s", "how often snapshot-threshold is checked").needsRestart(),
	integer("trailing-logs", defaults.TrailingLogs, 0, maxI32, "entries", "log entries kept after a snapshot for lagging followers").needsRestart(),
	memory("raft-max-entry-bytes", defaults.EntryBytesMax, raftEntryBytesMin, raftEntryBytesMax, "maximum size of a log entry; a larger write takes several").
		needsRestart().clusterWide(),
	memory("batch-entry-bytes", defaults.BatchBytesGoal, batchBytesMin, raftEntryBytesMax, "target size for batching writes into one log entry; large values may share up to 1 MiB").needsRestart(),
	integer("batch-inflight", defaults.BatchInflight, 1, batchInflightMax, "entries", "maximum number of log entries in flight").needsRestart(),
	memory("proposal-queue-bytes", defaults.QueueBytesMax, proposalBytesMin, proposalBytesMax, "maximum total size of writes waiting for a log entry").compared().needsRestart(),
	memory("disk-reserve-bytes", defaults.DiskReserve, 0, diskReserveBytesMax,
		"free disk space below which the node refuses writes and transfers leadership; 0 disables it").needsRestart(),
	integer("write-timeout-ms", defaults.WriteTimeout.Milliseconds(), 1, writeTimeoutMsMax, "ms", "maximum wait for a write before replying, with UNKNOWN if necessary; unless it is set, the standalone port waits 2700 ms").compared(),
	boolean("node-tls", false, "yes requires TLS between nodes, with certificates from the CA, and no forbids it; "+
		"if it is left out, nodes that have tls-cert-file use TLS with each other").optionalValue().needsRestart().clusterWide(),
	boolean("node-allow-insecure", false, "allow peer connections from other machines without masterauth or TLS").optionalValue().needsRestart(),
	integer("handover-timeout-ms", 5000, 1, handoverTimeoutMsMax, "ms", "timeout of a leadership transfer"),
	boolean("active-expire-enabled", true, "have the leader remove expired keys in the background").compared(),
	boolean("auto-finalize-upgrade", true, "turn on new behaviour once all nodes are upgraded, which rules out a rollback").compared(),
	text("redis-version", "", "the Redis version that the cluster reports, or default for "+redisversion.Current.String()+
		"; the leader logs it for all nodes, and if it is empty the last choice stays").compared().
		checked("a version such as 7.2.4, or default", checkRedisVersion),
	integer(scriptlimit.Setting, scriptlimit.DefaultSteps, scriptlimit.DefaultSteps, scriptlimit.CeilingSteps, "steps",
		"work after which a script is stopped, tripled once it has written; the leader logs it for all nodes").compared(),
	integer("compare-interval", 3600, 0, maxI32, "s", "interval between checks that all nodes hold the same data; 0 disables them").compared(),
}

func checkRedisVersion(v *value) error {
	if _, err := redisversion.Parse(v.text); err != nil && v.text != "" {
		return badValue(err.Error())
	}
	return nil
}
