package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const testStallLimit = 2 * time.Second

func quickStall(_ string, c *cluster.Config) { c.StallLimit = testStallLimit }

// A leader with a hung disk fails in time without acknowledging its writes, and is replaced whether or not its process
// exits.
func TestStalledLeader(t *testing.T) {
	for _, keep := range []bool{false, true} {
		t.Run(fmt.Sprint("process stays ", keep), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Tune: quickStall, KeepFailed: keep}, func(t testing.TB, s *simtest.Sim) {
				s.WaitConverged()
				// An expiring key blocks cron on the disk, which must not block the watchdog.
				s.MustWrite("SET", "due", "v", "PX", "50")
				l := s.WaitLeader()
				l.Disk().Hang()
				stalled := time.Now()
				var inflight []*simtest.Pending
				for i := range 10 {
					inflight = append(inflight, l.Propose(simtest.Call("SET", fmt.Sprint("k", i), "v")))
					time.Sleep(20 * time.Millisecond)
				}
				s.WaitFor("the leader to give up", 2*testStallLimit, func() bool { return l.Fatal() != nil })
				if took := time.Since(stalled); took > testStallLimit+500*time.Millisecond {
					t.Errorf("it took %s", took)
				}
				if !errors.Is(l.Fatal(), command.ErrFailed) {
					t.Errorf("reason: %v", l.Fatal())
				}
				for i, f := range inflight {
					if w := f.Wait(); w.Outcome == command.Applied {
						t.Errorf("write %d: %+v", i, w)
					}
				}
				next := s.WaitOtherLeader(l)
				t.Logf("%s leads %s after the stall", next.ID, time.Since(stalled))
				if took := time.Since(stalled); took > testStallLimit+3*time.Second {
					t.Errorf("another leader after %s", took)
				}
				s.MustWrite("SET", "after", "v")
				if keep {
					if w := l.Write("SET", "late", "v"); w.Outcome != command.Refused || !errors.Is(w.Err, command.ErrFailed) {
						t.Errorf("a write to the failed node: %+v", w)
					}
					if got, err := l.Read(simtest.Strong, "GET", "after"); err == nil {
						t.Errorf("the failed node served %v", got)
					}
				}
				l.Crash()
				l.Start()
				s.WaitConverged()
			})
		})
	}
}

// The first failed write stops a leader or follower, and the others continue.
func TestFailedWrite(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				stop := writeContinuously(s)
				m := s.WaitLeader()
				if role == "follower" {
					m = follower(s)
				}
				m.Disk().FailNextWrite()
				s.WaitFor("the node to give up", time.Second, func() bool { return m.Fatal() != nil })
				if !errors.Is(m.Fatal(), simtest.ErrDisk) {
					t.Errorf("reason: %v", m.Fatal())
				}
				s.WaitOtherLeader(m)
				time.Sleep(2 * time.Second)
				w, longest := stop()
				t.Logf("%s, longest pause %s", w, longest)
				w.checkCounter()
				m.Start()
				s.WaitConverged()
			})
		})
	}
}

// A slow disk is not mistaken for a stalled one.
func TestSlowDisks(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: quickStall}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range s.Members() {
			m.Disk().SetDelay(40 * time.Millisecond)
		}
		stop := writeContinuously(s)
		time.Sleep(10 * time.Second)
		w, longest := stop()
		t.Logf("%s, longest pause %s", w, longest)
		for _, m := range s.Members() {
			if m.Fatal() != nil {
				t.Errorf("%s gave up: %v", m.ID, m.Fatal())
			}
		}
		w.checkCounter()
	})
}

// An entry from a newer version stops the node, which then serves no reads and takes no snapshots.
func TestUnknownEntry(t *testing.T) {
	runCluster(t, 1, simtest.Options{KeepFailed: true}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := l.Propose(command.Call{Args: [][]byte{[]byte("FROM-THE-FUTURE")}}, simtest.Call("SET", "k", "v")).Wait()
		if w.Outcome != command.Unknown {
			t.Errorf("%+v", w)
		}
		s.WaitFor("the node to give up", time.Second, func() bool { return l.Fatal() != nil })
		s.WaitFor("the node to stop serving", time.Second, func() bool { return !l.Node().Leading() })
		if got, err := l.Read(simtest.Strong, "EXISTS", "k"); err == nil {
			t.Errorf("it serves %v", got)
		}
		if err := l.Node().Snapshot(); err == nil {
			t.Error("it takes snapshots")
		}
	})
}

// A voter must keep its promise across a restart, because the isolated leader still serves lease reads.
func TestLeaseRestart(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "old")
		s.WaitConverged()
		for range testenv.Size(8, 20) {
			l := s.WaitLeader()
			promising, waiting := restOf(s, l)[0], restOf(s, l)[1]
			value := fmt.Sprint(time.Now().UnixNano())
			// One follower is cut off and soon campaigns. The other keeps promising until it restarts.
			s.Net.Cut(l.ID, waiting.ID)
			time.Sleep(s.Between(300*time.Millisecond, 600*time.Millisecond))
			_ = l.Node().ConfirmLease()
			s.Net.Cut(l.ID, promising.ID)
			promising.Crash()
			promising.Start()
			written := make(chan bool, 1)
			go func() {
				w := waiting.Write("SET", "k", value)
				for end := time.Now().Add(5 * time.Second); w.Outcome == command.Refused && time.Now().Before(end); {
					time.Sleep(time.Millisecond)
					if n := s.Leader(); n != nil && n != l {
						w = n.Write("SET", "k", value)
					}
				}
				written <- w.Outcome == command.Applied
			}()
			for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
				done := len(written) > 0
				if got, err := l.Read(simtest.Lease, "GET", "k"); err == nil && done && got[0] != "$"+value {
					t.Fatalf("the old leader served %v by its lease after %s was acknowledged", got, value)
				}
			}
			<-written
			s.Net.Heal()
			s.WaitConverged()
		}
	})
}
