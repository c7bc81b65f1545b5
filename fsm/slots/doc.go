// Package slots is the protocol by which shards share the 16,384 hash slots (docs/adr/0040). It holds no keys, starts
// no goroutine and reads no clock.
//
// State is one shard's part of the protocol. It is replicated, and changes only when the shard's log applies a Step.
// Shards learn about each other from Reports, which are copies of committed state and may arrive late, twice or never.
// In every order of steps, at most one shard has a slot in State.Owned.
//
// RoutingTable routes clients and decides nothing. Request and Status are the operator's interface.
//
// A State, Report, ShardInfo or RoutingTable is immutable once it is shared, so any goroutine may read it.
package slots
