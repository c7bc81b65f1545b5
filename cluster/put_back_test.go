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

// awaitApplied waits until all nodes have caught up. WaitConverged would look at their data.
func awaitApplied(s *simtest.Sim) {
	index := s.WaitLeader().Node().Machine().Index()
	s.WaitFor("all nodes to catch up", 10*time.Second, func() bool {
		return !slices.ContainsFunc(s.Up(), func(m *simtest.Member) bool { return m.Node().Machine().Index() < index })
	})
}

func wantPutBack(s *simtest.Sim, w *simtest.Pending, want command.Outcome, list ...string) {
	s.T.Helper()
	if got := w.PutBack("LPUSH", "list", "a"); got != want {
		s.T.Errorf("the outcome of the put-back is %v, want %v", got, want)
	}
	wantList(s, list...)
	s.MustWrite("DEL", "list")
}

// An element goes back, for a client of any node, unless a client of any node has looked.
func TestPutBackUnlessSeen(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		for _, at := range s.Up() {
			wantPutBack(s, servedAt(s, at), command.Applied, "a")
			for _, reader := range s.Up() {
				w := servedAt(s, at)
				if _, err := reader.Read(simtest.Stale, "LLEN", "list"); err != nil {
					t.Fatal(err)
				}
				wantPutBack(s, w, command.Refused)
			}
		}
	})
}

// A member that cannot be asked, or that has forgotten its reads in a restart, may have shown the pop.
func TestPutBackNeedsEveryMember(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		f := restOf(s, l)[0]
		w := servedAt(s, l)
		f.Restart(0)
		awaitApplied(s)
		wantPutBack(s, w, command.Refused)

		w = servedAt(s, l)
		f.Crash()
		wantPutBack(s, w, command.Refused)
		f.Start()
	})
}

// Writes to other keys do not prevent a put-back, and a reader that races with it sees one outcome only.
func TestPutBackBesideOtherClients(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		l, outcomes := s.WaitLeader(), map[command.Outcome]int{}
		for round := range 40 {
			w, reader := servedAt(s, l), s.Up()[round%3]
			read, written := make(chan []string), make(chan struct{})
			go func() {
				defer close(written)
				for range 10 {
					l.Write("INCR", "other")
				}
			}()
			go func() {
				time.Sleep(time.Duration(round) * time.Millisecond / 2)
				got, _ := reader.Read(simtest.Stale, "LLEN", "list")
				read <- got
			}()
			outcome := w.PutBack("LPUSH", "list", "a")
			outcomes[outcome]++
			want := map[command.Outcome]string{command.Applied: ":1", command.Refused: ":0"}[outcome]
			if got := <-read; !slices.Equal(got, []string{want}) {
				t.Errorf("round %d: the outcome is %v, and %s has read %q", round, outcome, reader.ID, got)
			}
			<-written
			s.MustWrite("DEL", "list")
		}
		if outcomes[command.Applied] == 0 || outcomes[command.Refused] == 0 {
			t.Errorf("the reader has not raced with the put-back: %v", outcomes)
		}
	})
}
