// Package importer loads Redis data into a running cluster as a client of the
// leader. It reads files itself and sends commands that are safe to repeat after a leader change. For a running Redis
// the cluster does the replication, and this package starts it, monitors it and performs the cut-over. If either side
// has shards, this package replicates too (relay.go).
//
// Run handles SIGINT and SIGTERM itself, because they are how the operator ends a relay and must not interrupt a
// cut-over.
//
// "redoubt import" calls Run once, on its main goroutine. Run owns the goroutines that read the source and write to the
// cluster.
package importer
