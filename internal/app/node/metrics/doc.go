// Package metrics exports a node's metrics to Prometheus. It adds no work to the command path: each scrape reads the
// statistics that the node keeps anyway, on the HTTP handler's goroutine. The metrics of hashicorp/raft arrive through
// go-metrics on raft's goroutines (raft.go).
package metrics
