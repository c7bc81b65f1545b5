package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const poisonKey = "poison"

// poison writes an entry that kills the victims.
func poison(s *simtest.Sim, victims ...*simtest.Member) {
	s.MustWrite("SET", "k", "before")
	s.WaitConverged()
	for _, m := range s.Up() { // Only a directory that old builds refuse can hold a proof.
		s.WaitFor("the level to be saved", 5*time.Second, func() bool { return m.Disk().Level() >= uint32(release.LevelGuards) })
	}
	for _, m := range victims {
		m.DieOn(poisonKey)
	}
	s.WaitLeader().Propose(simtest.Call("INCR", poisonKey))
}

// awaitParked restarts the members, as a supervisor would, until all are parked. It returns the entry.
func awaitParked(s *simtest.Sim, members ...*simtest.Member) (e *cluster.ParkedEntry) {
	s.T.Helper()
	s.WaitFor("the nodes to park", 45*time.Second, func() bool {
		all := true
		for _, m := range members {
			if n := m.Node(); n == nil {
				m.Start()
				all = false
			} else if e = n.Status().Parked; e == nil {
				all = false
			}
		}
		return all
	})
	return e
}

// voidEntry does what the command does, through m.
func voidEntry(s *simtest.Sim, m *simtest.Member, index uint64, retire ...string) (err error) {
	s.WaitFor("a final answer", 30*time.Second, func() bool {
		err = m.Node().VoidEntry(within(s, 10*time.Second), index, retire)
		return err == nil || !strings.HasSuffix(err.Error(), cluster.ErrVoidTryAgain.Error())
	})
	return err
}

func wantRefusal(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

// wantPoison requires a working cluster in which every node has the given value for the poison's key.
func wantPoison(s *simtest.Sim, want string) {
	s.T.Helper()
	s.MustWrite("SET", "after", "1")
	s.WaitConverged()
	for _, m := range s.Up() {
		got, err := m.Read(simtest.Stale, "MGET", "k", poisonKey)
		if err != nil || !slices.Equal(got, []string{"*2", "$before", want}) {
			s.T.Fatalf("%s: %q, %v", m.ID, got, err)
		}
	}
}

func TestVoidEntry(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		standby := s.Join("n4")
		s.WaitVoters(4)
		s.Admin(op(cluster.OpDemote, standby.ID))
		poison(s, s.Members()...)
		e := awaitParked(s, s.Members()...)
		if e.What != `INCR "poison"` || e.Deaths != 2 || time.Since(e.Time) > time.Minute {
			t.Errorf("%+v", e)
		}
		first := s.Member("n1")
		st := first.Node().ClusterStatus(within(s, time.Second))
		if !strings.Contains(strings.Join(st.Members[1].Problems, ""), e.String()) {
			t.Errorf("%+v", st)
		}
		standby.Crash()
		wantRefusal(t, voidEntry(s, first, e.Index), "node n4 cannot be asked")
		wantRefusal(t, voidEntry(s, first, e.Index-1), "has finished")
		s.CrashAll() // a power cut
		awaitParked(s, s.Members()...)
		testenv.Must(t, voidEntry(s, standby, e.Index))
		wantPoison(s, "_")
		testenv.Must(t, voidEntry(s, first, e.Index))

		// Nodes that replay the log skip the entry too, even if they could apply it.
		s.CrashAll()
		first.DieOn("")
		startAll(s)
		late := s.Join("n5")
		s.WaitVoters(4)
		s.Admin(op(cluster.OpTransfer, late.ID))
		s.Join("n6")
		wantPoison(s, "_")
	})
}

// The entry behind a void one is applied, or is named in its turn.
func TestVoidEntriesInARow(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.Net.SetDelay(50*time.Millisecond, 51*time.Millisecond)
		poison(s, s.Members()...)
		for _, key := range []string{"innocent", poisonKey} {
			time.Sleep(10 * time.Millisecond)
			s.Leader().Propose(simtest.Call("INCR", key))
		}
		first := awaitParked(s, s.Members()...)
		for _, m := range s.Members() {
			s.WaitFor("the next entry", time.Minute, func() bool {
				if n := m.Node(); n != nil { // The answer may be lost, because the nodes die in the next entry.
					_ = n.VoidEntry(within(s, time.Second), first.Index, nil)
				}
				awaitParked(s, s.Members()...)
				return awaitParked(s, m).Index > first.Index
			})
		}
		second := awaitParked(s, s.Members()...)
		testenv.Must(t, voidEntry(s, s.Member("n1"), second.Index))
		wantPoison(s, "_")
		if got, _ := s.Member("n2").Read(simtest.Stale, "GET", "innocent"); got[0] != "$1" {
			t.Errorf("%q", got)
		}
	})
}

// Whatever is killed during the command, all nodes end with the same decision.
func TestVoidEntryInterrupted(t *testing.T) {
	for step := range testenv.Size(6, 40) {
		runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			poison(s, s.Members()...)
			e := awaitParked(s, s.Members()...)
			s.Net.SetDelay(time.Millisecond, 3*time.Millisecond)
			n, done := s.Member("n1").Node(), make(chan error, 1)
			ctx := within(s, 10*time.Second)
			go func() { done <- n.VoidEntry(ctx, e.Index, nil) }()
			time.Sleep(s.Between(0, 4*time.Millisecond) + time.Duration(step%6)*5*time.Millisecond)
			s.CrashAll()
			<-done
			for _, m := range s.Members() {
				m.DieOn("")
			}
			startAll(s)
			s.WaitFor("a leader", 30*time.Second, func() bool {
				_ = s.Member("n2").Node().RetryEntry(within(s, time.Second))
				time.Sleep(100 * time.Millisecond)
				return s.Leader() != nil
			})
			s.Join("n4")
			got, err := s.WaitLeader().Read(simtest.Strong, "GET", poisonKey)
			testenv.Must(t, err)
			wantPoison(s, got[0])
		})
	}
}

func TestVoidEntryRetiresNodes(t *testing.T) {
	for _, why := range []string{"cannot be asked", "cannot prove"} {
		runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			gone := s.WaitLeader()
			rest := restOf(s, gone)
			poison(s, s.Members()...)
			s.WaitFor("the first death", time.Second, func() bool { return gone.Node() == nil })
			gone.CutPower() // For all that it knows now, it has acknowledged the entry.
			e := awaitParked(s, s.Members()...)
			if why == "cannot be asked" {
				s.CrashAll()
				awaitParked(s, rest...)
			}
			wantRefusal(t, voidEntry(s, rest[0], e.Index), gone.ID+" "+why)
			testenv.Must(t, voidEntry(s, rest[0], e.Index, gone.ID, rest[1].ID))
			gone.Crash()
			wantPoison(s, "_")
			s.WaitVoters(2)
			gone.DieOn("")
			gone.Start()
			s.WaitFor("it to learn of its removal", 20*time.Second, gone.Node().Removed)
		})
	}
}

// An entry that was acknowledged stays, even if it later kills every node that replays it.
func TestAcknowledgedEntryIsNeverVoid(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		poison(s)
		wantPoison(s, "$1")
		s.CrashAll()
		for _, m := range s.Members() {
			m.DieOn(poisonKey)
		}
		e := awaitParked(s, s.Members()...)
		n1 := s.Member("n1")
		wantRefusal(t, voidEntry(s, n1, e.Index, "n1", "n2", "n3"), "no node can prove")
		for _, m := range s.Members() {
			m.DieOn("")
		}
		testenv.Must(t, n1.Node().RetryEntry(within(s, time.Second)))
		s.WaitLeader()
		wantPoison(s, "$1")
		if err := n1.Node().RetryEntry(within(s, time.Second)); !errors.Is(err, cluster.ErrRefusedOp) {
			t.Error(err)
		}
	})
}

// A node that was put back from a copy may have acknowledged the entry since.
func TestOldCopyHasNoProof(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		m := follower(s)
		s.WaitFor("the level to be saved", 5*time.Second, func() bool { return m.Disk().Level() != 0 })
		old := m.CopyDisk()
		poison(s, s.Members()...)
		e := awaitParked(s, s.Members()...)
		m.OldCopy = true
		m.PutBack(old)
		awaitParked(s, s.Members()...)
		wantRefusal(t, voidEntry(s, m, e.Index), m.ID+" cannot prove")
	})
}

// Parked nodes keep the quorum of the one node that is large enough, and catch up by themselves once they can.
func TestParkedMajorityFollows(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		large := follower(s)
		small := restOf(s, large)
		poison(s, small...)
		e := awaitParked(s, small...)
		large.Crash()
		s.WaitFor("a parked leader", 20*time.Second, func() bool {
			awaitParked(s, small...)
			id, _ := small[0].Node().Leader()
			return id != "" && id != large.ID
		})
		large.Start()
		s.WaitFor("the large node to lead", 30*time.Second, func() bool {
			awaitParked(s, small...)
			return s.Leader() == large
		})
		wantRefusal(t, voidEntry(s, large, e.Index), "has finished")
		for _, m := range small {
			m.DieOn("")
		}
		for i := range 300 { // more than Raft queues for a state machine
			if w := large.Write("INCR", "counter"); w.Outcome != command.Applied {
				t.Fatal(i, w)
			}
		}
		wantPoison(s, "$1")
	})
}

// All nodes were killed twice in an innocent entry, and no operator comes.
func TestFalseAlarmEnds(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		poison(s, s.Members()...)
		awaitParked(s, s.Members()...)
		for _, m := range s.Members() {
			m.DieOn("")
		}
		s.WaitFor("a leader", 70*time.Second, func() bool { time.Sleep(time.Second); return s.Leader() != nil })
		wantPoison(s, "$1")
	})
}

// A parked node has the whole log and a good disk, but would serve nobody.
func TestParkedNodeIsNoSuccessor(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		parked, well := restOf(s, leader)[0], restOf(s, leader)[1]
		poison(s, parked)
		s.WaitFor("a long pause before its next attempt", 2*time.Minute, func() bool {
			time.Sleep(100 * time.Millisecond)
			return awaitParked(s, parked).Deaths >= 5
		})
		if err := leader.Node().TransferLeadership(within(s, 5*time.Second), parked.ID); err == nil {
			t.Fatal("leadership went to the parked node")
		}
		well.Disk().SetLatency(5 * time.Millisecond)
		leader.Disk().SetLatency(300 * time.Millisecond)
		s.WaitFor("the hand-over", 15*time.Second, func() bool { return s.Leader() == well })
	})
}
