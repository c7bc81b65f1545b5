package lifecycle

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// The function must not run on the caller's goroutine, which may hold a lock that it needs.
func TestGoAfterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		g.Wait()
		returned, inTime := make(chan struct{}), false
		g.Go(func() {
			select {
			case <-returned:
				inTime = true
			case <-time.After(time.Hour):
			}
		})
		close(returned)
		synctest.Wait()
		if !inTime {
			t.Error("the function has not run beside its caller")
		}
	})
}

func TestWaitEndsLoopsAndSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, calls, slept := New(), 0, true
		g.Go(func() { g.Every(func() time.Duration { return time.Second }, func() { calls++ }) })
		g.Go(func() { slept = g.Sleep(t.Context(), time.Hour) })
		time.Sleep(3500 * time.Millisecond)
		g.Wait()
		if calls != 3 || slept {
			t.Errorf("%d calls, and the sleep returned %v", calls, slept)
		}
	})
}

// dropped is a future that Raft does not resolve.
type dropped chan struct{}

func (d dropped) Error() error {
	<-d
	return nil
}

func TestAwaitGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := New(), make(dropped)
		defer close(f)
		if err := g.Await(f, time.Second); !errors.Is(err, command.ErrWriteTimeout) {
			t.Error(err)
		}
		g.Wait()
		if err := g.Await(f, time.Second); !errors.Is(err, command.ErrClosed) {
			t.Error(err)
		}
	})
}
