// Package client reaches a running cluster over its RESP ports, for the tools and for a node that joins. Dial makes one
// connection; an Admin finds the leader and the shards. An Admin belongs to one goroutine,
// keeps no connection between calls, and bounds every wait.
package client
