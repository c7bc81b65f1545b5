package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// servedAt returns a blocking pop of m that a push has served. Every node has applied the push.
func servedAt(s *simtest.Sim, m *simtest.Member) *simtest.Pending {
	s.T.Helper()
	w := startWaiters(s, m, 1)[0]
	s.MustWrite("RPUSH", "list", "a")
	wantWrite(s, w, command.Applied, "*2", "$list", "$a")
	awaitApplied(s)
	return w
}

// awaitApplied waits until all nodes have caught up.
func awaitApplied(s *simtest.Sim) {
	index := s.WaitLeader().Node().Machine().Index()
	s.WaitFor("all nodes to catch up", 10*time.Second, func() bool {
		return !slices.ContainsFunc(s.Up(), func(m *simtest.Member) bool { return m.Node().Machine().Index() < index })
	})
}

// An element goes back once, for a client of any node, whoever has looked and whichever member is down.
func TestPutBackAtAnyNode(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		for _, at := range s.Up() {
			w, other := servedAt(s, at), restOf(s, at)[0]
			wantList(s)
			other.Crash()
			for range 2 { // The second one must have no effect.
				if !w.PutBack(time.Minute) {
					t.Errorf("%s has given the put-back up", at.ID)
				}
			}
			other.Start()
			wantList(s, "a")
			s.MustWrite("DEL", "list")
			awaitApplied(s)
		}
	})
}

// The client gets UNKNOWN while its pop is in the leader's log, and that entry may commit later.
func TestPopThatCommitsAfterItsClientWasToldUnknownGoesBack(t *testing.T) {
	runCluster(t, 2, forwarding, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("RPUSH", "list", "a", "b")
		l := s.WaitLeader()
		f := restOf(s, l)[0]
		f.Crash()
		if got := l.Write("LPOP", "list"); got.Outcome != command.Unknown {
			t.Fatalf("the pop has ended with %+v", got)
		}
		popped := l.Node().Machine().Index() + 1
		f.Start()
		s.WaitFor("the pop and its put-back", time.Minute, func() bool {
			got, _ := l.Read(simtest.Stale, "LLEN", "list")
			return l.Node().Machine().Index() > popped+1 && slices.Equal(got, []string{":2"})
		})
		wantList(s, "a", "b")
	})
}
