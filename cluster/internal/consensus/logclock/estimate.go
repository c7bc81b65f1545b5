package logclock

import (
	"sync"
	"time"
)

// Estimate tells what log time has probably become while no entry has arrived. Log time moves only with entries, so a
// follower without a leader would otherwise serve expired keys for as long as the outage lasts.
//
// The estimate is the newest stamp that the node has applied, plus the time that has elapsed since. For example, a
// follower applies an entry of 12:00:00 and is then cut off. Ten minutes later the estimate is 12:10:00, whatever its
// wall clock says.
//
// When that follower catches up, it applies the entries of 12:00:01 and so on, and expired keys would come back for a
// moment. So the estimate does not fall below what earlier stamps imply. But log time can also run slower than elapsed
// time, and the earlier stamps then imply too much for good. So they count only up to the time of the voters' clocks.
//
// The zero value is ready, and safe for concurrent use.
type Estimate struct {
	mu    sync.Mutex
	stamp int64 // the newest one applied, in Unix milliseconds
	// newestZero is the log time at elapsed time zero that follows from stamp. highestZero is the highest such value.
	newestZero, highestZero int64
}

// Applied must be told the log time whenever the node has applied entries or loaded a snapshot.
func (e *Estimate) Applied(stamp int64, elapsed time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if stamp == e.stamp { // Some entries have no stamp of their own, and do not say that time has stood still.
		return
	}
	e.stamp = stamp
	e.newestZero = stamp - elapsed.Milliseconds()
	e.highestZero = max(e.highestZero, e.newestZero)
}

// Forget must precede Applied after a correction of log time, since the earlier stamps then imply nothing.
func (e *Estimate) Forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stamp, e.highestZero = 0, 0
}

// At returns the estimate in Unix milliseconds. agreed is the result of Clock.Time.
func (e *Estimate) At(elapsed time.Duration, agreed time.Time) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	floor := min(e.highestZero+elapsed.Milliseconds(), agreed.UnixMilli())
	return max(e.newestZero+elapsed.Milliseconds(), floor)
}
