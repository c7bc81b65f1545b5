// Package storage manages a node's data directory: its lock, its identity, and the log, stable and snapshot stores of
// hashicorp/raft. The server opens a Dir and passes it to package cluster. Offline tools read through a View.
//
//	DIR/LOCK            flock; holds the pid of its owner
//	DIR/identity        checksummed file: node id, instance, cluster id, log store, has-state flag
//	DIR/stable.db       raft-boltdb with one checksummed record, so that term and vote change atomically
//	DIR/mark            high-water mark: the highest log index known to be durable
//	DIR/book            checksummed file: the addresses of other nodes (optional)
//	DIR/shards          checksummed file: the nodes and slots of all shards (optional)
//	DIR/history         checksummed file: the console's charts and events (optional)
//	DIR/users           checksummed file: the configured users at the last start (optional)
//	DIR/committed       the highest log index known to be committed (optional)
//	DIR/progress        checksummed file: how far the members had come, to notice old copies (optional)
//	DIR/applying        the entry that is being applied, for the next process (optional)
//	DIR/log/            raft-wal segments and their checksummed table "meta", or raft-boltdb's log.db
//	DIR/cache/          files that only save time; may be missing or damaged
//	DIR/snapshots/      one directory per snapshot: "meta" (checksummed) and "state" (the state machine's bytes)
//	DIR/damaged/        the last damaged snapshot and file of the log, for inspection (optional)
//	DIR/cut/            the commands of the last eight cuts of the log's end, for inspection (optional)
//	DIR/before-rejoin/  the previous files, kept until a rejoining node has the cluster's data
//	DIR/lost-writes-*/  the same, if they hold committed entries that the cluster has lost; never removed
//
// Any other file is the operator's, and stays where it is (own_files.go).
//
// A checksummed file consists of the line "redoubt KIND VERSION CRC32C" followed by JSON.
//
// The contract:
//
//   - With FsyncAlways, a write that returned nil is durable. It is read back unchanged, or the read fails with
//     ErrDamaged, naming the file and the remedy. A node that may have voted or acknowledged entries never starts
//     empty or with a shorter log under the same identity.
//   - The first failed write or sync fails the directory permanently, as does reading a damaged entry. Every later
//     write returns ErrFailed, which wraps the first cause. Nothing is retried, because after a failed fsync the
//     kernel may report success for data that it has dropped. Reads keep working: raft panics on a failed read,
//     which would abort the orderly shutdown that OnFailure starts.
//   - There are two exceptions. A snapshot that runs out of disk space is removed (docs/adr/0010), and a damaged entry
//     that the node can do without counts as compacted (docs/adr/0061).
//   - Every file is reached through the open directory, never by its path. Within two seconds after the path has come
//     to lead to another directory, a file that the next start needs was deleted, or a copy has overwritten the files,
//     the directory fails with ErrDisplaced (docs/adr/0060).
//   - The methods of Dir and of its stores may be called from any goroutine. A snapshot sink belongs to one goroutine.
//   - Shut raft down before closing the directory. Close waits for its goroutines and for writes in progress, so it
//     hangs if the disk does.
//
// Two faults go undetected: corruption that makes bbolt's page tree circular while the process runs, and the loss of
// the last second of writes when power fails on a disk that lies about fsync. A snapshot's metadata is trusted once its
// checksum matches.
package storage
