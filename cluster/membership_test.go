package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// A cluster grown from three nodes to five survives the loss of two.
func TestGrowAndLoseTwo(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.Join("n4")
		s.Join("n5")
		s.WaitVoters(5)
		s.MustWrite("SET", "k", "5")
		s.WaitLeader().Crash()
		follower(s).Crash()
		s.MustWrite("SET", "k", "3")
		startAll(s)
		s.WaitConverged()
		st := s.WaitLeader().Node().ClusterStatus(context.Background())
		if len(st.Members) != 5 || st.Quorum != 3 || st.ClusterID == "" {
			t.Errorf("status %+v", st)
		}
		for _, m := range st.Members {
			if !m.Voter || m.State == "unreachable" || m.RespAddr != m.ID+":resp" || m.Lag != 0 {
				t.Errorf("status %+v", m)
			}
		}
	})
}

// A removed node finds out, immediately or on its return, and causes no election.
func TestRemoveFollower(t *testing.T) {
	for _, state := range []string{"up", "down", "cut off"} {
		t.Run(state, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				gone := follower(s)
				switch state {
				case "down":
					gone.Crash()
				case "cut off":
					isolate(s, gone)
				}
				s.Admin(op(cluster.OpRemove, gone.ID))
				term := s.WaitLeader().Node().Status().Term
				time.Sleep(5 * time.Second)
				if state == "down" {
					gone.Start()
				}
				s.Net.Heal()
				s.WaitFor("the removed node to know it", 20*time.Second, gone.Node().Removed)
				time.Sleep(5 * time.Second)
				s.MustWrite("SET", "k", "v")
				if now := s.WaitLeader().Node().Status(); now.Term != term {
					t.Errorf("the removed node disturbed: term %d became %d", term, now.Term)
				}
				if st := gone.Node().Status().State; st != "removed" {
					t.Errorf("its state is %s", st)
				}
				// With empty data it may join again.
				gone.Crash()
				gone.Wipe()
				gone.Start()
				s.Admit(gone)
				s.WaitVoters(3)
				s.WaitConverged()
			})
		})
	}
}

// The leader transfers leadership, and its successor removes it.
func TestRemoveLeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		if err := adminOnce(s, op(cluster.OpRemove, old.ID)); err != nil {
			t.Errorf("remove the leader: %v", err)
		}
		s.WaitFor("the old leader to know it", 10*time.Second, old.Node().Removed)
		s.MustWrite("SET", "k", "v")
		if v := s.WaitLeader().Node().Voters(); len(v) != 2 {
			t.Errorf("voters %v", v)
		}
	})
}

// A node can rejoin even if the leader crashed between the two entries of its removal.
func TestInterruptedRemoval(t *testing.T) {
	for i := range 10 {
		if testing.Short() && i%4 != 0 {
			continue
		}
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			runCluster(t, 4, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				l, gone := s.WaitLeader(), follower(s)
				s.Net.SetDelay(5*time.Millisecond, 5*time.Millisecond)
				go func() { _ = adminOnce(s, op(cluster.OpRemove, gone.ID)) }()
				s.WaitFor("the removal to begin", time.Second, func() bool { return len(l.Node().Voters()) == 3 })
				time.Sleep(time.Duration(i) * 3 * time.Millisecond)
				l.Crash()
				time.Sleep(time.Second)
				l.Start()
				for err := errors.New("none"); err != nil && !errors.Is(err, cluster.ErrNoSuchNode); {
					err = s.TryAdmin(op(cluster.OpRemove, gone.ID), 200*time.Millisecond)
				}
				gone.Crash()
				gone.Wipe()
				gone.Start()
				s.Admit(gone)
				s.WaitVoters(4)
				s.WaitConverged()
			})
		})
	}
}

// The cluster recovers when nodes restart at new addresses.
func TestMoved(t *testing.T) {
	skipUnderRace(t)
	for _, c := range []struct{ nodes, moved int }{{1, 1}, {3, 1}, {3, 2}, {5, 4}} {
		t.Run(fmt.Sprintf("%d of %d", c.moved, c.nodes), func(t *testing.T) {
			runCluster(t, c.nodes, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				s.MustWrite("SET", "k", "v")
				s.WaitConverged()
				for _, m := range s.Members()[:c.moved] {
					m.Crash()
					m.Move("new")
				}
				for _, m := range s.Members()[:c.moved] {
					m.Start()
				}
				waitWrite(s)
				s.WaitConverged()
				s.WaitFor("the log to know the addresses", 20*time.Second, func() bool {
					for _, m := range s.Members() {
						for _, o := range s.Members() {
							if got, ok := o.Node().Machine().Member(m.ID); !ok || got != m.Self() {
								return false
							}
						}
					}
					return true
				})
				// After another restart, the log supplies the new addresses.
				s.CrashAll()
				startAll(s)
				s.MustWrite("SET", "k", "x")
				s.WaitConverged()
			})
		})
	}
}

// A demoted node, even the leader, stays a non-voter until it is promoted.
func TestDemoteAndPromote(t *testing.T) {
	runCluster(t, 4, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range []*simtest.Member{follower(s), s.WaitLeader()} {
			if err := adminOnce(s, op(cluster.OpDemote, m.ID)); err != nil {
				t.Fatalf("demote %s: %v", m.ID, err)
			}
			time.Sleep(5 * time.Second)
			if v := s.WaitLeader().Node().Voters(); v[m.ID] || len(v) != 4 {
				t.Errorf("voters %v after demoting %s", v, m.ID)
			}
			if s.Leader() == m {
				t.Errorf("%s leads and has no vote", m.ID)
			}
			s.Admin(op(cluster.OpPromote, m.ID))
			s.WaitVoters(4)
		}
		s.WaitConverged()
	})
}

// Operations that are invalid or would lose the quorum are refused.
func TestUnsafeOperations(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		followers := restOf(s, l)
		refused := func(req cluster.AdminRequest, want error) {
			t.Helper()
			if err := adminOnce(s, req); !errors.Is(err, want) {
				t.Errorf("%s of %q: %v, want %v", req.Op, req.Node, err, want)
			}
		}
		followers[0].Crash()
		time.Sleep(3 * time.Second) // until it counts as unreachable
		refused(op(cluster.OpRemove, followers[1].ID), cluster.ErrRefusedOp)
		refused(op(cluster.OpDemote, followers[1].ID), cluster.ErrRefusedOp)
		refused(op(cluster.OpRemove, l.ID), cluster.ErrRefusedOp)
		refused(op(cluster.OpRemove, "nobody"), cluster.ErrNoSuchNode)
		refused(op(cluster.OpPromote, "nobody"), cluster.ErrNoSuchNode)
		refused(op("dance", ""), cluster.ErrRefusedOp)
		taken := followers[1].Self()
		taken.ID = "other"
		refused(cluster.AdminRequest{Op: cluster.OpJoin, Member: taken}, cluster.ErrRefusedOp)
		// Removing the dead node is safe.
		if err := adminOnce(s, op(cluster.OpRemove, followers[0].ID)); err != nil {
			t.Errorf("remove a dead node: %v", err)
		}
		if err := adminOnce(s, op(cluster.OpRemove, followers[1].ID)); err != nil {
			t.Errorf("remove the second to last: %v", err)
		}
		refused(op(cluster.OpRemove, l.ID), cluster.ErrRefusedOp)
		s.MustWrite("SET", "k", "v")
	})
}

func TestAdminOnFollower(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		ctx, cancel := ctxFor(5 * time.Second)
		defer cancel()
		f := follower(s)
		if err := f.Node().Admin(ctx, op(cluster.OpTransfer, f.ID)); err != nil {
			t.Error(err)
		}
		s.WaitFor("leadership to move", 5*time.Second, func() bool { return s.Leader() == f })
	})
}

func TestForeignClusterIsRejected(t *testing.T) {
	runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		other := s.NewMember("x1")
		other.Bootstrap = true
		other.Start()
		for _, m := range s.Members() {
			s.WaitFor("the cluster of "+m.ID, 10*time.Second, func() bool { return m.Node().Leading() && m.Disk().ClusterID() != "" })
		}
		err := s.Member("n1").Node().VerifyPeer(transport.Identity{NodeID: other.ID, ClusterID: other.Disk().ClusterID(), Instance: other.Disk().Instance()})
		if err == nil || !strings.Contains(err.Error(), "belongs to cluster") {
			t.Errorf("a foreign node: %v", err)
		}
	})
}

// If the leader dies before a join commits, the new node must not consider itself removed, so that the join can be
// retried.
func TestJoinLostWithItsLeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		newcomer := s.NewMember("n4")
		newcomer.Start()
		time.Sleep(time.Second) // let the configuration settle
		s.Net.SetDelay(20*time.Millisecond, 20*time.Millisecond)
		go func() { _ = adminOnce(s, cluster.AdminRequest{Op: cluster.OpJoin, Member: newcomer.Self()}) }()
		s.WaitFor("the leader to begin", 5*time.Second, func() bool { return len(l.Node().Voters()) == 4 })
		for _, m := range s.Members() {
			if m != l && m != newcomer {
				s.Net.Cut(m.ID, l.ID)
			}
		}
		s.WaitFor("the newcomer to hear of it", 5*time.Second, func() bool { return len(newcomer.Node().Voters()) > 0 })
		l.Crash()
		s.Net.Heal()
		s.WaitOtherLeader(l)
		time.Sleep(10 * time.Second)
		if newcomer.Node().Removed() {
			t.Error("a node that was never a member says that it was removed")
		}
		s.Admit(newcomer)
		l.Start()
		s.WaitVoters(4)
		s.WaitConverged()
	})
}

// Two of three voters elect a leader, although one of them was down when the other joined.
func TestVoterThatMissedAPromotion(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		behind, replaced := restOf(s, l)[0], restOf(s, l)[1]
		s.WaitConverged()
		behind.Crash()
		newcomer := s.NewMember("n4")
		newcomer.Start()
		s.Admit(newcomer)
		s.WaitFor("the promotion", time.Minute, func() bool { return newcomer.Node().Voters()["n4"] })
		s.Admin(op(cluster.OpRemove, replaced.ID))
		s.MustWrite("SET", "k", "v")
		replaced.Crash()
		l.Crash()
		behind.Start()
		if got := value(s, s.WaitOtherLeader(l), simtest.Strong); got != "$v" {
			t.Errorf("read %q", got)
		}
	})
}

func TestHalfJoinedNodeStaysRemoved(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l, newcomer := s.WaitLeader().Node(), s.NewMember("n4")
		newcomer.Start()
		self := newcomer.Self()
		newcomer.Crash()
		testenv.Must(t, l.BeginJoin(self))
		s.Admin(op(cluster.OpRemove, self.ID))
		if err := l.HandleJoining(self); err != nil || len(l.Voters()) != 3 {
			t.Errorf("after a late announcement: members %v, %v", l.Voters(), err)
		}
		newcomer.Wipe()
		newcomer.Start()
		s.Admit(newcomer)
		s.WaitVoters(4)
	})
}

// Late responses from a removed node must not get the empty node that reuses its ID promoted.
func TestOldInstanceProbesAreIgnored(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "v")
		l, gone := s.WaitLeader(), follower(s)
		s.Net.SetLinkDelay(gone.ID, l.ID, 300*time.Millisecond) // its last responses arrive after the removal
		s.Admin(op(cluster.OpRemove, gone.ID))
		gone.Crash()
		gone.Wipe()
		gone.Start()
		s.Net.Cut(gone.ID, l.ID)
		s.Admit(gone)
		time.Sleep(10 * time.Second)
		if l.Node().Voters()[gone.ID] {
			t.Error("a node that has never answered votes")
		}
		s.Net.Heal()
		s.WaitVoters(3)
	})
}

func TestNodeWithoutCluster(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		t := s.T
		m := s.NewMember("n1")
		m.Start()
		time.Sleep(5 * time.Second)
		if w := m.Write("SET", "k", "v"); w.Outcome != command.Refused || !errors.Is(w.Err, command.ErrNotLeader) {
			t.Errorf("write: %+v", w)
		}
		if _, err := m.Read(simtest.Strong, "GET", "k"); !errors.Is(err, command.ErrNotLeader) {
			t.Errorf("read: %v", err)
		}
		if _, err := m.Read(simtest.Follower, "GET", "k"); !errors.Is(err, command.ErrLeaderUnknown) {
			t.Errorf("follower read: %v", err)
		}
		if err := m.Node().AcquireLeadership(within(s, time.Second)); !errors.Is(err, command.ErrLeaderUnknown) {
			t.Errorf("takeover: %v", err)
		}
		if st := m.Node().Status().State; st != "joining" {
			t.Errorf("state %s", st)
		}
	})
}

// Control characters in IDs and malformed addresses are refused. IDs may contain shell syntax, which tools must quote.
func TestMemberNameValidation(t *testing.T) {
	runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		self := s.WaitLeader().Node().Self()
		for _, change := range []func(*fsm.Member){
			func(m *fsm.Member) { m.ID = "n2\x1b[2J" },
			func(m *fsm.Member) { m.RespAddr = "$(reboot):6379" },
			func(m *fsm.Member) { m.RespAddr = "-oProxyCommand=reboot:6379" },
			func(m *fsm.Member) { m.RaftAddr = "a\nb:7379" },
		} {
			m := self
			m.ID, m.RaftAddr, m.RespAddr, m.Instance = "n2", "n2:7379", "n2:6379", "i2"
			change(&m)
			if err := adminOnce(s, cluster.AdminRequest{Op: cluster.OpJoin, Member: m}); !errors.Is(err, cluster.ErrRefusedOp) {
				t.Errorf("%+v: %v", m, err)
			}
		}
		for _, id := range []string{"n2", "n 2;reboot", "-n2", "Knoten Süd"} {
			if err := cluster.CheckID(id); err != nil {
				t.Error(err)
			}
		}
	})
}

// Only the new node receives the entry that adds it. The join must complete without being requested again.
func TestLostJoinIsFinished(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		isolate(s, l)
		m := s.NewMember("n4")
		m.Start()
		if l.Node().Admin(t.Context(), cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Self()}) == nil {
			t.Fatal("a leader without a majority has let a node in")
		}
		s.WaitOtherLeader(l)
		s.Net.Heal()
		s.WaitVoters(4)
	})
}
