package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// In these tests the leader's disk lags behind its followers'; see package logtail.

// writeWithHungDisk hangs the leader's disk, starts a write and waits until the given followers have stored it.
func writeWithHungDisk(s *simtest.Sim, l *simtest.Member, followers ...*simtest.Member) *simtest.Pending {
	s.T.Helper()
	end := lastIndex(s, l)
	l.Disk().Hang()
	w := l.Propose(simtest.Call("SET", "k", "v"))
	for _, f := range followers {
		s.WaitFor(f.ID+" to have the entry", time.Second, func() bool { return lastIndex(s, f) > end })
	}
	if lastIndex(s, l) != end {
		s.T.Fatal("the leader's disk does not hang")
	}
	return w
}

func lastIndex(s *simtest.Sim, m *simtest.Member) uint64 {
	s.T.Helper()
	last, err := m.Disk().Log().LastIndex()
	testenv.Must(s.T, err)
	return last
}

// hasApplied reports whether a member has applied SET k v.
func hasApplied(s *simtest.Sim, m *simtest.Member) bool {
	s.T.Helper()
	return value(s, m, simtest.Stale) == "$v"
}

// settleTime is enough for messages and commits to reach every node.
const settleTime = 300 * time.Millisecond

// Followers store an entry while the leader is still writing it, but no node applies it or reports it committed until
// that write completes.
//
//test:race
func TestSlowLeaderDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		end := lastIndex(s, l)
		w := writeWithHungDisk(s, l, restOf(s, l)...)
		time.Sleep(settleTime)
		for _, m := range s.Members() {
			if hasApplied(s, m) {
				t.Errorf("%s has applied what the leader is still writing", m.ID)
			}
			if c := m.Node().Status().CommitIndex; c > end {
				t.Errorf("%s says that %d is committed, and the leader has only %d", m.ID, c, end)
			}
		}
		l.Disk().Unhang()
		if got := w.Wait(); got.Outcome != command.Applied {
			t.Errorf("%+v", got)
		}
		if s.Leader() != l {
			t.Error("leadership has moved")
		}
		s.WaitConverged()
	})
}

// A leader that crashes before its own sync has acknowledged nothing. The entry survives if a quorum of followers has
// it; otherwise all nodes still agree on its fate.
func TestLeaderCrashBeforeItsSync(t *testing.T) {
	for _, reached := range []int{1, 2} {
		t.Run(fmt.Sprint("followers reached ", reached), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				s.WaitConverged()
				l := s.WaitLeader()
				f := restOf(s, l)
				if reached == 1 {
					s.Net.Cut(l.ID, f[1].ID)
					s.Net.Cut(f[0].ID, f[1].ID)
				}
				w := writeWithHungDisk(s, l, f[:reached]...)
				time.Sleep(settleTime / 3)
				l.Crash()
				if got := w.Wait(); got.Outcome != command.Unknown {
					t.Errorf("%+v", got)
				}
				for _, m := range f {
					if hasApplied(s, m) {
						t.Errorf("%s has applied it", m.ID)
					}
				}
				if reached == 1 { // the only node with the entry stays down while the others form a quorum
					f[0].Crash()
					s.Net.Heal()
				}
				l.Start()
				s.MustWrite("SET", "other", "v")
				if got := hasApplied(s, s.WaitLeader()); reached == 2 && !got {
					t.Error("a majority had it, and it is lost")
				}
				if reached == 1 {
					f[0].Start()
				}
				s.WaitConverged()
			})
		})
	}
}

// If the leader's background write fails, it stops at once, the outcome is unknown, and the followers keep the entry.
//
//test:race
func TestPendingWriteFails(t *testing.T) {
	runCluster(t, 3, simtest.Options{KeepFailed: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		w := writeWithHungDisk(s, l, restOf(s, l)...)
		l.Disk().FailNextWrite()
		l.Disk().Unhang()
		if got := w.Wait(); got.Outcome != command.Unknown {
			t.Errorf("%+v", got)
		}
		s.WaitFor("the leader to give up", time.Millisecond, func() bool { return l.Fatal() != nil })
		next := s.WaitOtherLeader(l)
		if !hasApplied(s, next) {
			t.Error("both followers had it, and it is lost")
		}
		if hasApplied(s, l) {
			t.Error("the failed node has applied it")
		}
		l.Crash()
		l.Start()
		s.WaitConverged()
	})
}

// A deposed leader must not acknowledge entries to its successor while it is still writing them.
func TestDeposedLeaderStillWriting(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		f := restOf(s, l)
		w := writeWithHungDisk(s, l, f...)
		var entry raft.Log
		testenv.Must(t, f[0].Disk().Log().GetLog(lastIndex(s, f[0]), &entry))
		for _, m := range f {
			s.Net.Cut(l.ID, m.ID)
		}
		next := s.WaitOtherLeader(l)
		answered := make(chan error, 1)
		go func() {
			accepted, err := next.SendCommit(l, entry.Index, entry.Term, 0)
			if !accepted {
				err = errors.Join(errors.New("refused"), err)
			}
			answered <- err
		}()
		time.Sleep(settleTime)
		if len(answered) > 0 {
			t.Errorf("it has answered: %v", <-answered)
			answered <- nil
		}
		l.Disk().Unhang()
		if err := <-answered; err != nil {
			t.Error(err)
		}
		s.Net.Heal()
		if got := w.Wait(); got.Outcome == command.Refused {
			t.Errorf("%+v", got)
		}
		s.WaitConverged()
		for _, m := range s.Members() {
			if !hasApplied(s, m) {
				t.Errorf("%s does not have what all had stored", m.ID)
			}
		}
	})
}

// After a power cut another entry may take that index, and the node would apply it without its being committed.
func TestPendingEntryIsNotSavedAsApplied(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		f, end := restOf(s, l), lastIndex(s, l)
		isolate(s, f[1])
		w := writeWithHungDisk(s, l, f[0])
		time.Sleep(settleTime)
		if index := l.Node().DispatchedIndex(); index != end {
			t.Errorf("entry %d would be saved as applied, but a majority has only %d", index, end)
		}
		l.Disk().Unhang()
		s.Net.Heal()
		w.Wait()
	})
}
