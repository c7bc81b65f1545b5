// Command conformance runs the test suite of Redis 7.0 or 8.6 against a three-node cluster, and compares the number of
// passing tests with that of redis-server.
//
//	go run ./integration/conformance                        every file that passes a check on redis-server
//	go run ./integration/conformance unit/type/string       these files only
//	go run ./integration/conformance -suite 8.6             the suite of Redis 8.6, beside redis-server 8.8
//	go run ./integration/conformance -quick                 the files that take seconds
//	go run ./integration/conformance -standalone            at a follower's standalone port
//	go run ./integration/conformance -proxy                 through "redoubt proxy"
//	go run ./integration/conformance -floor 95 -o report.md exit status 1 below 95 percent of Redis's checks
//	go run ./integration/conformance -baseline              test redis-server and rewrite the baseline
//
// fetch.sh unpacks the suite from Debian's source package into .cache, which git ignores, so it is never copied into
// this repository. It needs tclsh, redis-cli and redis-benchmark. An error outside a test aborts the whole suite, so
// each file runs separately, with a time limit and one retry if it aborts. Tests go to the leader by default, and
// suite.go lists those that are skipped. The nodes do not fsync, since only replies are tested, unless -server-args has
// "--appendfsync always".
//
// After each file, all nodes must be running and reach the same index and digest. Otherwise that is a fault, and the
// exit status is 1 regardless of -floor. The cluster is recreated after a fault, and after a failed check or an aborted
// file, because those may have left a password, a pause or a setting behind.
//
// The suite's output, and the tails of the node logs after a fault, are kept in a directory that is printed at the end.
//
// # What fails, and why
//
//   - XADD and XTRIM with LIMIT, encodings, and the order of a large hash: They change settings for encodings. Those
//     have no effect here, because all nodes must encode values alike.
//   - "trim on SET with big value": It needs jemalloc.
//   - "key already expired", "lazy expire", "expires are skipped during client pause": Only a log entry removes an
//     expired key, and DBSIZE counts the key until then.
//   - "Lazy-expire should not be wrapped": They expect a read to send DEL to a replica, but a read removes no key here.
//   - "only increase dirty": rdb_changes_since_last_save counts log entries here.
//   - "not enough good replicas": The check expects no replicas, but the cluster has two.
//   - Blocking commands in scripts, and one check of consumer groups: Redoubt follows Redis 8 in these.
//   - "cache invalidation": PFCOUNT is a pure read here, and caches nothing.
//   - Lazy freeing: The garbage collector frees memory.
//   - "rollback on apply error": A change of port needs a restart.
//   - "CONFIG sanity": It sets every setting, and some of the newer ones cannot be changed.
//   - "expire events": Its script exceeds the limit on steps.
//   - "eviction keys should be before response": Eviction is a log entry of its own.
//   - DEBUG RELOAD with options: The command does not replace the data.
//   - SWAPDB with stale keys: WATCH of an absent key watches for a swap of its whole database. EXEC then answers nil,
//     which is safe.
//   - "BRPOPLPUSH does not affect WATCH": The check sends LPUSH without waiting for another connection's EXEC, which
//     then answers nil.
//   - Some checks of "Blocking XREAD" and "Blocking XREADGROUP", which vary between runs: They change the key without
//     waiting until the other connection blocks. Neither a node nor the proxy keeps an order across connections.
//   - The sizes of connection buffers: They are specific to Redis.
//   - Six of the 28 checks of maxmemory: maxmemory counts only data here, and not unread replies.
//
// These also fail at a follower's standalone port:
//
//   - Two checks of scripts above maxmemory: They set maxmemory only on the follower, but the leader's value counts. A
//     follower also runs a script that writes nothing.
//   - "CLIENT KILL SKIPME": CLIENT KILL covers all nodes, but INFO counts the clients of one.
//   - "after UNSUBSCRIBE without arguments", in some runs: It publishes without waiting for the reply to UNSUBSCRIBE.
//   - "Rewritten commands are logged": BLPOP is logged before the SLOWLOG RESET in the transaction that serves it.
//
// These also fail through the proxy:
//
//   - "CLIENT KILL SKIPME": As at a standalone port, CLIENT KILL counts more clients than the INFO of one node.
//
// These also fail in the suite of 8.6:
//
//   - Newer fields of XINFO, ACL LOG, CLIENT LIST and INFO keyspace: Only clients that send CLIENT SETINFO get them.
//   - The texts of errors, the form of ACL LIST, and stricter checks of arguments: These stay as in Redis 7.0, so
//     that existing programs keep working.
//   - INFO keysizes, some newer counters, and newer settings and DEBUG subcommands: They are not supported.
//   - "command-line hinting": COMMAND DOCS names some arguments differently, such as the value of SET's IFEQ.
//   - WAIT and WAITAOF in scripts: Their replies would depend on the node.
//   - The tracked keys of a script: Keys that a script declares are tracked too, as in Redis 7.0.
//   - "publish to self": The message comes before the reply to PUBLISH, as in Redis 7.0.
//   - SUBSCRIBE above maxmemory: Only data count toward maxmemory.
package main
