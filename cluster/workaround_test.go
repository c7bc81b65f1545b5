package cluster_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Each TestWorkaround test covers an open bug of hashicorp/raft. It shows the bug without the workaround, usually on
// the bare library, and its absence with it. A test also fails if the bug no longer shows, because the workaround can
// then be removed.

func withAndWithout(t *testing.T, without, with func(t *testing.T)) {
	t.Run("without", without)
	t.Run("with", with)
}

func bareLeader(s *simtest.Sim, all []*simtest.Bare) *simtest.Bare {
	s.T.Helper()
	var l *simtest.Bare
	s.WaitFor("a leader", 15*time.Second, func() bool {
		l = nil
		for _, b := range all {
			if b.IsLeader() && b.Wait(b.Raft.Barrier(0), time.Second) == nil {
				l = b
			}
		}
		return l != nil
	})
	return l
}

func mustApply(s *simtest.Sim, l *simtest.Bare, text string) {
	s.T.Helper()
	if err := l.Apply(text, 5*time.Second); err != nil {
		s.T.Fatalf("apply %q at %s: %v", text, l.ID, err)
	}
}

// A leader with a hung disk leads forever without completing a write (hashicorp/raft #503, #612, #614).
//
//test:workaround
func TestWorkaroundStalledStore(t *testing.T) {
	withAndWithout(t, func(t *testing.T) {
		simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
			all := s.StartBare(simtest.BareConfig{}, 3, 0)
			l := bareLeader(s, all)
			l.Disk().Hang()
			if err := l.Apply("x", testenv.Size(30*time.Second, 3*time.Minute)); !simtest.Unanswered(err) {
				s.T.Errorf("a write to a stalled disk ended: %v", err)
			}
			for _, b := range all {
				if b.IsLeader() != (b == l) {
					s.T.Errorf("long after the stall %s leads: %v", b.ID, b.IsLeader())
				}
			}
		})
	}, TestStalledLeader)
}

// A node that returns empty under its old ID helps elect a leader that lacks an acknowledged write.
//
//test:workaround
func TestWorkaroundLostData(t *testing.T) {
	withAndWithout(t, func(t *testing.T) {
		simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
			all := s.StartBare(simtest.BareConfig{}, 3, 0)
			l := bareLeader(s, all)
			rest := others(all, l)
			lost, behind := rest[0], rest[1]
			behind.Crash()
			mustApply(s, l, "acknowledged")
			l.Crash()
			lost.Crash()
			lost.Wipe()
			behind.Start()
			lost.Start()
			s.WaitFor("the node that is behind to lead", 10*time.Second, behind.IsLeader)
			mustApply(s, behind, "later")
			l.Start()
			s.WaitFor("the old leader to follow", 10*time.Second, func() bool { return l.Has("later") })
			for _, b := range all {
				if b.Has("acknowledged") {
					s.T.Errorf("%s still has the acknowledged write: the bug did not reproduce", b.ID)
				}
			}
		})
	}, TestLostDataAfterRestart)
}

// A late or repeated InstallSnapshot deletes entries that the follower has acknowledged.
//
//test:workaround
func TestWorkaroundLateSnapshot(t *testing.T) {
	withAndWithout(t, func(t *testing.T) {
		simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
			all := s.StartBare(simtest.BareConfig{}, 3, 0)
			l := bareLeader(s, all)
			mustApply(s, l, "before")
			testenv.Must(s.T, l.Wait(l.Raft.Snapshot(), time.Second))
			f := others(all, l)[0]
			mustApply(s, l, "after")
			s.WaitFor("the follower to have it", time.Second, func() bool { return f.Has("after") })
			for _, b := range others(all, f) {
				s.Net.Cut(f.ID, b.ID) // with the next commit raft would panic: "log not found"
			}
			s.Net.Heal()
			s.Net.Cut(f.ID, others(all, f, l)[0].ID)
			acked, _ := f.Disk().Log().LastIndex()
			testenv.Must(s.T, f.InstallFrom(l))
			if last, _ := f.Disk().Log().LastIndex(); last >= acked {
				s.T.Errorf("the follower's log still ends at %d: the bug did not reproduce", last)
			}
			if f.Has("after") {
				s.T.Error("the follower still has the write: the bug did not reproduce")
			}
			f.Crash()
		})
	}, TestSnapshotNotNeeded)
}

// A follower must cap the leader's commit index at the message's last entry (Raft paper, figure 2). The library caps it
// at the end of the local log, which may hold uncommitted entries of a deposed leader.
//
//test:workaround
func TestWorkaroundCommitRule(t *testing.T) {
	withAndWithout(t, func(t *testing.T) {
		simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
			all := s.StartBare(simtest.BareConfig{}, 3, 0)
			old := bareLeader(s, all)
			mustApply(s, old, "before")
			rest := others(all, old)
			prev, term := old.Raft.LastIndex(), old.Raft.CurrentTerm()
			for _, b := range rest {
				s.WaitFor("the entry", time.Second, func() bool { return b.Raft.LastIndex() == prev })
				s.Net.Cut(old.ID, b.ID)
			}
			old.ApplyAsync("nobody else has this")
			next := bareLeader(s, rest)
			mustApply(s, next, "after")
			if ok := next.SendCommit(old, prev, term, next.Raft.CommitIndex()); !ok {
				s.T.Fatal("the message was refused")
			}
			s.WaitFor("the entry to be applied, which is the harm", time.Second, func() bool { return old.Has("nobody else has this") })
		})
	}, func(t *testing.T) {
		runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			s.MustWrite("SET", "k", "v")
			s.WaitConverged()
			old := s.WaitLeader()
			prev, term := old.Node().Raft().LastIndex(), old.Node().Raft().CurrentTerm()
			isolate(s, old)
			lost := old.Propose(simtest.Call("SET", "lost", "v"))
			next := s.WaitOtherLeader(old)
			if w := next.Write("SET", "k", "w"); w.Outcome != command.Applied {
				t.Fatalf("%+v", w)
			}
			if ok, err := next.SendCommit(old, prev, term, next.Node().Raft().CommitIndex()); err != nil || !ok {
				t.Fatalf("the message was refused: %v", err)
			}
			time.Sleep(time.Second)
			if w := lost.Wait(); w.Outcome == command.Applied {
				t.Error("an entry that nobody else has was acknowledged")
			}
			if got, _ := old.Read(simtest.Stale, "EXISTS", "lost"); got[0] != ":0" {
				t.Error("an entry that nobody else has was applied")
			}
			s.Net.Heal()
			s.WaitConverged()
		})
	})
}
