package retry

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const defaultPause = 100 * time.Millisecond

// Forever is the Patience of a Loop that only its context ends.
const Forever time.Duration = 1<<63 - 1

// ErrProgress is what a try returns when the work is unfinished but has advanced. The patience begins anew, and the
// next try follows at once.
var ErrProgress = errors.New("in progress")

// ErrGaveUp matches the error of a Loop that has run out of patience. That error reads like the last failure.
var ErrGaveUp = errors.New("gave up")

type gaveUp struct{ error }

func (e gaveUp) Unwrap() error      { return e.error }
func (gaveUp) Is(target error) bool { return target == ErrGaveUp }

// Loop repeats an operation while its failure may pass. It gives up once both Patience and Tries are used up without
// progress. It belongs to one goroutine.
type Loop struct {
	Patience time.Duration
	Tries    int
	// Pause is the time between two tries, by default 100 ms. If PauseMax is higher, it grows by a tenth of the time
	// that the loop has run.
	Pause, PauseMax time.Duration
	// Idempotent allows another try after an unknown outcome. It is for reads, for writes that are safe to repeat, and
	// for tries that first find out what has become of the last one.
	Idempotent bool
	// OnRetry, if set, gets each failure that will be tried again, before the pause.
	OnRetry func(error)
	// Quiet is for a caller that itself says why it waits. Otherwise the failures go to terminal.Waiting.
	Quiet bool

	advancedAt time.Time
	failures   int
}

// Advanced lets the patience begin anew. It is for a try that has made progress and fails nevertheless.
func (l *Loop) Advanced() { l.advancedAt, l.failures = time.Now(), 0 }

// Run calls try until it succeeds or fails for good, and returns its last error. If ctx ends first, it returns the
// cause of that, unless a write that is not Idempotent has an unknown outcome.
func (l *Loop) Run(ctx context.Context, try func() error) error {
	start := time.Now()
	waitingSince := start
	l.Advanced()
	unsure := false
	for {
		err := try()
		verdict := Judge(err)
		unsure = unsure || verdict == Unknown
		switch {
		case err == nil, verdict == Unknown && !l.Idempotent:
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, ErrProgress):
			l.Advanced()
			waitingSince = time.Now()
			unsure = false
			continue
		case verdict == Lasting:
			return err
		}
		l.failures++
		if l.failures >= l.Tries && time.Since(l.advancedAt) >= l.Patience {
			if unsure { // A later refusal says nothing about the earlier try.
				err = Unsure(err)
			}
			return gaveUp{err}
		}
		if !l.Quiet {
			terminal.Waiting(ctx, waitingSince, err.Error())
		}
		if l.OnRetry != nil {
			l.OnRetry(err)
		}
		if !tick.Sleep(ctx, l.pause(time.Since(start))) {
			return context.Cause(ctx)
		}
	}
}

func (l *Loop) pause(elapsed time.Duration) time.Duration {
	least := cmp.Or(l.Pause, defaultPause)
	return max(least, min(least+elapsed/10, l.PauseMax))
}
