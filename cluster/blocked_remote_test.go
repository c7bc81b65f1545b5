package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// forwardedWaiter starts a blocking pop on a follower, and waits until it is blocked on the leader.
func forwardedWaiter(s *simtest.Sim, l, f *simtest.Member) *simtest.Pending {
	s.T.Helper()
	w := f.ProposeBlocking("BLPOP", "list", "0")
	s.WaitFor("the call to wait", time.Second, func() bool { return l.Node().Machine().BlockedCount() == 1 })
	return w
}

// The blocked clients of a crashed follower consume nothing, whether or not it restarts.
//
//test:race
func TestWaitersOfADeadFollower(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		f := restOf(s, l)[0]
		for _, back := range []bool{true, false} {
			forwardedWaiter(s, l, f)
			f.Crash()
			if back {
				f.Start()
			}
			s.WaitFor("the end of the wait", time.Second, func() bool { return l.Node().Machine().BlockedCount() == 0 })
			s.MustWrite("RPUSH", "list", "a")
			wantList(s, "a")
			s.MustWrite("DEL", "list")
		}
		f.Start()
		s.WaitConverged()
	})
}

// The leader unblocks the clients of an unreachable follower. Once it is back, they learn that nothing was consumed.
//
//test:race
func TestWaitersOfAFollowerCutOff(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		f := restOf(s, l)[0]
		stays, leaves := forwardedWaiter(s, l, f), f.ProposeBlocking("BLPOP", "list", "0")
		s.WaitFor("both to wait", time.Second, func() bool { return l.Node().Machine().BlockedCount() == 2 })
		isolate(s, f)
		leaves.Unblock(command.UnblockTimeout)
		s.WaitFor("the end of the waits", 2*time.Second, func() bool { return l.Node().Machine().BlockedCount() == 0 })
		s.MustWrite("RPUSH", "list", "a")
		wantWrite(s, leaves, command.Unknown) // its timeout cannot reach the log
		s.Net.Heal()
		if got := stays.Wait(); got.Outcome != command.Applied || len(got.Replies) != 0 { // resp supplies the error
			t.Errorf("the client that stayed was told %+v", got)
		}
		wantList(s, "a")
		s.WaitConverged()
	})
}

//test:race
func TestWaitersOfALiveFollowerStayBlocked(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		w := forwardedWaiter(s, l, restOf(s, l)[0])
		time.Sleep(testenv.Size(15*time.Second, time.Minute))
		s.MustWrite("RPUSH", "list", "a")
		wantWrite(s, w, command.Applied, "*2", "$list", "$a")
	})
}

// A write accepted right after a client has left must not serve it.
func TestDisconnectedWaiterIsNotServed(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		for range 40 {
			w := startWaiters(s, l, 1)[0]
			time.Sleep(s.Between(0, 8*time.Millisecond))
			w.Unblock(command.UnblockGone)
			if push := l.Write("RPUSH", "list", "a"); !slices.Equal(push.Replies, []string{":1"}) {
				t.Fatalf("the push: %+v", push)
			}
			if got := w.Wait(); len(got.Replies) > 0 {
				t.Fatalf("the client that had left got %q", got.Replies)
			}
			wantList(s, "a")
			s.MustWrite("DEL", "list")
		}
	})
}

// A removed node receives no more entries. This one has stopped taking them before the leader could end its waits, so
// it fails its blocked calls as unknown.
//
//test:race
func TestWaitersOfARemovedNode(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		f := restOf(s, l)[0]
		w := forwardedWaiter(s, l, f)
		f.Node().StopTakingEntries()
		testenv.Must(t, l.Node().Admin(context.Background(), cluster.AdminRequest{Op: cluster.OpRemove, Node: f.ID}))
		wantWrite(s, w, command.Unknown)
		s.WaitFor("the end of the wait", 2*time.Second, func() bool { return l.Node().Machine().BlockedCount() == 0 })
	})
}
