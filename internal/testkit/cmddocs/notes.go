package cmddocs

const (
	byLogTime         = "uses log time, which is the same on all nodes and never goes back by itself"
	ofRedis72         = "from Redis 7.2, for client libraries that send it"
	asyncSync         = "ASYNC and SYNC are the same"
	ownText           = "the text is Redoubt's own"
	ofValkeyMigration = "from Valkey 9; on any node of the shard"
	migrationStates   = "unfinished states are `queued`, `copying` and `catching-up`"
	// refusedWithReason marks commands that exist only to give clients and tools a helpful error.
	refusedWithReason = "refused with an explanation"
)

// differences describes how each command differs from Redis 7.0.
var differences = map[string]string{
	"acl":                           "users are cluster-wide: a change on any node applies to all (docs/operate/SECURITY.md)",
	"acl|log":                       "covers this node only",
	"acl|load":                      "loads this node's file and applies it to all nodes",
	"acl|save":                      "writes this node's file",
	"bgrewriteaof":                  "takes a Raft snapshot and compacts the log",
	"bgsave":                        "takes a Raft snapshot; durability does not depend on it",
	"bitop":                         "with DIFF, DIFF1, ANDOR and ONE of Redis 8.2",
	"restore-asking":                "same as RESTORE, since slots migrate as a whole",
	"asking":                        "no effect, since slots migrate as a whole",
	"client|capa":                   "from Valkey 8; after `watch-groups`, WATCH also sees changes of consumer groups",
	"cluster":                       "with several shards or `cluster-enabled yes`; the leader of each shard is a master",
	"cluster|cancelslotmigrations":  ofValkeyMigration,
	"cluster|getslotmigrations":     ofValkeyMigration + "; " + migrationStates + "; the sizes are 0",
	"cluster|migrateslots":          ofValkeyMigration + "; NODE may be any node of the target",
	"cluster|migration":             "on any node of the shard; " + migrationStates + "; `write_pause_ms` is 0",
	"cluster|myshardid":             "the id that `redoubt cluster shards` shows",
	"cluster|shards":                "the offsets of other shards' nodes may be old",
	"cluster|addslots":              refusedWithReason,
	"cluster|addslotsrange":         refusedWithReason,
	"cluster|bumpepoch":             refusedWithReason,
	"cluster|delslots":              refusedWithReason,
	"cluster|delslotsrange":         refusedWithReason,
	"cluster|flushslots":            refusedWithReason,
	"cluster|forget":                refusedWithReason,
	"cluster|meet":                  refusedWithReason,
	"cluster|replicate":             refusedWithReason,
	"cluster|reset":                 refusedWithReason,
	"cluster|saveconfig":            refusedWithReason,
	"cluster|set-config-epoch":      refusedWithReason,
	"cluster|setslot":               refusedWithReason,
	"cluster|count-failure-reports": "always 0: each node detects failures by itself",
	"cluster|countkeysinslot":       "scans the database unless there are shards",
	"cluster|failover":              "a transfer of leadership; FORCE and TAKEOVER make no difference",
	"cluster|getkeysinslot":         "scans the database unless there are shards",
	"cluster|info":                  "has no message counters; the state is that of this node's shard; without shards the epochs are the Raft term",
	"cluster|links":                 "always empty: there is no cluster bus",
	"readonly":                      "also for clients that sent CLIENT CAPA redirect",
	"readwrite":                     "also for clients that sent CLIENT CAPA redirect",
	"client|no-evict":               "no effect: each client has its own limits",
	"client|list":                   "with the filters of Valkey 9; covers all nodes at the standalone port",
	"client|kill":                   "with the filters of Valkey 9; covers all nodes at the standalone port",
	"cluster|slot-stats":            "scans the database unless there are shards; without `memory-bytes`",
	"client|no-touch":               ofRedis72,
	"client|setinfo":                "from Redis 7.2; gives the connection [the replies of Redis 8](#the-version)",
	"clusterscan":                   "from Valkey 9.1; cursors stay valid across failover and moves of slots; not in scripts",
	"client|tracking": "each node tracks its own reads; SWAPDB invalidates like a flush, and NOLOOP keeps tracking a key that " +
		"the connection writes",
	"command|docs": "summaries and complexities are worded differently; there is no history of options",
	"config":       "settings that do not apply are accepted without effect",
	"config|set":   "affects this node only, except for the [settings that the cluster keeps](../operate/SETTINGS.md), and `notify-keyspace-events` at the standalone port",
	"debug": "off unless `enable-debug-command` allows it; SLEEP blocks its own connection only; RELOAD and LOADAOF " +
		"verify a snapshot round trip without changing the data; CHANGE-REPL-ID is refused; other subcommands exist only if they apply",
	"delifeq":        "from Valkey 9",
	"dump":           "uses the Redis 7.0 format, or 7.4 for hashes with expiring fields; a stream's idempotent IDs are appended, and only Redoubt reads them",
	"geosearch":      "with BYPOLYGON of Valkey 9",
	"geosearchstore": "with BYPOLYGON of Valkey 9",
	"migrate":        "not inside MULTI or a script",
	"eval": "a script that runs for more than one to three seconds is " +
		"[stopped and undone](LIMITS.md#scripts-and-functions); " +
		"as in Redis 7.4, TIME is frozen within a script, and 500 scripts stay cached; Upstash's flag allow-key-locking is ignored, also in functions; in a script that writes, INFO, PUBSUB and " +
		"PUBLISH's count describe the moment before it ran",
	"fcall":               "as EVAL; a library's local variables last for one call, because snapshots cannot hold them",
	"script|load":         "loads on all nodes of the shard, also at a follower",
	"script|flush":        "flushes all nodes of the shard, also at a follower",
	"hotkeys":             "covers this node's clients; calls by scripts count for the script's keys",
	"waitaof":             "counts the nodes that sync every write; one whose log is in memory or weakened by `lose-acknowledged-writes` is like a Redis without an append-only file",
	"expire":              byLogTime,
	"expireat":            byLogTime,
	"failover":            "a transfer of leadership",
	"flushall":            asyncSync,
	"flushdb":             asyncSync,
	"hello":               "reports the version that `redis-version` chooses",
	"hexpire":             byLogTime,
	"hexpireat":           byLogTime,
	"hgetex":              byLogTime,
	"hpexpire":            byLogTime,
	"hpexpireat":          byLogTime,
	"hsetex":              byLogTime + "; with NX and XX of Valkey 9",
	"hscan":               "with NOVALUES of Redis 7.4",
	"info":                "replication fields are [derived from Raft](../operate/MACHINES.md#when-a-follower-is-in-sync); total_blocking_keys includes the blocking pops of all nodes; has no fields of an event loop or an expiry cycle; adds the section `raft` and the field `redoubt_version`",
	"pubsub":              "covers this node, or all nodes at the standalone port",
	"lastsave":            "time of this node's latest Raft snapshot",
	"latency|doctor":      ownText,
	"lolwut":              ownText,
	"memory|doctor":       ownText,
	"memory|malloc-stats": "statistics of the Go runtime",
	"memory|purge":        "collects garbage",
	"memory|stats":        "reports the dataset size, with Go runtime statistics in the allocator fields; fields that do not apply are 0",
	"memory|usage":        "Redoubt's own estimate, the same on every node",
	"module|list":         "names the modules whose commands are built in",
	"client|pause":        "even with ALL, administrative commands such as AUTH, INFO, CONFIG and CLIENT UNPAUSE still run",
	"monitor":             "shows this node's clients; in a transaction, calls from scripts appear before the transaction's commands",
	"object|freq":         "counts accesses on this node only; always an error in a script that runs as a write",
	"object|idletime":     "counts accesses on this node only; 0 in a script that runs as a write",
	"object|refcount":     "returns the value that Redis would",
	"pfcount":             "is a read, so it does not cache the count in bytes 8 to 15 of the value",
	"pexpire":             byLogTime,
	"pexpireat":           byLogTime,
	"psync":               "for external replicas of any node; each node has its own stream: docs/start/MIGRATION.md",
	"replconf":            "`rdb-filter-only` takes `functions` or the empty text",
	"replicaof":           "a transfer of leadership to a member, joining a cluster, or the import of a Redis: docs/start/MIGRATION.md",
	"restore":             "accepts the payloads of Redis up to 8.12 and Valkey up to 9.2, and names a type that it cannot read",
	"role":                "derived from Raft, but `master` on every node at the standalone port; offsets are log indexes",
	"save":                "takes a Raft snapshot and waits for it",
	"scan":                "cursors stay valid across restarts and failover; with WITHTYPE of Upstash",
	"set":                 "with IFEQ, IFNE, IFDEQ and IFDNE of Redis 8.4; as in Valkey 8.1, a condition cannot be repeated or combined with NX or XX",
	"shutdown":            "transfers leadership first; SAVE, NOSAVE, NOW and FORCE make no difference",
	"slaveof":             "as REPLICAOF",
	"slowlog|get":         "a proxy's client without a name is called `proxy says ADDRESS`",
	"sync":                "as PSYNC",
	"time":                "returns log time at the leader, and the time of a majority of the voters at a follower",
	"wait":                "counts followers that have the write; a majority has it in any case",
	"sunioncard":          "APPROX gives the exact number",
	"xadd":                "with KEEPREF, DELREF and ACKED of Redis 8.2, and IDMP and IDMPAUTO of 8.6; expired idempotent IDs take memory until later XADDs to the stream remove them",
	"xcfgset":             "the defaults are fixed: 100 seconds, and 100 IDs of each producer",
	"xinfo|groups": "lag is never negative: ENTRIESREAD caps entries-read at the entries added, as in Redis 8.8, and " +
		"so does XSETID; a count that reads would take beyond those is worked out anew, or is nil",
	"xinfo|stream": "has the fields of idempotent producers only once the stream has used them, and nacked-count only where it is not 0",
	"xtrim":        "with KEEPREF, DELREF and ACKED of Redis 8.2",
	"xread":        "with the ID `+` of Redis 7.4, and MAXCOUNT but not MAXSIZE of Redis 8.10; keeps waiting if the new entries were deleted in the same transaction",
	"xreadgroup":   "with MAXCOUNT of Redis 8.10 and CLAIM of Redis 8.4; that skips up to 100 deleted entries and removes further ones from the pending list, and also applies to streams that follow one with an explicit ID",
	"zinter":       "with AGGREGATE COUNT of Redis 8.8",
	"zinterstore":  "with AGGREGATE COUNT of Redis 8.8",
	"zunion":       "with AGGREGATE COUNT of Redis 8.8",
	"zunionstore":  "with AGGREGATE COUNT of Redis 8.8",
	"zrank":        "with WITHSCORE of Redis 7.2",
	"zrevrank":     "with WITHSCORE of Redis 7.2",
	"zscan":        "with NOSCORES of Valkey 8.1",
}

// refusal lists commands or options that are deliberately unsupported.
type refusal struct {
	names []string // "command", "command|subcommand" or "command option"
	why   string
}

var refusals = []refusal{
	{[]string{"module|load", "module|loadex", "module|unload"}, "modules are not supported: third-party code in the state machine could make nodes diverge"},
	{[]string{"failover force"}, "it could lose acknowledged writes"},
	{[]string{"debug change-repl-id"}, "the replication id follows from the cluster and its terms"},
}
