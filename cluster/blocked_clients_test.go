package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startWaiters starts n blocking pops on the leader, and waits until they are blocked on every node.
func startWaiters(s *simtest.Sim, l *simtest.Member, n int) []*simtest.Pending {
	s.T.Helper()
	var out []*simtest.Pending
	for i := range n {
		out = append(out, l.ProposeBlocking("BLPOP", "list", "0"))
		s.WaitFor("the call to wait", time.Second, func() bool {
			return !slices.ContainsFunc(s.Up(), func(m *simtest.Member) bool { return m.Node().Machine().BlockedCount() != i+1 })
		})
	}
	return out
}

func wantWrite(s *simtest.Sim, w *simtest.Pending, outcome command.Outcome, replies ...string) {
	s.T.Helper()
	if got := w.Wait(); got.Outcome != outcome || !slices.Equal(got.Replies, replies) {
		s.T.Errorf("%+v, want outcome %v and %q", got, outcome, replies)
	}
}

// wantList checks the list's contents on the current leader.
func wantList(s *simtest.Sim, want ...string) {
	s.T.Helper()
	var elems []string
	for _, e := range want {
		elems = append(elems, "$"+e)
	}
	w := s.MustWrite("LTRIM", "list", "0", "-1") // a barrier for earlier entries
	got, err := s.WaitLeader().Read(simtest.Strong, "LRANGE", "list", "0", "-1")
	if err != nil || !slices.Equal(got, append([]string{fmt.Sprint("*", len(want))}, elems...)) {
		s.T.Errorf("the list at index %d is %q, %v, want %q", w.Index, got, err, want)
	}
}

const unblockedByRole = "-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"

// Waiters are served in order, one element each, and are unblocked through the log.
//
//test:race
func TestWaitersAreServed(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := startWaiters(s, l, 4)
		w[1].Unblock(command.UnblockTimeout)
		wantWrite(s, w[1], command.Applied, "_*")
		w[2].Unblock(command.UnblockError)
		wantWrite(s, w[2], command.Applied, "-UNBLOCKED client unblocked via CLIENT UNBLOCK")
		s.MustWrite("RPUSH", "list", "a", "b", "c")
		wantWrite(s, w[0], command.Applied, "*2", "$list", "$a")
		wantWrite(s, w[3], command.Applied, "*2", "$list", "$b")
		w[3].Unblock(command.UnblockTimeout) // too late
		wantList(s, "c")
		s.WaitConverged()
	})
}

// The timeout fires before the call is logged.
func TestUnblockBeforeItWaits(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := l.ProposeBlocking("BLPOP", "list", "0")
		w.Unblock(command.UnblockTimeout)
		wantWrite(s, w, command.Applied, "_*")
		if n := l.Node().Machine().BlockedCount(); n != 0 {
			t.Errorf("%d calls wait", n)
		}
	})
}

// A new term unblocks waiters with an error, and they consume nothing.
//
//test:race
func TestWaitersAtTransfer(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := startWaiters(s, l, 2)
		testenv.Must(t, l.Node().TransferLeadership(context.Background(), ""))
		for _, p := range w {
			wantWrite(s, p, command.Applied, unblockedByRole)
		}
		s.WaitOtherLeader(l)
		s.MustWrite("RPUSH", "list", "a")
		wantList(s, "a")
		s.WaitConverged()
	})
}

// An isolated leader reports an unknown outcome to its waiters, and the new term consumes nothing for them.
//
//test:race
func TestWaitersOfAnIsolatedLeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := startWaiters(s, l, 2)
		isolate(s, l)
		for _, p := range w {
			wantWrite(s, p, command.Unknown)
		}
		s.WaitOtherLeader(l)
		s.MustWrite("RPUSH", "list", "a")
		s.Net.Heal()
		wantList(s, "a")
		s.WaitConverged()
	})
}

// Leadership is lost while a push is in flight. The waiter's outcome must agree with the fate of the element.
func TestWaiterServedByAnEntryInFlight(t *testing.T) {
	for seed := range uint64(10) {
		simtest.RunSeed(t, seed, simtest.Options{}, func(s *simtest.Sim) {
			s.Start(3)
			l := s.WaitLeader()
			w := startWaiters(s, l, 1)[0]
			push := l.Propose(simtest.Call("RPUSH", "list", "a"))
			time.Sleep(s.Between(0, 4*time.Millisecond))
			isolate(s, l)
			got := w.Wait()
			s.WaitOtherLeader(l)
			s.Net.Heal()
			s.WaitConverged()
			left, err := s.WaitLeader().Read(simtest.Strong, "LLEN", "list")
			testenv.Must(s.T, err)
			served := got.Outcome == command.Applied && slices.Equal(got.Replies, []string{"*2", "$list", "$a"})
			refused := got.Outcome == command.Applied && slices.Equal(got.Replies, []string{unblockedByRole})
			switch {
			case served && left[0] != ":0", !served && !refused && got.Outcome != command.Unknown:
				s.T.Errorf("the waiter was told %+v, the list has %s", got, left)
			case refused && left[0] == ":0" && push.Wait().Outcome == command.Applied:
				s.T.Errorf("the waiter was told that nothing was taken, and the element is gone")
			}
		})
	}
}

// A pop that times out before it commits has an unknown outcome, and a push that is already behind it in the log serves
// it. Its wait ends once it is applied, and what it has taken until then goes back.
func TestWaitersWithAnUnknownOutcome(t *testing.T) {
	hasty := func(_ string, c *cluster.Config) {
		c.WriteTimeout = func() time.Duration { return 300 * time.Millisecond }
	}
	runCluster(t, 3, simtest.Options{Tune: hasty}, func(t testing.TB, s *simtest.Sim) {
		l, w := s.WaitLeader(), newWorkload(s, simtest.Strong)
		q := newQueues(w)
		for _, m := range s.Members() {
			m.Disk().Hang()
		}
		pops := []*simtest.Pending{l.ProposeBlocking("BLPOP", "jobs", "0"), l.ProposeBlocking("BLPOP", "jobs", "0")}
		for _, pop := range pops {
			wantWrite(s, pop, command.Unknown)
			q.loseUnknown(0, l)
		}
		time.Sleep(time.Millisecond)
		time.AfterFunc(20*time.Millisecond, func() {
			for _, m := range s.Members() {
				m.Disk().Unhang()
			}
		})
		q.push(0, l)
		q.push(0, l)
		time.Sleep(time.Second)
		if got := elementsOf(q.final("LRANGE", "jobs")); !slices.Equal(got, []string{"e1", "e2"}) {
			t.Errorf("the queue has %q, want both elements", got)
		}
		w.end()
		q.check()
	})
}

// Snapshots include waiters, so a follower that installs one serves the same calls as the others.
//
//test:race
func TestWaitersCrossSnapshots(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		away := restOf(s, l)[0]
		away.Crash()
		var w []*simtest.Pending
		for range 3 {
			w = append(w, l.ProposeBlocking("BLPOP", "list", "0"))
		}
		for i := range 500 {
			s.MustWrite("SET", fmt.Sprint("k", i%10), "v")
		}
		testenv.Must(t, l.Node().Snapshot())
		away.Start()
		s.WaitConverged()
		if got := away.Node().Machine().BlockedCount(); got != 3 {
			t.Errorf("%d calls wait at the follower that was away", got)
		}
		s.MustWrite("RPUSH", "list", "a", "b")
		wantWrite(s, w[0], command.Applied, "*2", "$list", "$a")
		wantWrite(s, w[1], command.Applied, "*2", "$list", "$b")
		s.WaitConverged()
		w[2].Unblock(command.UnblockGone)
		w[2].Wait()
		s.WaitConverged()
	})
}

// Close completes all blocked calls.
//
//test:race
func TestWaitersOfAClosingNode(t *testing.T) {
	runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := startWaiters(s, l, 1)[0]
		testenv.Must(t, l.Node().Close())
		wantWrite(s, w, command.Unknown)
	})
}
