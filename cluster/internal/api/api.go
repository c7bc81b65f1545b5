// Package api is the vocabulary that package cluster and its parts share. Package cluster exports most of it under the
// same names. Nothing here has state.
package api

import "time"

// Profile is a set of timeouts. All nodes of a cluster should use the same one.
//
// Raft's own timeouts (Heartbeat, Election, LeaderLease) are generous so that a slow leader is not deposed. The failure
// detector replaces a dead one sooner.
type Profile struct {
	Heartbeat   time.Duration // the longest that a silent leader is spared because its host is up
	Election    time.Duration // a candidate retries after one to two times this; at least Heartbeat
	LeaderLease time.Duration // a leader that reaches no majority for this long steps down; at most Heartbeat
	// Suspicion is how long the leader may be silent before a follower checks its host, and the timeout of that check.
	Suspicion time.Duration
	// VotePromise is how long a voter promises, on request, not to elect another leader. Lease reads depend on it.
	// Older builds assume the values below without asking.
	VotePromise time.Duration
	Commit      time.Duration // Raft's commit timeout, which paces a follower's catch-up
	RPC         time.Duration // the transport's timeout for one Raft RPC
}

// Clock is a node's source of time. The wall clock decides expiry; elapsed time never runs backwards.
type Clock interface {
	// Now returns the wall clock with a monotonic reading.
	Now() time.Time
	// Elapsed returns the time since an arbitrary moment, including time during which the machine was suspended.
	Elapsed() time.Duration
}
