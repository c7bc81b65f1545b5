package catchup

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

const roundTrip = time.Millisecond

// follower applies, at the end of each round, what the leader had committed at its beginning.
type follower struct {
	committed, applied, rounds atomic.Int64
	leaderless, stuck          atomic.Bool
}

func (f *follower) LinkUp() (bool, time.Duration) { return !f.leaderless.Load(), 0 }

func (f *follower) ConfirmFollowerRead(ctx context.Context) error {
	if f.leaderless.Load() {
		return command.ErrLeaderUnknown
	}
	f.rounds.Add(1)
	index := f.committed.Load()
	if f.stuck.Load() {
		<-ctx.Done()
		return command.ErrReadTimeout
	}
	time.Sleep(roundTrip)
	f.applied.Store(index)
	return nil
}

func start(t *testing.T) (*follower, *Barrier) {
	f := &follower{}
	return f, New(t.Context(), f)
}

// login commits a change, and reports whether the follower has it after Wait.
func (f *follower) login(t *testing.T, b *Barrier) (seen bool) {
	index := f.committed.Add(1)
	b.Wait(t.Context())
	return f.applied.Load() >= index
}

func TestLoginsShareRounds(t *testing.T) {
	for wrong, period := range map[bool]time.Duration{false: roundTrip, true: slowPause} {
		synctest.Test(t, func(t *testing.T) {
			f, b := start(t)
			began := time.Now()
			var clients sync.WaitGroup
			for range 1000 {
				time.Sleep(roundTrip / 7) // Most arrive in the middle of a round.
				clients.Go(func() {
					if !f.login(t, b) {
						t.Error("a login has missed an earlier change")
					}
					if wrong {
						b.SlowDown()
					}
				})
			}
			clients.Wait()
			if rounds := f.rounds.Load(); rounds > int64(time.Since(began)/period)+2 {
				t.Errorf("wrong passwords %t: %d rounds in %v", wrong, rounds, time.Since(began))
			}
		})
	}
}

func TestWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, b := start(t)
		f.leaderless.Store(true)
		time.AfterFunc(roundTimeout/2, func() { f.leaderless.Store(false) })
		if !f.login(t, b) {
			t.Error("a short election was not awaited")
		}
		f.leaderless.Store(true)
		for _, want := range []time.Duration{roundTimeout, 0, 0} {
			began := time.Now()
			if behind := b.Wait(t.Context()); behind || time.Since(began) != want {
				t.Errorf("behind %t after %v, want %v", behind, time.Since(began), want)
			}
		}
		f.leaderless.Store(false)
		if !f.login(t, b) {
			t.Error("the first login under the new leader has missed a change")
		}
	})
}

func TestBehindTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, b := start(t)
		for _, stuck := range []bool{true, true, false} {
			f.stuck.Store(stuck)
			if behind := b.Wait(t.Context()); behind != stuck {
				t.Errorf("behind %t, stuck %t", behind, stuck)
			}
		}
	})
}
