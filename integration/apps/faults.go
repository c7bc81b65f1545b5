package main

import (
	"slices"
	"time"
)

// outage is how long a single node is away. It outlasts an election in either profile, the 5 s after which a stuck node
// closes its connections, and the timeouts of go-redis and Sidekiq.
const outage = 7 * time.Second

// harm is what a fault does to its victims.
type harm int

const (
	none harm = iota
	killed
	frozen
	cutOff // from the other nodes, but not from the clients
	diskFull
	leftBehind // frozen until it needs a snapshot
	restarted  // gracefully, and one victim after the other
)

// victims says which nodes a fault strikes.
type victims int

const (
	nobody victims = iota
	theLeader
	aFollower
	leaderAndFollower
	bothFollowers
	everyNode
)

// scenario is one fault.
type scenario struct {
	name    string
	harm    harm
	victims victims
	lasts   time.Duration
}

// scenarios lists the faults in the order in which they run.
var scenarios = []scenario{
	{"calm", none, nobody, 3 * time.Second},
	{"frozen-follower", frozen, aFollower, outage},
	{"frozen-leader", frozen, theLeader, outage},
	{"frozen-majority-3s", frozen, leaderAndFollower, 3 * time.Second},
	{"killed-follower", killed, aFollower, outage},
	{"killed-leader", killed, theLeader, outage},
	{"frozen-majority-10s", frozen, leaderAndFollower, 10 * time.Second},
	{"cut-off-follower", cutOff, aFollower, outage},
	{"cut-off-leader", cutOff, theLeader, outage},
	{"killed-majority-3s", killed, bothFollowers, 3 * time.Second},
	{"full-leader", diskFull, theLeader, outage},
	{"killed-majority-10s", killed, bothFollowers, 10 * time.Second},
	{"full-follower", diskFull, aFollower, outage},
	{"snapshot", leftBehind, aFollower, 3 * time.Second},
	{"rolling-restart", restarted, everyNode, time.Second},
}

func (s scenario) needsNamespaces() bool { return s.harm == cutOff || s.harm == diskFull }

func (s scenario) harms() bool { return s.harm != none }

func (s scenario) kills() bool { return s.harm == killed }

func (s scenario) losesMajority() bool { return !s.keepsMajority() }

// stalls reports whether a node keeps its clients for a while, although it cannot learn what becomes of their writes.
func (s scenario) stalls() bool {
	return s.losesMajority() || slices.Contains([]harm{frozen, cutOff, diskFull, leftBehind}, s.harm)
}

// surprises reports whether a node can fail before it has answered what it has begun.
func (s scenario) surprises() bool { return s.stalls() || s.kills() }

// keepsMajority reports whether two nodes are healthy at all times.
func (s scenario) keepsMajority() bool {
	return s.victims != leaderAndFollower && s.victims != bothFollowers
}
