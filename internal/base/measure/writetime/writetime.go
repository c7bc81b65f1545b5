// Package writetime adds up where the time of a node's writes goes (docs/adr/0081). It reads no clock and starts no
// goroutine, and any goroutine may use a Tracker.
package writetime

import (
	"sync"
	"sync/atomic"
	"time"
)

// Phases divides the time from a write's submission to its outcome, in microseconds. It holds either sums or means.
type Phases struct {
	// Writes counts a transaction, or the part of a pipeline that is submitted together, as one.
	Writes int64 `json:"writes"`
	// Queue is the wait for earlier writes: for a place in an entry, and behind slow commands.
	Queue int64 `json:"queue_us"`
	// Sync is the wait for this node's disk.
	Sync int64 `json:"sync_us"`
	// Replication is the further wait for a majority, which includes the network and the other nodes' disks.
	Replication int64 `json:"replication_us"`
	// Execution is the time for applying the write and those that were committed with it.
	Execution int64 `json:"execution_us"`
}

// MeanSince returns the means of the writes between two sums, or zeros if there were none.
func (p Phases) MeanSince(earlier Phases) Phases {
	n := p.Writes - earlier.Writes
	if n == 0 {
		return Phases{}
	}
	return Phases{
		Writes: n, Queue: (p.Queue - earlier.Queue) / n, Sync: (p.Sync - earlier.Sync) / n,
		Replication: (p.Replication - earlier.Replication) / n, Execution: (p.Execution - earlier.Execution) / n,
	}
}

const (
	// entriesMax is how many of the newest entries a Tracker remembers, which is far more than can be in flight.
	entriesMax = 1024
	// stallMin is the time from which applying a batch counts as a stall, for which all other commands wait.
	stallMin = time.Millisecond
)

// Tracker is ready for use as its zero value.
type Tracker struct {
	stalled atomic.Int64

	mu      sync.Mutex
	entries [entriesMax]entryTimes
	sums    Phases
}

type entryTimes struct {
	index           uint64
	sync, execution time.Duration
	stalled         time.Duration // Tracker.Stalled just before it was applied
}

func (t *Tracker) entryLocked(index uint64) *entryTimes {
	e := &t.entries[index%entriesMax]
	if e.index != index {
		*e = entryTimes{index: index}
	}
	return e
}

// Synced notes how long an entry has waited for the disk.
func (t *Tracker) Synced(index uint64, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entryLocked(index).sync = took
}

// Applied notes how long a batch of entries has held the state machine. Call it before others get the lock.
func (t *Tracker) Applied(first, last uint64, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for index := first; index <= last; index++ {
		e := t.entryLocked(index)
		e.execution = took
		e.stalled = t.Stalled()
	}
	if took >= stallMin {
		t.stalled.Add(int64(took))
	}
}

// Stalled returns the sum of all stalls that have ended. It takes no lock.
func (t *Tracker) Stalled() time.Duration { return time.Duration(t.stalled.Load()) }

// Departure describes an entry at the moment when it is sent.
type Departure struct {
	Writes  int
	Queued  time.Duration // the sum of the writes' waits so far
	Stalled time.Duration // Tracker.Stalled
}

// Completed counts the writes of an entry that has been applied, inFlight after it was sent.
func (t *Tracker) Completed(index uint64, sent Departure, inFlight time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entryLocked(index)
	left := max(inFlight, 0)
	// The phases overlap, so each gets only what the ones before it have left.
	take := func(d time.Duration) int64 {
		d = min(max(d, 0), left)
		left -= d
		return (d * time.Duration(sent.Writes)).Microseconds()
	}
	t.sums.Writes += int64(sent.Writes)
	t.sums.Execution += take(e.execution)
	t.sums.Sync += take(e.sync)
	t.sums.Queue += take(e.stalled-sent.Stalled) + max(sent.Queued, 0).Microseconds()
	t.sums.Replication += take(left)
}

// Sums returns the sums over all writes since the start.
func (t *Tracker) Sums() Phases {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sums
}
