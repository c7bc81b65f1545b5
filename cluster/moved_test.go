package cluster_test

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// books keeps the address books of simulated nodes, as their data directories would.
type books struct {
	mu   sync.Mutex
	by   map[string]cluster.BookState
	live map[string]*cluster.AddressBook
}

func (k *books) tune(id string, c *cluster.Config) {
	if k.by == nil {
		k.by, k.live = make(map[string]cluster.BookState), make(map[string]*cluster.AddressBook)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	c.Book.Load(id, k.by[id])
	k.live[id] = c.Book
	c.SaveBook = func(s cluster.BookState) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.by[id] = s
		return nil
	}
}

// forget deletes one node's saved book.
func (k *books) forget(id string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.by, id)
}

func (k *books) has(id, of, addr string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.by[id].Nodes[of].Addr == addr
}

// Two nodes move and announce it to the third, which restarts before a leader can log the addresses. It must still know
// them.
func TestBookSurvives(t *testing.T) {
	skipUnderRace(t)
	k := new(books)
	runCluster(t, 3, simtest.Options{Tune: k.tune}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		all := s.Members()
		stays, a, b := all[0], all[1], all[2]
		for _, m := range all {
			m.Crash()
		}
		a.Move("new")
		b.Move("new")
		stays.Start()
		a.Start()
		s.WaitFor("the first to be known", 5*time.Second, func() bool { return k.has(stays.ID, a.ID, a.Self().RaftAddr) })
		a.Crash() // a leader would log the addresses
		b.Start()
		s.WaitFor("the second to be known", 5*time.Second, func() bool { return k.has(stays.ID, b.ID, b.Self().RaftAddr) })
		stays.Crash()
		b.Crash()
		for _, m := range []*simtest.Member{a, b} { // neither knows where the other is
			k.forget(m.ID)
		}
		stays.Start()
		time.Sleep(time.Second) // it reads its log, which has the old addresses
		for _, m := range []*simtest.Member{a, b} {
			if got, err := k.live[stays.ID].ServerAddr(raft.ServerID(m.ID)); string(got) != m.Self().RaftAddr {
				t.Errorf("%s is at %s, %v", m.ID, got, err)
			}
		}
		a.Start()
		b.Start()
		waitWrite(s)
		s.WaitConverged()
	})
}

// A node that was partitioned while it and the leader moved finds the leader through a follower, which has the address only
// from the log.
func TestLeaderFoundByLog(t *testing.T) {
	skipUnderRace(t)
	runCluster(t, 5, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		a, b := s.Member("n2"), s.Member("n3")
		s.CrashAll()
		a.Move("new")
		b.Move("new")
		s.Net.Partition([]string{a.ID}, []string{"n1", b.ID, "n4", "n5"})
		for _, m := range s.Members() {
			m.Start()
		}
		waitWrite(s)
		s.WaitFor("the moved node to lead", time.Minute, func() bool {
			return s.Leader() == b || adminOnce(s, op(cluster.OpTransfer, b.ID)) == nil
		})
		waitWrite(s)
		s.Net.Heal()
		s.WaitConverged()
	})
}

// Two nodes that have both moved find each other if one has taken the other's address.
func TestFoundAtOwnFormerAddress(t *testing.T) {
	skipUnderRace(t)
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		a, b := s.Member("n1"), s.Member("n2")
		was := b.Self()
		s.CrashAll()
		a.MoveTo(was.RaftAddr, was.RespAddr)
		b.Move("new")
		a.Start()
		b.Start()
		s.WaitFor("both to wait for the third alone", 20*time.Second, func() bool {
			const wait = "until it hears from n3, because"
			return strings.Contains(a.Node().Obstacle(), wait) && strings.Contains(b.Node().Obstacle(), wait)
		})
		s.Member("n3").Start()
		waitWrite(s)
		s.WaitConverged()
	})
}

// If all nodes move at once, pointing the others at one of them is enough to reunite the cluster.
func TestAllMoved(t *testing.T) {
	skipUnderRace(t)
	for _, n := range []int{3, 5} {
		k := new(books)
		runCluster(t, n, simtest.Options{Tune: k.tune}, func(t testing.TB, s *simtest.Sim) {
			s.MustWrite("SET", "k", "v")
			s.WaitConverged()
			for _, m := range s.Members() {
				m.Crash()
				m.Move("new")
			}
			startAll(s)
			time.Sleep(5 * time.Second)
			if l := s.Leader(); l != nil {
				t.Fatalf("%s leads without having been told anything", l.ID)
			}
			meeting := s.Member("n1")
			for _, m := range restOf(s, meeting) {
				m.Node().AnnounceTo(meeting.Self().RaftAddr)
			}
			waitWrite(s)
			s.WaitConverged()
			// No hint is needed after that.
			s.CrashAll()
			startAll(s)
			waitWrite(s)
			s.WaitConverged()
		})
	}
}

// Nodes still find each other at the logged addresses when their books have newer, wrong ones.
func TestMovedBack(t *testing.T) {
	skipUnderRace(t)
	k := new(books)
	runCluster(t, 3, simtest.Options{Tune: k.tune}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		s.CrashAll()
		k.mu.Lock()
		for id, b := range k.by { // every book records a move that was undone
			nodes := maps.Clone(b.Nodes)
			for of, e := range nodes {
				e.Addr, e.Stamp = of+":raft-elsewhere", e.Stamp+1
				nodes[of] = e
			}
			k.by[id] = cluster.BookState{Index: b.Index, Nodes: nodes}
		}
		k.mu.Unlock()
		startAll(s)
		waitWrite(s)
		s.WaitConverged()
	})
}

// A node that was removed while down finds out right after it restarts.
func TestRemovedWhileDown(t *testing.T) {
	k := new(books)
	runCluster(t, 3, simtest.Options{Tune: k.tune}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		gone := follower(s)
		if err := gone.Node().Snapshot(); err != nil { // so that it restarts with its member record
			t.Fatal(err)
		}
		s.WaitFor("its book to be kept", 5*time.Second, func() bool { return k.has(gone.ID, gone.ID, gone.Self().RaftAddr) })
		gone.Crash()
		s.Admin(op(cluster.OpRemove, gone.ID))
		time.Sleep(time.Second)
		began := time.Now()
		gone.Start()
		s.WaitFor("the removed node to know it", time.Second, gone.Node().Removed)
		t.Logf("told after %s", time.Since(began))
	})
}

// An unreachable member barely delays the status, and appears with its last known progress.
func TestStatusOfSilentMember(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "v")
		s.WaitConverged()
		l := s.WaitLeader()
		silent, other := restOf(s, l)[0], restOf(s, l)[1]
		_ = other.Node().ClusterStatus(context.Background())
		for _, m := range restOf(s, silent) {
			s.Net.CutOneWay(silent.ID, m.ID) // its answers get lost
		}
		time.Sleep(3 * time.Second)
		for range 5 {
			s.MustWrite("SET", "k", "w")
		}
		for _, m := range []*simtest.Member{l, other} {
			began := time.Now()
			st := m.Node().ClusterStatus(context.Background())
			if took := time.Since(began); took > 400*time.Millisecond {
				t.Errorf("asked at %s: the status took %s", m.ID, took)
			}
			for _, got := range st.Members {
				switch {
				case got.ID == silent.ID:
					if got.State != "unreachable" || got.AppliedIndex == 0 || got.Lag < 5 || got.StaleMillis < 2000 {
						t.Errorf("asked at %s: the silent member is %+v", m.ID, got)
					}
				case got.State == "unreachable" || got.StaleMillis != 0:
					t.Errorf("asked at %s: %+v", m.ID, got)
				}
			}
		}
		s.Net.Heal()
	})
}

// After a node has rejoined with new data, every member rejects its old data directory, even after restarting from a
// snapshot.
func TestRetiredInstanceIsRejected(t *testing.T) {
	runCluster(t, 4, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		back := follower(s)
		identity := func() transport.Identity {
			return transport.Identity{NodeID: back.ID, ClusterID: back.Disk().ClusterID(), Instance: back.Disk().Instance()}
		}
		old := identity()
		check := func(when string) {
			t.Helper()
			for _, m := range restOf(s, back) {
				if err := m.Node().VerifyPeer(old); err == nil {
					t.Errorf("%s: %s takes the old data (it leads: %v)", when, m.ID, m.Node().Leading())
				}
				if err := m.Node().VerifyPeer(identity()); err != nil {
					t.Errorf("%s: %s refuses the new data: %v", when, m.ID, err)
				}
			}
		}
		s.Admin(op(cluster.OpRemove, back.ID))
		s.WaitFor("the node to know it", 10*time.Second, back.Node().Removed)
		s.WaitFor("the log to forget it", 10*time.Second, func() bool {
			for _, m := range restOf(s, back) {
				if _, known := m.Node().Machine().Member(back.ID); known {
					return false
				}
			}
			return true
		})
		for _, m := range restOf(s, back) { // it may still ask whether it was removed
			if err := m.Node().VerifyPeer(old); err != nil {
				t.Errorf("removed and not let in again: %v", err)
			}
		}
		back.Crash()
		back.Wipe()
		back.Start()
		s.Admit(back)
		s.WaitVoters(4)
		s.WaitConverged()
		check("at once")
		for _, m := range restOf(s, back) {
			testenv.Must(t, m.Node().Snapshot())
		}
		for _, m := range restOf(s, back) {
			m.Restart(0)
		}
		s.WaitLeader()
		s.WaitConverged()
		check("after a restart")
	})
}

// Gossip brings the address of a clone that is gone. The member has no reason to announce itself, since it still hears
// its leader, so the node with the wrong address has to look for it.
func TestAddressOfACloneIsForgotten(t *testing.T) {
	for role, pick := range map[string]func(*simtest.Sim) *simtest.Member{
		"leader":   (*simtest.Sim).WaitLeader,
		"follower": follower,
	} {
		t.Run(role, func(t *testing.T) {
			k := new(books)
			runCluster(t, 3, simtest.Options{Tune: k.tune}, func(t testing.TB, s *simtest.Sim) {
				s.WaitConverged()
				misled := pick(s)
				cloned := restOf(s, misled, s.WaitLeader())[0]
				book := k.live[misled.ID]
				gossip := book.State()
				entry := gossip.Nodes[cloned.ID]
				entry.Addr = "clone:7379"
				entry.Stamp = time.Now().Add(time.Hour).UnixMilli()
				gossip.Nodes[cloned.ID] = entry
				book.Merge(misled.ID, gossip)
				if book.Addr(cloned.ID) != entry.Addr {
					t.Fatal("the gossip was not believed")
				}
				s.RequireStableLeader()
				s.WaitFor("the member's own address", 5*time.Second, func() bool {
					return book.Addr(cloned.ID) == cloned.Self().RaftAddr
				})
			})
		})
	}
}
