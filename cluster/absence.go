package cluster

import (
	"sync"
	"time"
)

// An absenceTracker knows whether a follower has caught up since it was last frozen or cut off. Until it has, it may
// need a snapshot, which would leave the outcome of every write that it has forwarded unknown.

// frozenGapMin is the gap between two ticks from which the process counts as having been frozen.
const frozenGapMin = time.Second

// absenceTracker is safe for concurrent use. The zero value has never been absent.
type absenceTracker struct {
	mu       sync.Mutex
	lastTick time.Time
	// absences counts the ticks that found the node absent. madeUp is that count as of the last successful check.
	absences, madeUp uint64
	checking         bool
}

// Tick must be called several times a second. If it returns a function, the caller must find out whether the node has
// all that is committed, and pass it the answer.
func (t *absenceTracker) Tick(now time.Time, cutOff bool) (checked func(caughtUp bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if cutOff || t.frozenLocked(now) {
		t.absences++
	}
	t.lastTick = now
	if cutOff || t.checking || t.madeUp == t.absences {
		return nil
	}
	t.checking = true
	absences := t.absences
	return func(caughtUp bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.checking = false
		if caughtUp {
			t.madeUp = absences
		}
	}
}

// MayLag reports whether the node has been absent, and has not caught up since. It does not wait for the tick that
// follows a freeze, because clients' commands may come first.
func (t *absenceTracker) MayLag(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.madeUp != t.absences || t.frozenLocked(now)
}

func (t *absenceTracker) frozenLocked(now time.Time) bool {
	return !t.lastTick.IsZero() && now.Sub(t.lastTick) > frozenGapMin
}
