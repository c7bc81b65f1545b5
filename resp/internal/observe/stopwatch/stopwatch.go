// Package stopwatch measures how long the calls of one client execute (docs/adr/0081).
//
// The state machine has no clock, but it tells the writer of a client's replies where each call begins and ends. A
// Watch is part of that writer and has the same owner, so only the client's node measures, and no result depends on it.
package stopwatch

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

var epoch = time.Now()

// Monotonic is the real clock of a Watch. It costs half as much as time.Now, which also reads the time of day.
func Monotonic() time.Duration { return time.Since(epoch) }

// Watch times one call after another.
type Watch struct {
	// Clock is nil if nothing is to be measured.
	Clock func() time.Duration

	started  time.Duration
	running  bool
	skipNext bool
	charged  time.Duration
	// groupLeft counts the calls of a group that have not ended, and untimed those that have ended since started.
	groupLeft, untimed int
}

// A call with more arguments, or with a larger reply, may be slow whatever its command.
const (
	quickArgsMax       = 8
	quickReplyBytesMax = 4 << 10
)

// Quick reports whether a call takes so little time that reading the clock for it would be a noticeable cost.
func Quick(spec *command.Spec, args [][]byte) bool {
	return len(args) <= quickArgsMax && spec.Module == "" && (spec.Is(command.Fast) || spec.Name == "set")
}

// Group lets the next calls share one measurement. They must be Quick, and run with no wait between them.
func (w *Watch) Group(calls int) { w.groupLeft = calls }

// Skip leaves the next call unmeasured. Its caller may Charge it instead.
func (w *Watch) Skip() { w.skipNext = true }

// Charge adds to the time of the current call.
func (w *Watch) Charge(d time.Duration) { w.charged += d }

// Exclude takes a wait out of the time of the current call.
func (w *Watch) Exclude(d time.Duration) { w.started += d }

// Start begins a call. A blocked call begins anew with each attempt, so only the last one counts.
func (w *Watch) Start() {
	if w.untimed == 0 {
		w.restart()
	}
}

func (w *Watch) restart() {
	w.running = w.Clock != nil && !w.skipNext
	w.skipNext = false
	if w.running {
		w.started = w.Clock()
	}
}

// Stop ends a call. It returns the time of each of the last so many calls, which are none while a group goes on.
func (w *Watch) Stop(replyBytes int) (each time.Duration, calls int) {
	w.groupLeft = max(w.groupLeft-1, 0)
	quick := replyBytes <= quickReplyBytesMax
	if w.running && quick && w.groupLeft > 0 {
		w.untimed++
		return 0, 0
	}
	took := w.charged
	if w.running {
		took += max(w.Clock()-w.started, 0)
	}
	calls = 1
	if quick { // Otherwise the large reply has taken nearly all of the time.
		calls += w.untimed
	}
	*w = Watch{Clock: w.Clock, groupLeft: w.groupLeft}
	return took / time.Duration(calls), calls
}

// Reset forgets the current call and group.
func (w *Watch) Reset() { *w = Watch{Clock: w.Clock} }
