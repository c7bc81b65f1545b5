package cluster

import (
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/sysclock"
)

// SystemClock is the machine's Clock. Its SetOffset shifts the wall reading, as a faulty time server would, without an
// effect on timeouts and leases.
type SystemClock = sysclock.Clock

// Time returns the log time on the leader, and the time of a majority of the voters elsewhere.
func (n *Node) Time() time.Time { return n.clock.Time() }

// LogTime returns Time in Unix milliseconds. Linearizable reads compare expiry times with it.
func (n *Node) LogTime() int64 { return n.clock.Time().UnixMilli() }

// UpcomingLogTime returns LogTime, or the time of the voters' clocks if they were set ahead and the log has yet to
// follow them.
func (n *Node) UpcomingLogTime() int64 { return n.clock.Upcoming() }

// EstimatedLogTime returns the newest log time that this node has applied plus the time that has elapsed since, in Unix
// milliseconds. Only reads that may be stale can use it, because it differs between nodes.
func (n *Node) EstimatedLogTime() int64 { return n.clock.Estimate() }

// LogTimeAhead returns how far log time is ahead of the majority's clocks. It can be negative only on the leader.
func (n *Node) LogTimeAhead() time.Duration { return n.clock.LogTimeAhead() }

// ClockSkew is the largest difference between this node's wall clock and that of another voter.
func (n *Node) ClockSkew() time.Duration { return n.clock.Skew() }

// AdvanceTime moves log time to the present. Concurrent callers share one entry. It returns the same errors as
// ConfirmRead.
func (n *Node) AdvanceTime() error { return n.expirer.AdvanceTime() }

// SetActiveExpire turns the leader's removal of expired keys on or off (DEBUG SET-ACTIVE-EXPIRE). Reads and writes
// treat expired keys as absent either way.
func (n *Node) SetActiveExpire(on bool) { n.expirer.SetActive(on) }

// HoldExpiry suspends the removal of expired keys until the given time. Commands still treat them as absent.
func (n *Node) HoldExpiry(until time.Time) { n.expirer.Hold(until) }
