package config

// Why a Redis setting has no effect here.
const (
	whyAOF        = "the Raft log replaces the append-only file"
	whySnapshots  = "Raft manages snapshots"
	whyRaft       = "Raft manages replication"
	whyNoBus      = "Redoubt does not use the Redis Cluster bus"
	whyRuntime    = "the Go runtime manages memory"
	whyDefrag     = "defragmentation is always on, and paces itself"
	whyGoroutines = "the Go runtime schedules the server's work"
	whyManager    = "this is left to the service manager"
	whyCrash      = "the Go runtime writes the crash reports"
	whySocket     = "sockets of this kind are not supported"
	whyEncodings  = "encodings are fixed, so that they are the same on all nodes"
	whyAlways     = "this behaviour is fixed"
)

// compatSettings are accepted so that clients and files made for Redis find them.
var compatSettings = []*Setting{
	special("save", "", "pairs of seconds and changes, 64 at most", "when Redis saves an RDB file", parseSave).
		accumulating().writtenAs(saveLines).noEffect(whySnapshots),
	text("dbfilename", "dump.rdb", "name of the RDB file").checked("a file name without a path", checkFileName).
		protected().noEffect(whySnapshots),
	boolean("stop-writes-on-bgsave-error", true, "refuse writes after a failed save").noEffect(whySnapshots),
	boolean("rdbcompression", true, "compress dumps").noEffect(whySnapshots),
	boolean("rdbchecksum", true, "checksum of dumps").immutable().noEffect(whyAlways),
	boolean("rdb-del-sync-files", false, "delete RDB files used for replication").noEffect(whySnapshots),
	boolean("rdb-save-incremental-fsync", true, "sync RDB files incrementally").noEffect(whySnapshots),
	integer("rdb-key-save-delay", 0, -1<<31, maxI32, "us", "debugging delay").hidden().noEffect(whySnapshots),
	integer("key-load-delay", 0, -1<<31, maxI32, "us", "debugging delay").hidden().noEffect(whySnapshots),
	integer("loading-process-events-interval-bytes", 2<<20, 1024, maxI32, "bytes", "events while loading").
		hidden().noEffect(whyGoroutines),
	enum("sanitize-dump-payload", "no", "validate RESTORE payloads", "no", "yes", "clients").noEffect("payloads are always validated"),

	boolean("appendonly", false, "append-only file").noEffect(whyAOF),
	text("appendfilename", "appendonly.aof", "name of the append-only file").immutable().noEffect(whyAOF),
	text("appenddirname", "appendonlydir", "directory of the append-only file").immutable().noEffect(whyAOF),
	boolean("no-appendfsync-on-rewrite", false, "skip fsync during a rewrite").noEffect(whyAOF),
	integer("auto-aof-rewrite-percentage", 100, 0, maxI32, "", "growth that triggers a rewrite").noEffect(whyAOF),
	memory("auto-aof-rewrite-min-size", 64<<20, 0, maxI64, "smallest file to rewrite").noEffect(whyAOF),
	boolean("aof-use-rdb-preamble", true, "start the append-only file with an RDB preamble").noEffect(whyAOF),
	boolean("aof-load-truncated", true, "load a truncated append-only file").noEffect(whyAOF),
	boolean("aof-rewrite-incremental-fsync", true, "sync rewrites incrementally").noEffect(whyAOF),
	boolean("aof-timestamp-enabled", false, "add timestamps to the append-only file").noEffect(whyAOF),
	boolean("aof-disable-auto-gc", false, "keep old append-only files").noEffect(whyAOF),

	boolean("replica-read-only", true, "followers refuse writes").alias("slave-read-only").noEffect(whyAlways),
	boolean("replica-announced", true, "Sentinel lists this node").noEffect(whyAlways),
	boolean("replica-lazy-flush", false, "free old data in the background").alias("slave-lazy-flush").noEffect(whyRuntime),
	boolean("replica-ignore-maxmemory", true, "followers do not evict").alias("slave-ignore-maxmemory").noEffect(whyRaft),
	boolean("replica-ignore-disk-write-errors", false, "continue after a disk error").noEffect("a disk error always stops the node"),
	enum("propagation-error-behavior", "ignore", "how to handle errors in the replication stream", "ignore", "panic", "panic-on-replicas").noEffect(whyRaft),
	boolean("repl-disable-tcp-nodelay", false, "delay small packets").noEffect(whyRaft),
	enum("repl-diskless-load", "disabled", "load from the socket", "disabled", "on-empty-db", "swapdb").noEffect(whyRaft),
	boolean("repl-diskless-sync", true, "send RDB data without writing a file").noEffect(whyRaft),
	integer("repl-diskless-sync-delay", 5, 0, maxI32, "s", "wait for further replicas").noEffect(whyRaft),
	integer("repl-diskless-sync-max-replicas", 0, 0, maxI32, "", "replicas to wait for").noEffect(whyRaft),

	boolean("cluster-allow-pubsubshard-when-down", true, "serve shard channels while the cluster is down").noEffect(whyNoBus),
	boolean("cluster-allow-reads-when-down", false, "serve reads while the cluster is down").noEffect(whyNoBus),
	boolean("cluster-allow-replica-migration", true, "replicas move between shards").noEffect(whyNoBus),
	integer("cluster-announce-bus-port", 0, 0, portMax, "", "announced bus port").noEffect("use raft-advertise instead"),
	text("cluster-config-file", "nodes.conf", "file for the cluster state").immutable().noEffect("membership is in the Raft log"),
	memory("cluster-link-sendbuf-limit", 0, 0, maxI64, "send buffer limit of a cluster bus link").noEffect(whyNoBus),
	integer("cluster-migration-barrier", 1, 0, maxI32, "", "replicas that a master keeps").noEffect(whyNoBus),
	integer("cluster-node-timeout", 15000, 0, maxI64, "ms", "time after which a silent node counts as failed").noEffect("use raft-profile instead"),
	integer("cluster-port", 0, 0, portMax, "", "cluster bus port").immutable().noEffect("use raft-addr instead"),
	boolean("cluster-replica-no-failover", false, "never lead").alias("cluster-slave-no-failover").noEffect("non-voters never lead"),
	integer("cluster-replica-validity-factor", 10, 0, maxI32, "", "maximum data age of a replica at failover").
		alias("cluster-slave-validity-factor").noEffect(whyRaft),
	boolean("cluster-require-full-coverage", true, "stop when slots are missing").noEffect(whyNoBus),

	boolean("activedefrag", false, "defragment memory").noEffect(whyDefrag),
	integer("active-defrag-cycle-max", 25, 1, 99, "", "maximum defragmentation effort").noEffect(whyDefrag),
	integer("active-defrag-cycle-min", 1, 1, 99, "", "minimum defragmentation effort").noEffect(whyDefrag),
	memory("active-defrag-ignore-bytes", 100<<20, 1, maxI64, "fragmented bytes to ignore").noEffect(whyDefrag),
	integer("active-defrag-max-scan-fields", 1000, 1, maxI64, "", "maximum fields scanned in one step").noEffect(whyDefrag),
	integer("active-defrag-threshold-lower", 10, 0, 1000, "", "fragmentation at which defragmentation starts").noEffect(whyDefrag),
	integer("active-defrag-threshold-upper", 100, 0, 1000, "", "fragmentation at which the effort is highest").noEffect(whyDefrag),
	boolean("activerehashing", true, "rehash in idle time").noEffect(whyRuntime),
	boolean("jemalloc-bg-thread", true, "purge memory in the background").noEffect(whyRuntime),
	boolean("lazyfree-lazy-eviction", false, "free evicted keys in the background").noEffect(whyRuntime),
	boolean("lazyfree-lazy-expire", false, "free expired keys in the background").noEffect(whyRuntime),
	boolean("lazyfree-lazy-server-del", false, "free overwritten keys in the background").noEffect(whyRuntime),
	boolean("lazyfree-lazy-user-del", false, "free deleted keys in the background").noEffect(whyRuntime),
	boolean("lazyfree-lazy-user-flush", false, "free flushed keys in the background").noEffect(whyRuntime),
	integer("maxmemory-eviction-tenacity", 10, 0, 100, "", "effort of eviction").noEffect("eviction goes through the log"),
	integer("active-expire-effort", 1, 1, 10, "", "effort of expiry").noEffect("expiry goes through the log"),
	integer("list-compress-depth", 0, 0, maxI32, "", "list nodes left uncompressed at the ends").noEffect("lists are not compressed"),
	boolean("disable-thp", true, "no transparent huge pages").immutable().noEffect(whyRuntime),
	enum("oom-score-adj", "no", "adjust the OOM killer score", "no", "yes", "relative", "absolute").noEffect(whyManager),
	special("oom-score-adj-values", "0 200 800", "three integers from -2000 to 2000", "scores by role", parseOOMValues).
		noEffect(whyManager),

	integer("hz", 10, 0, maxI32, "", "timer ticks per second").clamped(clampHz).noEffect(whyGoroutines),
	boolean("dynamic-hz", true, "more ticks with more clients").noEffect(whyGoroutines),
	boolean("io-threads-do-reads", false, "read in threads").immutable().noEffect(whyGoroutines),
	text("server_cpulist", "", "CPU affinity of the server").immutable().alias("server-cpulist").noEffect(whyManager),
	text("bio_cpulist", "", "CPU affinity of background threads").immutable().alias("bio-cpulist").noEffect(whyManager),
	text("aof_rewrite_cpulist", "", "CPU affinity of rewrites").immutable().alias("aof-rewrite-cpulist").noEffect(whyManager),
	text("bgsave_cpulist", "", "CPU affinity of saves").immutable().alias("bgsave-cpulist").noEffect(whyManager),
	enum("supervised", "no", "how to notify the supervisor", "upstart", "systemd", "auto", "no").immutable().noEffect(whyManager),
	text("pidfile", "", "file for the process id").immutable().noEffect(whyManager),
	boolean("always-show-logo", false, "show the logo at startup").immutable().noEffect("there is no logo"),
	boolean("set-proc-title", true, "change the process title").immutable().noEffect(whyManager),
	text("proc-title-template", "{title} {listen-addr} {server-mode}", "process title").noEffect(whyManager),
	boolean("syslog-enabled", false, "log to syslog").immutable().noEffect(whyManager),
	text("syslog-ident", "redis", "name in syslog").immutable().noEffect(whyManager),
	enum("syslog-facility", "local0", "facility of syslog", "user", "local0", "local1", "local2", "local3", "local4", "local5",
		"local6", "local7").immutable().noEffect(whyManager),
	boolean("crash-log-enabled", true, "log a crash report").noEffect(whyCrash),
	boolean("crash-memcheck-enabled", true, "test memory after a crash").noEffect(whyCrash),
	boolean("use-exit-on-panic", false, "exit instead of aborting on a panic").hidden().noEffect(whyCrash),
	integer("watchdog-period", 0, 0, maxI32, "ms", "software watchdog").hidden().noEffect(whyCrash),
	text("ignore-warnings", "", "warnings to ignore").noEffect("there are no such warnings"),
	shutdownSetting("shutdown-on-sigint"),
	shutdownSetting("shutdown-on-sigterm"),
	enum("enable-module-command", "no", "who may load modules", "no", "yes", "local").immutable().noEffect("there are no modules"),

	text("unixsocket", "", "Unix socket for clients").immutable().noEffect(whySocket),
	{Name: "unixsocketperm", Kind: Octal, Default: "0", Max: 0o777, Doc: "permissions of the Unix socket",
		Change: Never, NoEffect: whySocket},
}

func shutdownSetting(name string) *Setting {
	return &Setting{
		Name: name, Kind: EnumSet, Default: "default", Enum: []string{"default", "save", "nosave", "now", "force"},
		Doc: "how the signal stops the server", NoEffect: "a signal always causes a graceful shutdown",
		check: checkShutdown,
	}
}
