package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A deposed leader that returns in time learns from its log whether its write has taken effect.
func TestDeposedLeaderLearnsTheOutcome(t *testing.T) {
	for _, tt := range []struct {
		name                string
		replicated, forward bool
		want                command.Outcome
	}{
		{"replicated", true, false, command.Applied},
		{"overwritten", false, false, command.Refused},
		{"overwritten and forwarded", false, true, command.Applied},
	} {
		t.Run(tt.name, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Forward: tt.forward}, func(t testing.TB, s *simtest.Sim) {
				s.MustWrite("SET", "k", "0")
				s.WaitConverged()
				old := s.WaitLeader()
				if !tt.replicated {
					isolate(s, old)
				}
				for _, m := range restOf(s, old) {
					s.Net.CutOneWay(m.ID, old.ID)
				}
				w := old.Propose(simtest.Call("INCR", "k"))
				time.Sleep(10 * time.Millisecond)
				isolate(s, old)
				next := s.WaitOtherLeader(old)
				s.WaitFor("the step down", 5*time.Second, func() bool { return !old.Node().Leading() })
				s.Net.Heal()
				got, want := w.Wait(), "$1"
				if tt.want == command.Refused {
					want = "$0"
				}
				s.WaitConverged()
				if v := value(s, next, simtest.Strong); got.Outcome != tt.want || v != want {
					t.Errorf("%+v, and the value is %s", got, v)
				}
			})
		})
	}
}

// A snapshot may or may not contain a deposed leader's write, so the next term must not make it pass for refused.
func TestDeposedLeaderGetsASnapshot(t *testing.T) {
	opts := simtest.Options{Tune: func(_ string, c *cluster.Config) {
		c.TrailingLogs, c.WriteTimeout = 1, func() time.Duration { return time.Hour }
	}}
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		old := s.WaitLeader()
		for _, m := range restOf(s, old) {
			s.Net.CutOneWay(m.ID, old.ID)
		}
		w := old.Propose(simtest.Call("INCR", "k"))
		time.Sleep(10 * time.Millisecond)
		isolate(s, old)
		next := s.WaitOtherLeader(old)
		s.WaitFor("the step down", 5*time.Second, func() bool { return !old.Node().Leading() })
		fill(s, "other", 10)
		if err := next.Node().Snapshot(); err != nil {
			t.Fatal(err)
		}
		s.Net.Heal()
		if !w.CompletesWithin(time.Minute) || w.Wait().Outcome != command.Unknown {
			t.Error("the write did not end as unknown")
		}
	})
}

func shortWriteTimeout(_ string, c *cluster.Config) {
	c.WriteTimeout = func() time.Duration { return time.Second }
	c.BatchInflight = 2
}

// Writes that are committed behind a long command wait for it, and so do those that queue up behind them.
func TestWritesWaitForALongApply(t *testing.T) {
	for _, atLeader := range []bool{true, false} {
		t.Run(fmt.Sprint("at the leader ", atLeader), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Tune: shortWriteTimeout, Forward: true}, func(t testing.TB, s *simtest.Sim) {
				m := follower(s)
				if atLeader {
					m = s.WaitLeader()
				}
				long := command.NewProposal(command.Discard)
				long.AddCall(0, simtest.Call("SET", "k", "0").Args)
				long.Forward, long.Ended = true, func() { time.Sleep(15 * time.Second) } // on the apply goroutine
				m.Node().Propose(long)
				var writes []*simtest.Pending
				for range 10 {
					time.Sleep(50 * time.Millisecond)
					writes = append(writes, m.Propose(simtest.Call("INCR", "k")))
				}
				for _, w := range writes {
					if got := w.Wait(); got.Outcome != command.Applied {
						t.Errorf("%+v", got)
					}
				}
			})
		})
	}
}

// A forwarded write that the leader has applied waits for the follower's disk, but not for ever.
func TestCommittedWriteWaitsForTheFollower(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: shortWriteTimeout, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		f := follower(s)
		f.Disk().Hang()
		w := f.Propose(simtest.Call("INCR", "k"))
		time.Sleep(3 * time.Second)
		f.Disk().Unhang()
		if got := w.Wait(); got.Outcome != command.Applied {
			t.Errorf("%+v", got)
		}

		for _, m := range restOf(s, s.WaitLeader()) {
			s.Admin(op(cluster.OpDemote, m.ID))
		}
		s.WaitConverged()
		s.Net.SetRate(1) // Only entries are slowed, so the leader's answer arrives.
		if got := f.Write("INCR", "k"); got.Outcome != command.Unknown || !errors.Is(got.Err, command.ErrWriteTimeout) {
			t.Errorf("%+v", got)
		}
	})
}
