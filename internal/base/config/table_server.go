package config

import "github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"

// serverSettings cover the process, logging, monitoring and replication.
var serverSettings = []*Setting{
	text("dir", "./data", "data directory").alias("data-dir").needsRestart().protected(),
	text("config-dir", "", "directory with one file for each setting, named after it, that overrides other sources; "+
		"changes apply within a second, also to masterauth; a secret includes any final newline").needsRestart(),
	enum("loglevel", "notice", "minimum level of logged messages", "debug", "verbose", "notice", "warning").
		synonym("nothing", "warning").hooked(),
	enum("log-format", "text", "format of log lines", "text", "json").
		synonym("legacy", "text").synonym("logfmt", "text").needsRestart(),
	text("logfile", "", "log file; empty for standard error, stdout for standard output").immutable(),
	boolean("hide-user-data-from-log", false, "keep the names of keys and the arguments of commands out of the log"),
	boolean("daemonize", false, "run in the background").
		checked("no (a service manager runs the server in the background)", checkStaysNo).
		immutable().noEffect("the server stays in the foreground"),
	integer("io-threads", 0, 0, 128, "threads", "maximum number of cores to use; 0 for all; lower it if nodes share a machine").immutable(),
	integer("databases", 16, 1, 1<<14, "databases", "number of databases").immutable().clusterWide(),
	integer("slowlog-log-slower-than", 10000, -1, maxI64, "us", "log commands slower than this; 0 for all, -1 for none").
		alias("commandlog-execution-slower-than"),
	integer("slowlog-max-len", 128, 0, maxI64, "entries", "maximum length of SLOWLOG").alias("commandlog-slow-execution-max-len"),
	integer("commandlog-request-larger-than", 1<<20, -1, maxI64, "bytes", "log requests of at least this size; -1 for none"),
	integer("commandlog-reply-larger-than", 1<<20, -1, maxI64, "bytes", "log replies of at least this size; -1 for none"),
	integer("commandlog-large-request-max-len", 128, 0, maxI64, "entries", "maximum number of large requests in COMMANDLOG"),
	integer("commandlog-large-reply-max-len", 128, 0, maxI64, "entries", "maximum number of large replies in COMMANDLOG"),
	integer("latency-monitor-threshold", 0, 0, maxI64, "ms", "record events that take at least this long; 0 for none"),
	boolean("latency-tracking", true, "keep a latency histogram of every command"),
	special("latency-tracking-info-percentiles", "50 99 99.9", "percentages from 0 to 100",
		"percentiles that INFO prints", parsePercentiles),
	special("notify-keyspace-events", "", "letters of Ag$lshzxeKEtmdnocSTIV",
		"keyspace events to publish; empty for none", parseEvents).compared(),
	integer("busy-reply-threshold", 5000, 0, maxI64, "ms", "run time after which a script is reported as busy").compared().alias("lua-time-limit"),
	integer("shutdown-timeout", 10, 0, maxI32, "s", "maximum wait for in-flight commands at shutdown"),
	integer("shutdown-quorum-timeout", 0, 0, maxI32, "s",
		"maximum wait at shutdown until the other nodes have a majority without this one; 0 for none"),
	enum("enable-debug-command", "no", "who may use DEBUG", "no", "yes", "local").compared().immutable(),
	enum("enable-protected-configs", "no", "who may set protected settings at run time", "no", "yes", "local").compared().immutable(),
	enum("appendfsync", "always", "accepted for Redis compatibility; every write is synced to disk before its reply "+
		"unless lose-acknowledged-writes is set", "everysec", "always", "no").hooked(),
	integer("min-replicas-to-write", 0, 0, maxI32, "nodes", "refuse writes if fewer followers are connected; 0 disables it").compared().
		alias("min-slaves-to-write"),
	integer("min-replicas-max-lag", 10, 0, maxI32, "s", "time without contact after which a follower does not count for min-replicas-to-write").compared().alias("min-slaves-max-lag"),
	boolean("replica-serve-stale-data", false, "let a follower with local reads serve them while it has no leader; unless it is set, follower-read-consistency local makes it yes").
		alias("slave-serve-stale-data"),
	integer("replica-priority", 100, 0, maxI32, "", "0 makes this node the last choice for a leader; other values are only reported").
		alias("slave-priority"),
	memory("repl-backlog-size", 1<<20, 1, maxI64, "size of the backlog for Redis replicas of this node"),
	integer("repl-backlog-ttl", 3600, 0, maxI64, "s", "how long the backlog is kept after the last Redis replica disconnects"),
	integer("repl-ping-replica-period", 10, 1, maxI32, "s", "interval between pings to Redis replicas").alias("repl-ping-slave-period"),
	boolean("repl-module-types", false,
		"the Redis replicas of this node can hold JSON, filters and sketches; if not, they are refused while any exist"),
	integer("repl-timeout", 60, 1, maxI32, "s", "timeout of the link to a Redis replica"),
	boolean("cluster-enabled", false, "support the Redis Cluster protocol; always on in a cluster of several shards").immutable().clusterWide(),
	boolean("cluster-enforce-slots", false, "refuse commands whose keys are in several slots, as a rehearsal for shards").clusterWide(),
	{
		Name: "cluster-slot-stats-enabled", Kind: EnumSet, Default: "no", Enum: []string{"no", "yes", "cpu", "net", "mem"},
		Doc: "statistics that CLUSTER SLOT-STATS collects besides key counts; mem has no effect",
	},
	integer("sentinel-port", 0, 0, portMax, "", "TCP port that serves only Sentinel commands, usually 26379; 0 for none").compared().needsRestart(),
	boolean("sentinel-open-discovery", false, "let clients ask sentinel-port for the addresses of the nodes without a login").compared(),
	text("sentinel-master-name", "mymaster", "master name that Sentinel clients use to find the leader").
		checked("text of 1 to 128 bytes without spaces", checkMasterName).clusterWide(),
	enum("follower-writes", "refuse", "whether a follower refuses a write, forwards it to the leader, or redirects the client with MOVED", "refuse", "forward", "redirect"),
}

// dataSettings cover memory limits and encodings. They affect replies, so all nodes must agree on them.
var dataSettings = []*Setting{
	memory("maxmemory", 0, 0, maxI64, "dataset size above which keys are evicted or writes refused; 0 for no limit").clusterWide(),
	enum("maxmemory-policy", "noeviction", "eviction policy when maxmemory is reached",
		"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction").clusterWide(),
	special(cachekeys.Setting, "", "databases such as db1 and non-empty prefixes such as cache:*, each perhaps within volatile() or except(), separated by spaces",
		"the only keys that are evicted, by LRU, under the policy noeviction; volatile() spares those without a TTL, and several lines add up", parseCacheKeys).accumulating().clusterWide(),
	integer("maxmemory-samples", 5, 1, maxI32, "keys", "number of keys sampled for each eviction; values above 64 count as 64").clusterWide(),
	integer("lfu-log-factor", 10, 0, maxI32, "", "how slowly the access counter of a key grows").clusterWide(),
	integer("lfu-decay-time", 1, 0, maxI32, "", "minutes after which the access counter of a key falls by one").clusterWide(),
	integer("hash-max-listpack-entries", 512, 0, maxI64, "entries", "largest hash in the compact encoding").
		alias("hash-max-ziplist-entries").noEffect(whyEncodings),
	memory("hash-max-listpack-value", 64, 0, maxI64, "longest field or value of a hash in the compact encoding").
		alias("hash-max-ziplist-value").noEffect(whyEncodings),
	integer("list-max-listpack-size", -2, -1<<31, maxI32, "", "entries of a list node, or its bytes: -1 (4 kb) to -5 (64 kb)").
		alias("list-max-ziplist-size").noEffect(whyEncodings),
	integer("set-max-intset-entries", 512, 0, maxI64, "entries", "largest set of integers in the compact encoding").noEffect(whyEncodings),
	integer("set-max-listpack-entries", 128, 0, maxI64, "entries", "largest set in the compact encoding").noEffect(whyEncodings),
	integer("set-max-listpack-value", 64, 0, maxI64, "bytes", "longest member of a set in the compact encoding").noEffect(whyEncodings),
	integer("zset-max-listpack-entries", 128, 0, maxI64, "entries", "largest sorted set in the compact encoding").
		alias("zset-max-ziplist-entries").noEffect(whyEncodings),
	memory("zset-max-listpack-value", 64, 0, maxI64, "longest member of a sorted set in the compact encoding").
		alias("zset-max-ziplist-value").noEffect(whyEncodings),
	memory("hll-sparse-max-bytes", 3000, 0, maxI64, "largest HyperLogLog in the sparse encoding").noEffect(whyEncodings),
	memory("stream-node-max-bytes", 4096, 0, maxI64, "maximum size of a stream node; 0 for no limit").noEffect(whyEncodings),
	integer("stream-node-max-entries", 100, 0, maxI64, "entries", "maximum number of entries in a stream node; 0 for no limit").noEffect(whyEncodings),
}
