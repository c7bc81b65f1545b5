package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests break guarantees on purpose, to prove that the harness detects violations.

// These are the violations that some tests cause on purpose.
var (
	// twoHistories are those of nodes that have gone on from one entry in two ways.
	twoHistories = []string{
		"was applied as of term", "the state machines of", "two entries at index", "follows term", "others of that term from",
		"has made entries", "two leaders of term",
	}
	// lostWrites are those that the clients of the workload then see.
	lostWrites = []string{"has lost line", "its reply was", "INCR replied", "swaps were acknowledged", "counter is"}
)

// Nodes that acknowledge unsynced writes lose them when all crash.
//
//test:harness
func TestHarnessFindsUnsyncedLogs(t *testing.T) {
	testenv.FullOnly(t, "TestChaos")
	found := 0
	for range 5 {
		runCluster(t, 3, simtest.Options{Tune: smallLogs, Supervised: true, Expected: slices.Concat(twoHistories, lostWrites)}, func(t testing.TB, s *simtest.Sim) {
			for _, m := range s.Members() {
				m.Disk().Lazy()
			}
			w := startWorkload(s, 5, simtest.Strong)
			for range 3 {
				time.Sleep(2 * time.Second)
				s.CrashAll()
				startAll(s)
				s.WaitLeader()
			}
			time.Sleep(2 * epochTime) // the journals are verified
			w.end()
			w.check()
			found += len(s.Violations())
		})
		if found > 0 {
			return
		}
	}
	t.Error("no lost write was found")
}

// Unconfirmed reads are not linearizable.
//
//test:harness
func TestHarnessFindsStaleReads(t *testing.T) {
	testenv.FullOnly(t, "TestChaos")
	for range 5 {
		var w *workload
		runCluster(t, 3, simtest.Options{Tune: smallLogs, Supervised: true}, func(t testing.TB, s *simtest.Sim) {
			w = startWorkload(s, 5, simtest.Stale)
			s.InjectFaults(20*time.Second, simtest.LinkFaults)
			w.end()
		})
		if w.history.Verdict() != "" {
			return
		}
	}
	t.Error("no stale read was found")
}

// A client that retries after an unknown outcome writes twice.
//
//test:harness
func TestHarnessFindsRetries(t *testing.T) {
	shortTimeout := func(_ string, c *cluster.Config) {
		c.WriteTimeout = func() time.Duration { return 50 * time.Millisecond }
	}
	runCluster(t, 3, simtest.Options{Tune: shortTimeout}, func(t testing.TB, s *simtest.Sim) {
		w, l := newWorkload(s, simtest.Strong), s.WaitLeader()
		s.Net.SetDelay(200*time.Millisecond, 201*time.Millisecond) // The entry is committed after its timeout.
		if got := l.Write("INCR", "counter"); got.Outcome != command.Unknown {
			t.Fatalf("%+v", got)
		}
		s.Net.SetDelay(0, time.Millisecond)
		s.WaitConverged()
		w.incr("again") // as if the first had not happened
		w.end()
		if w.number("counter") <= w.incrs+w.incrsUnknown {
			t.Error("no write was made twice")
		}
	})
}

// expectViolation runs f on a healthy cluster and requires a violation that mentions what.
func expectViolation(t *testing.T, what string, f func(s *simtest.Sim, w *workload)) {
	t.Helper()
	runCluster(t, 3, simtest.Options{Tune: smallLogs, Expected: []string{what}, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		w := newWorkload(s, simtest.Strong)
		f(s, w)
		w.end()
		if !slices.ContainsFunc(s.Violations(), func(v string) bool { return strings.Contains(v, what) }) {
			t.Errorf("no violation says %q: %q", what, s.Violations())
		}
	})
}

// An element is lost if a node fails to notice that a blocked client has left.
//
//test:harness
func TestHarnessFindsLostElements(t *testing.T) {
	expectViolation(t, "is gone", func(s *simtest.Sim, w *workload) {
		l, q := s.WaitLeader(), newQueues(w)
		l.ProposeBlocking("BLPOP", "jobs", "0")
		s.WaitFor("the call to wait", time.Second, func() bool { return l.Node().Machine().BlockedCount() == 1 })
		q.lose(0, l)
		time.Sleep(time.Millisecond)
		q.push(0, l)
		w.end()
		q.check()
	})
}

// Keys expire early if all clocks are ahead.
//
//test:harness
func TestHarnessFindsWrongTime(t *testing.T) {
	expectViolation(t, "before its time", func(s *simtest.Sim, w *workload) {
		for _, m := range s.Members() {
			m.Clock.Set(10 * time.Second)
		}
		time.Sleep(15 * time.Second)
		w.wg.Go(w.checkExpiry)
		time.Sleep(5 * time.Second)
	})
}

// An election is reported when the cluster is meant to be steady.
//
//test:harness
func TestHarnessFindsElections(t *testing.T) {
	expectViolation(t, "was running", func(s *simtest.Sim, _ *workload) {
		s.RequireStableLeader()
		l := s.WaitLeader()
		isolate(s, l)
		s.WaitOtherLeader(l)
	})
}

// The harness can make a follower acknowledge a write before the leader applies it, which exposes reads that trust the
// leader's applied index.
//
//test:harness
func TestHarnessSlowsAppliers(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		l, f := s.WaitLeader(), follower(s)
		l.SlowApplier(100 * time.Millisecond)
		for i := range 100 {
			value := fmt.Sprint(i)
			l.Propose(simtest.Call("INCR", "other"))
			if f.Write("SET", "k", value).Outcome != command.Applied {
				continue
			}
			if got, err := l.Read(simtest.Stale, "GET", "k"); err == nil && got[0] != "$"+value {
				return
			}
		}
		t.Error("the leader had always applied what a follower acknowledged")
	})
}
