// Package sentinel puts a topology.View into the words of Redis Sentinel. Every node is a Sentinel of one master, the
// leader, and a Raft election is what Sentinels would call a failover.
//
// Descriptions and events are pure functions. Peers, which remembers the hello messages of real Sentinels (ADR 39), may
// be used by any goroutine and never blocks. The package does no I/O.
package sentinel
