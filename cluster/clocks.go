package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/sysclock"
	"github.com/redoubtdb/redoubt/fsm"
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

// KnownCorrections returns how many corrections of log time the results of later calls of Time, LogTime and
// EstimatedLogTime have followed at least.
func (n *Node) KnownCorrections() uint8 { return n.clock.Corrections() }

// OpCorrectTime is the name by which operators know CorrectTime.
const OpCorrectTime = "correct-time"

// correctionTimeout allows for an entry that visits every key.
const correctionTimeout = time.Minute

// CorrectTime sets log time to the time of the voters' clocks, and shifts all deadlines with it. It does nothing if the
// two are within fsm.CorrectionMin, so it may be repeated after any error. The node must lead.
func (n *Node) CorrectTime() error {
	if err := n.ConfirmRead(); err != nil {
		return err
	}
	before, obstacle := n.KnownCorrections(), n.machine.CheckCorrection()
	to, err := n.clock.Target()
	from := n.Time()
	if err == nil && to.Sub(from).Abs() < fsm.CorrectionMin {
		return nil
	}
	if err = cmp.Or(err, obstacle); err != nil {
		return fmt.Errorf("%w: %w", ErrRefusedOp, err)
	}
	body, _ := json.Marshal(fsm.TimeCorrection{ToMillis: to.UnixMilli()}) // It has only a number.
	future := n.raft.Apply(n.encodeEntry(fsm.EntryCorrectTime, body, from.UnixMilli()), n.opTimeout())
	if err := n.life.Await(future, correctionTimeout); err != nil {
		return err
	}
	if n.KnownCorrections() == before {
		return fmt.Errorf("%w: an import, a restore or a move of slots has just begun", ErrRefusedOp)
	}
	n.log.Warn("corrected log time, and shifted all deadlines with it", "from", from.UTC(), "to", to.UTC())
	return nil
}
