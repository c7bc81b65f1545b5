package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// A new node at a dead voter's address must not vote or acknowledge on its behalf.
func TestNewcomerAtADeadVotersAddress(t *testing.T) {
	skipUnderRace(t)
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		behind, lost := restOf(s, l)[0], restOf(s, l)[1]
		behind.Crash()
		s.MustWrite("SET", "k", "acknowledged") // on the leader and on the one whose disk is lost
		l.Crash()
		lost.Crash()
		newcomer := s.NewMember("n4")
		newcomer.MoveTo(lost.Self().RaftAddr, lost.Self().RespAddr)
		behind.Start()
		newcomer.Start()
		_ = s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: newcomer.Self()}, 10*time.Second)
		if e := s.Leader(); e != nil {
			t.Errorf("%s leads by the vote of a newcomer", e.ID)
		}
		l.Start()
		if got, err := s.WaitLeader().Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "$acknowledged" {
			t.Errorf("an acknowledged write is %v, %v", got, err)
		}
		s.Admit(newcomer)
		s.WaitFor("the newcomer to vote in the place of the dead one", 20*time.Second, func() bool {
			v := s.WaitLeader().Node().Voters()
			return v[newcomer.ID] && !v[lost.ID]
		})
	})
}

// A voter that has moved to another's address counts only once.
func TestVoterAtAnothersOldAddress(t *testing.T) {
	runCluster(t, 5, simtest.Options{PersistAddressBooks: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		s.CrashAll()
		gone, moved := s.Member("n4"), s.Member("n5")
		moved.MoveTo(gone.Self().RaftAddr, gone.Self().RespAddr)
		s.Member("n1").Start()
		moved.Start()
		time.Sleep(10 * time.Second)
		if l := s.Leader(); l != nil {
			t.Errorf("%s leads with two of five voters", l.ID)
		}
	})
}

// A node of another cluster gives no vote, even with a dead voter's ID and address.
func TestOtherClustersNode(t *testing.T) {
	runCluster(t, 3, simtest.Options{PersistAddressBooks: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		s.CrashAll()
		foreign := s.NewMember("n3") // has the addresses of the first n3
		foreign.Bootstrap = true
		foreign.Start()
		s.Member("n1").Start()
		time.Sleep(10 * time.Second)
		if s.Member("n1").Node().Leading() {
			t.Error("n1 leads by the vote of a foreign node")
		}
		if !foreign.Node().Leading() {
			t.Error("the foreign node does not lead its own cluster")
		}
	})
}

// The log catches up when two members swap addresses, and new nodes are still promoted.
func TestSwappedAddresses(t *testing.T) {
	skipUnderRace(t)
	for _, ids := range [][2]string{{"n1", "n2"}, {"n2", "n3"}} {
		runCluster(t, 3, simtest.Options{PersistAddressBooks: true}, func(t testing.TB, s *simtest.Sim) {
			s.WaitConverged()
			a, b := s.Member(ids[0]), s.Member(ids[1])
			s.CrashAll()
			atA, atB := a.Self(), b.Self()
			a.MoveTo(atB.RaftAddr, atB.RespAddr)
			b.MoveTo(atA.RaftAddr, atA.RespAddr)
			startAll(s)
			waitWrite(s)
			s.WaitFor("the log to have the addresses", 20*time.Second, func() bool {
				l := s.Leader()
				if l == nil {
					return false
				}
				for _, m := range s.Members() {
					got, _ := l.Node().Machine().Member(m.ID)
					if want := m.Self(); got.RaftAddr != want.RaftAddr || got.RespAddr != want.RespAddr {
						return false
					}
				}
				return true
			})
			s.Join("n4")
			s.WaitVoters(4)
			s.WaitConverged()
		})
	}
}

// Two candidates at one address cannot both get a vote in one term, and a candidate at the leader's address is not
// mistaken for the leader.
func TestVotesByID(t *testing.T) {
	runCluster(t, 5, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		rest := restOf(s, l)
		voter, a, b := rest[0], rest[1], rest[2]
		ask := func(want bool, candidate, at *simtest.Member, term uint64) {
			t.Helper()
			if got, err := voter.AskVote(candidate.ID, at.Self().RaftAddr, term); err != nil || got != want {
				t.Errorf("a vote for %s at the address of %s in term %d: %v, %v", candidate.ID, at.ID, term, got, err)
			}
		}
		term := l.Node().Status().Term
		ask(false, a, l, term+1)
		for _, m := range restOf(s, voter) {
			m.Crash()
		}
		s.WaitFor("the leader to be forgotten", time.Minute, func() bool { return voter.Node().Status().LeaderID == "" })
		ask(true, a, a, term+10)
		ask(false, b, a, term+10)
		ask(true, a, b, term+10) // it has moved, and asks again
	})
}

// A copy of a running node is rejected and stops.
func TestClone(t *testing.T) {
	runCluster(t, 3, simtest.Options{PersistAddressBooks: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		original := follower(s)
		original.Crash()
		clone := original.Clone()
		original.Start()
		s.WaitConverged()
		clone.Start()
		var copied *cluster.CopyError
		s.WaitFor("the clone to end", 20*time.Second, func() bool { return errors.As(clone.Fatal(), &copied) })
		if original.Node() == nil {
			t.Errorf("the original has ended: %v", original.Fatal())
		}
		s.MustWrite("SET", "k", "v")
		s.WaitConverged()
	})
}

// A copy started while the original is down takes its place, so the original stops when it returns.
func TestCloneInPlaceOfTheOriginal(t *testing.T) {
	skipUnderRace(t)
	runCluster(t, 3, simtest.Options{PersistAddressBooks: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		original := follower(s)
		original.Crash()
		clone := original.Clone()
		clone.Start()
		s.WaitFor("the clone to be known", 20*time.Second, func() bool {
			m, _ := s.WaitLeader().Node().Machine().Member(clone.ID)
			return m.RaftAddr == clone.Self().RaftAddr
		})
		original.Start()
		var copied *cluster.CopyError
		s.WaitFor("the original to end", 20*time.Second, func() bool { return errors.As(original.Fatal(), &copied) })
		s.MustWrite("SET", "k", "v")
		s.WaitConverged()
	})
}
