// Package shard makes a Raft cluster one shard among several. It drives the protocol of package slots from the leader,
// moves the keys of migrations, forwards published messages, and keeps the routing table that routes clients on every
// node.
//
// Safety does not depend on this package. It only carries committed state from one log to another, and package slots
// decides what follows from that. It talks to other nodes through cluster.Peers alone, so it runs in simulations too.
//
// A process has one Manager, whose methods may be called from any goroutine. While its cluster has no other shards, it
// sends nothing and runs no timer.
package shard
