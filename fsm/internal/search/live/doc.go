// Package live keeps a node's search indexes equal to its data (ADR 53). Nothing here is replicated, and nothing here
// decides the outcome of a write.
//
// The keyspace of database 0 reports each key that changes, whatever the cause. Sync runs at the end of each batch of
// entries, under the machine's lock, and indexes those keys as far as a fixed amount of work allows. The rest goes into
// a queue. The package starts no goroutine: the node asks for a Job, runs it without the lock, and hands it to Finish.
//
// # States
//
// Each index is in one of four states.
//
//   - Building: jobs scan the keyspace, in the order of hashes. An index starts here when it is defined, and again when
//     its definition or the whole keyspace is replaced, as by a flush, a restore or a rollback. Sync notices that by
//     the new pointer. Once the last key has been scanned, the index is behind or current.
//   - Current: the index has exactly the documents of the state. Only in this state is Status.Index set.
//   - Behind: the index has been built, but keys wait in its queue or are with a job. It becomes current when a job
//     ends and what has been queued meanwhile is little enough to be indexed under the lock.
//   - Refused: the node has freed the index, because it did not fit into memory or the indexing failed. One that did
//     not fit is built again when there is room.
//
// # Invariants
//
//   - Outside a batch, each key whose document differs from what the index has is in the queue, is with the running
//     job, or has not been scanned yet. So a search that waits for a current index misses no write.
//   - A queue holds keys, not values, and each key once. Whoever indexes a key reads its newest value.
//   - An index has one writer. That is the job while it has keys of the index, and otherwise the holder of the lock.
//     A job that links vectors works on a copy, and does not count as a writer.
//   - A job takes the whole queue, together with a copy of the keyspace. At its end a built index therefore equals that
//     copy. If a search is waiting, both are kept as a Past, which answers the searches that began before the copy was
//     made. So a search waits for a few jobs at most, however many writes follow.
//   - The queues are bounded from outside: Backlog tells the node which writes to hold back before the log.
//
// # Example
//
// Entry 7 writes a small hash a, and Sync indexes it. Entry 8 writes a hash b of 4 MB. That exceeds the allowance, so
// Sync queues b, the index is behind, and the write is acknowledged. A search arrives, finds no Index, calls Want and
// waits. A job takes b and the keyspace as of entry 8. Meanwhile entry 9 writes a again, which is queued too, because
// the job has the index. When the job ends, Finish indexes a under the lock, and the index is current. Had entry 9 been
// large as well, the index would have stayed behind, and the search would have been answered as of entry 8.
//
// The methods of a Set need the machine's lock for writing, unless they say otherwise.
package live
