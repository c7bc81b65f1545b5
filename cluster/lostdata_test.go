package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A node that returns with an empty disk cannot vote, and can rejoin after being removed.
func TestLostData(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "v")
		s.WaitConverged()
		lost := follower(s)
		lost.Crash()
		lost.Wipe()
		lost.Start()
		if err := adminOnce(s, cluster.AdminRequest{Op: cluster.OpJoin, Member: lost.Self()}); !errors.Is(err, cluster.ErrRefusedOp) {
			t.Errorf("join with other data: %v", err)
		}
		// With one more node down there is no majority: the empty node must not make one.
		for _, m := range s.Up() {
			if m != lost && m != s.Leader() {
				m.Crash()
			}
		}
		time.Sleep(10 * time.Second)
		if l := s.Leader(); l != nil {
			t.Errorf("%s leads with the vote of a node that forgot everything", l.ID)
		}
		startAll(s)
		s.Admin(op(cluster.OpRemove, lost.ID))
		s.Admit(lost)
		s.WaitVoters(3)
		s.WaitConverged()
	})
}

// A node that lost its data must not help elect a restarted node that has applied nothing yet. Here that would lose an
// acknowledged write.
func TestLostDataAfterRestart(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		lost := follower(s)
		behind := restOf(s, l, lost)[0]
		behind.Crash()
		s.MustWrite("SET", "k", "acknowledged") // on the leader and on the one that will lose it
		l.Crash()
		lost.Crash()
		lost.Wipe()
		behind.Start()
		lost.Start()
		time.Sleep(10 * time.Second)
		if e := s.Leader(); e != nil {
			t.Errorf("%s leads", e.ID)
		}
		l.Start()
		if got, err := s.WaitLeader().Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "$acknowledged" {
			t.Errorf("an acknowledged write is %v, %v", got, err)
		}
	})
}

// A node that was down must follow a leader that has since rejoined with new data, although it remembers the old
// instance.
func TestStaleNodeFollowsRejoinedLeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 400)
		s.WaitConverged()
		l, away := s.WaitLeader(), follower(s)
		testenv.Must(t, away.Node().Snapshot())
		away.Crash()
		again := restOf(s, l, away)[0]
		s.Join("n4")
		s.WaitVoters(4)
		s.Admin(op(cluster.OpRemove, again.ID))
		again.Crash()
		again.Wipe()
		again.Start()
		s.Admit(again)
		s.WaitVoters(4)
		testenv.Must(t, again.Node().AcquireLeadership(within(s, 5*time.Second)))
		s.MustWrite("SET", "k", "v")
		away.Start()
		s.WaitConverged()
	})
}

// A node that keeps asking replaces its former self, and a write that only it and the leader had survives the leader.
func TestLostDataIsReplaced(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l, lost := s.WaitLeader(), follower(s)
		behind := restOf(s, l, lost)[0]
		behind.Crash()
		s.MustWrite("SET", "k", "acknowledged")
		lost.Crash()
		lost.Wipe()
		lost.Start()
		joins := func() bool {
			for range 60 {
				time.Sleep(time.Second)
				if s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: lost.Self()}, time.Second) == nil {
					return true
				}
			}
			return false
		}
		if joins() {
			t.Fatal("it has replaced a member of a cluster without a majority")
		}
		behind.Start()
		if !joins() {
			t.Fatal("it has not joined")
		}
		s.WaitVoters(3)
		l.Crash()
		if got, err := s.WaitLeader().Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "$acknowledged" {
			t.Errorf("an acknowledged write is %v, %v", got, err)
		}
	})
}
