// Package engine executes commands on the data of package store. It provides Tx, through which executors read and write
// keys, and handles the side effects of a change: versions for WATCH, keyspace events, blocked calls, propagation to
// Redis replicas and the rollback of scripts.
//
// Package fsm calls Run under the machine's lock: exclusively on the applying goroutine for a log entry, and shared on
// any goroutine for a read. An entry must change Data identically on every node. Executors therefore take time and
// randomness only from the Tx, and never let node-local state such as listeners or access times affect a write.
package engine
