// Package replication is the master's side of Redis replication, for Redis servers and tools that follow a node by SYNC
// or PSYNC (ADR 24). They are not members of the cluster, and no write waits for them.
//
// The state machine feeds the Backlog under its own lock, so feeding never blocks: a replica that falls too far behind
// is disconnected. Serve runs on the goroutine of the replica's connection, and the server calls Cron once a second.
package replication
