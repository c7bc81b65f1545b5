// Package importer loads the data of a Redis into a running Redoubt cluster. It implements "redoubt import", and works
// as a client of the cluster. In these comments "the source" is the Redis or file that the data come from, even if that
// is a Redis Cluster, and "the cluster" is always Redoubt.
//
// There are four kinds of import:
//
//   - A file import reads an RDB file, or an append-only file (AOF), and sends its keys as ordinary writes (import.go).
//   - In a live import the cluster's leader becomes a replica of a running Redis. This process only starts the import,
//     watches it and ends it (live.go). Until the import ends, the cluster refuses the writes of clients.
//   - In a relay this process acts as the replica, and writes to the cluster (relay.go). A relay takes the place of a
//     live import if either side has shards, or if the source's certificate names another host than its address.
//   - A scan copies a running Redis that does not allow replication, by SCAN and DUMP (scan.go).
//
// The package uses these words:
//
//   - A master sends a new replica a full sync, which is an RDB file of all its keys. Then it sends the stream of its
//     later writes. An offset is a position in that stream, and the replication id names the stream.
//   - A relay reads each master's stream through a feed, which only notes the names of the keys that change. The relay
//     then works in rounds. Each round copies the current values of the keys that have been noted (relay_sync.go).
//   - The marker is a hash key that a relay keeps in the cluster to show that the relay is running. A second
//     "redoubt import" process, the requester, can write a request for --cut-over or --stop into the marker. The
//     request is pending from when the relay has read it until the relay writes its answer there (relay_marker.go).
//   - The cut-over ends a live import or a relay, and moves the writes from the source to the cluster (cutover.go).
//   - To pause the source is to make its writers wait, with CLIENT PAUSE. To fence the source is to make it refuse
//     writes, by setting min-replicas-to-write to a number that it cannot reach. A pause ends by itself, and a fence
//     does not, even with a restart (lasting_fence.go). It has nothing to do with the fence of a recovered shard.
//   - A call is a command that creates a key or a part of one (redisimport.Call). A small value takes one RESTORE. A
//     large value is built in parts under a temporary name, and then renamed. Calls are safe to repeat, so the sender
//     sends them again after a change of leader (send.go).
//   - The sender delivers calls to the cluster in batches, which are called windows. An ordered window has calls that
//     build a large value, and is sent as a transaction. A global window has one call that goes to every shard.
//   - A dump is the input of a file import: one RDB file, or all files of an AOF (files.go).
//   - A loss is something that the source has and the cluster will lack, such as a search index. Unless
//     --skip-unsupported was given, a loss refuses the import or its cut-over, or makes it fail at its end (losses.go).
//   - A payload is a value in the form that DUMP returns and RESTORE takes. A deadline is a key's expiry time.
//   - A rule of a time series aggregates its samples into another series. The rule crosses slots if the two series are
//     in different slots, which a cluster with shards does not allow (series.go).
//   - A hello is the message by which a Sentinel regularly publishes its own address and that of its master. A trial
//     tests whether a Sentinel can reach a node of the cluster: the Sentinel is told to monitor that node for a moment,
//     under a temporary master name (sentinel_check.go).
//   - A moment is a point in the cluster's log. The archive is the stored copy of that log (proof.go).
//
// For example, this is a live import with --cut-over:
//
//	step                              the source             the cluster
//	the leader gets REDOUBT IMPORT    takes writes           loads the full sync, then follows the stream
//	the source is paused and fenced   stops at offset 5000   has applied up to offset 4900
//	this process waits                holds its writers      reaches offset 5000, and so has every write
//	the leader gets REPLICAOF NO ONE  holds its writers      takes writes
//	the pause is ended                refuses writes         takes writes
//
// So the two sides never take writes at the same time. If the cluster does not reach offset 5000 within --max-pause,
// the fence and the pause are lifted, and the import goes on. If the source has Sentinels, they are told of the new
// master before the pause is ended (sentinels.go).
//
// "redoubt import" calls Run once, on its main goroutine. Run owns the goroutines that read the source and write to the
// cluster. Run handles SIGINT and SIGTERM itself, because the operator ends a relay or a scan with these signals, and
// because they must not interrupt a cut-over.
//
// Other tools use two parts of this package. The type Loader writes the keys for a restore of chosen keys ("redoubt
// restore"), and the type LocalReader reads files without a cluster.
package importer
