package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A follower behind the compacted log, restarted nodes and a new node all converge from snapshots.
//
//test:race
func TestInstallSnapshot(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 50)
		away := follower(s)
		away.Crash()
		fill(s, "b", testenv.Size(700, 1500))
		s.WaitFor("a shortened log", 20*time.Second, func() bool { return s.WaitLeader().Node().Status().FirstIndex > 200 })
		away.Start()
		s.WaitConverged()
		if st := away.Node().Status(); st.SnapshotIndex == 0 {
			t.Errorf("%s came back without a snapshot: %+v", away.ID, st)
		}
		for _, m := range s.Members() {
			m.Restart(100 * time.Millisecond)
			s.WaitLeader()
		}
		fill(s, "c", 20)
		s.Join("n4")
		s.WaitVoters(4)
		s.WaitConverged()
	})
}

// A deposed leader with uncommitted entries returns after the others have compacted past them.
func TestFollowerWithConflictingLog(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 30)
		old := s.WaitLeader()
		isolate(s, old)
		var lost []*simtest.Pending
		for i := range 100 {
			lost = append(lost, old.Propose(simtest.Call("SET", fmt.Sprint("lost", i), "x")))
			time.Sleep(time.Millisecond)
		}
		s.WaitOtherLeader(old)
		for _, l := range lost {
			if w := l.Wait(); w.Outcome == command.Applied {
				t.Errorf("a write without a majority was acknowledged: %+v", w)
			}
		}
		old.Crash()
		fill(s, "b", 1000)
		s.WaitFor("a shortened log", 20*time.Second, func() bool { return s.WaitLeader().Node().Status().FirstIndex > 300 })
		s.Net.Heal()
		old.Start()
		s.WaitConverged()
		if got, _ := old.Read(simtest.Stale, "EXISTS", "lost0"); got[0] != ":0" {
			t.Errorf("a lost write is back: %v", got)
		}
		old.Restart(time.Second)
		s.WaitConverged()
	})
}

// All data survive a simultaneous crash of every node.
func TestRestartAll(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 700)
		s.CrashAll()
		startAll(s)
		for i := range 700 {
			if got, err := s.WaitLeader().Read(simtest.Strong, "EXISTS", fmt.Sprint("a", i)); err != nil || got[0] != ":1" {
				t.Fatalf("a%d: %v, %v", i, got, err)
			}
		}
		s.WaitConverged()
	})
}

// WATCH versions are the same on all replicas, whether they replayed the log or installed a snapshot.
func TestTransactionsOnAllReplicas(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 20)
		away := follower(s)
		away.Crash()
		fill(s, "b", testenv.Size(700, 1000))
		s.WaitFor("a shortened log", 20*time.Second, func() bool { return s.WaitLeader().Node().Status().FirstIndex > 200 })
		away.Start()
		s.WaitConverged()
		exec := func(m *simtest.Member, key string, want string) {
			t.Helper()
			ws := m.Node().Machine().Watch(0, [][]byte{[]byte(key)}, 0)
			if want == "[_*]" {
				s.MustWrite("SET", key, "changed")
			}
			w := s.WaitLeader().ProposeTxn(ws, simtest.Call("SET", key, m.ID), simtest.Call("GET", key)).Wait()
			if w.Outcome != command.Applied || fmt.Sprint(w.Replies) != want {
				t.Errorf("%s, %s: %+v, want %s", m.ID, key, w, want)
			}
			s.WaitConverged()
		}
		for _, m := range s.Members() {
			for _, key := range []string{"a3", "b7", "absent-" + m.ID} {
				exec(m, key, "[*2 +OK $"+m.ID+"]")
				exec(m, key, "[_*]")
			}
		}
	})
}

// A late or repeated InstallSnapshot must not delete a follower's entries.
func TestSnapshotNotNeeded(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l, f := s.WaitLeader(), follower(s)
		s.MustWrite("SET", "before", "1")
		testenv.Must(t, l.Node().Snapshot())
		for range 20 {
			s.MustWrite("INCR", "after")
		}
		s.WaitConverged()
		first, _ := f.Disk().Log().LastIndex()
		for range 3 {
			testenv.Must(t, l.SendSnapshot(f))
		}
		if last, err := f.Disk().Log().LastIndex(); err != nil || last < first {
			t.Fatalf("the follower's log ended at %d and ends at %d now (%v)", first, last, err)
		}
		s.MustWrite("INCR", "after")
		s.WaitConverged()
		if f.Fatal() != nil {
			t.Fatal(f.Fatal())
		}
	})
}

// A node knows the index of its newest configuration, even after a restart. Node.Snapshot and WAIT depend on it in
// windows too short for other tests to hit.
func TestConfigurationIndex(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		f := follower(s)
		s.MustWrite("SET", "k", "1")
		before := s.WaitLeader().Node().Status().LastIndex
		s.Admin(op(cluster.OpDemote, f.ID))
		s.MustWrite("SET", "k", "2")
		s.WaitConverged()
		at := cluster.ConfigurationIndex(s.WaitLeader().Node())
		if at <= before || at >= s.WaitLeader().Node().Status().LastIndex {
			t.Errorf("a change behind entry %d stands at %d", before, at)
		}
		for _, m := range s.Members() {
			m.Restart(100 * time.Millisecond)
			s.WaitConverged()
			if got := cluster.ConfigurationIndex(m.Node()); got != at {
				t.Errorf("%s has it at %d, not at %d", m.ID, got, at)
			}
		}
	})
}

// WAIT without a preceding write counts the followers that are reachable now.
func TestWaitAfterFollowerCrash(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l, f := s.WaitLeader(), follower(s)
		wait := func(want int) int {
			return l.Node().WaitReplicas(within(s, time.Second), 0, want)
		}
		if got := wait(2); got != 2 {
			t.Errorf("%d of 2 followers", got)
		}
		f.Crash()
		time.Sleep(time.Millisecond) // make the earlier responses older than now in virtual time
		if got := wait(2); got != 1 {
			t.Errorf("%d of 1 follower", got)
		}
	})
}

// The time of a replay triggers snapshots long before Raft counts its entries, and a crash of all nodes finds them.
func TestReplayTimeBoundsTheLog(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: shortReplays}, func(t testing.TB, s *simtest.Sim) {
		for round := range 2 {
			from := s.WaitLeader().Node().Status().AppliedIndex
			s.WaitFor("a new snapshot on every node", time.Minute, func() bool {
				fill(s, fmt.Sprint("round", round), 20)
				return !slices.ContainsFunc(s.Members(), func(m *simtest.Member) bool {
					return m.Node().Status().SnapshotIndex <= from
				})
			})
			for _, m := range s.Members() {
				m.Crash()
			}
			for _, m := range s.Members() {
				m.Start()
			}
			s.WaitConverged()
		}
	})
}
