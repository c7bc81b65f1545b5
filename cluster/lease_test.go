package cluster_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// A lease ends as soon as Raft's term changes, even before the node has stepped down.
func TestLeaseEndsWithTheTerm(t *testing.T) {
	n := openSingleNode(t)
	defer n.Close()
	term := n.Raft().CurrentTerm()
	n.PretendLease(term, time.Hour)
	if err := n.ConfirmLease(); err != nil {
		t.Errorf("in the term: %v", err)
	}
	n.PretendLease(term-1, time.Hour)
	if err := n.ConfirmLease(); !errors.Is(err, command.ErrNotLeader) {
		t.Errorf("after the term: %v", err)
	}
}

// suspendable simulates a suspension, which the monotonic clock does not count.
type suspendable struct {
	cluster.SystemClock
	asleep atomic.Int64
}

func (c *suspendable) Elapsed() time.Duration {
	return c.SystemClock.Elapsed() + time.Duration(c.asleep.Load())
}

// A lease expires while the machine is suspended.
func TestLeaseOfASuspendedMachine(t *testing.T) {
	clock := &suspendable{}
	n := openSingleNodeWith(t, clock)
	defer n.Close()
	n.PretendLease(n.Raft().CurrentTerm(), time.Hour)
	if !n.LeaseValid() {
		t.Error("it does not hold")
	}
	clock.asleep.Store(int64(time.Hour))
	if n.LeaseValid() {
		t.Error("it holds after an hour of sleep")
	}
}

// A node must not mistake another leader's first entry for its own.
func TestTermOfAnotherNode(t *testing.T) {
	n := openSingleNode(t)
	defer n.Close()
	testenv.Must(t, n.BeginTerm(99, "other"))
	if c := n.Machine().Cluster(); c.LeadID != "n1" {
		t.Errorf("began term %d as %s's", c.LeadTerm, c.LeadID)
	}
}

// A leader that has stepped down has a recent last contact in Raft, but must not promise its vote.
func TestNoPromiseWithoutALeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		for _, m := range restOf(s, old) {
			if age, err := m.Node().ContactAge(old.ID); err != nil || age > cluster.ProfileLAN.VotePromise {
				t.Errorf("%s follows, and has heard of its leader %s ago, %v", m.ID, age, err)
			}
			s.Net.Cut(m.ID, old.ID)
		}
		s.WaitFor("the leader to step down", 5*time.Second, func() bool { return !old.Node().Leading() })
		if age, err := old.Node().ContactAge(old.ID); err != nil || age <= cluster.ProfileLAN.VotePromise {
			t.Errorf("without a leader: %s, %v", age, err)
		}
		s.Net.Heal()
	})
}

// A lease ends when the voters change, because those that promised may no longer block an election.
func TestLeaseEndsWithTheVoters(t *testing.T) {
	wan := func(_ string, c *cluster.Config) { c.Profile = cluster.ProfileWAN }
	runCluster(t, 5, simtest.Options{Tune: wan}, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		s.OutgrowLease()
		if s.WaitLeader() == old {
			t.Error("no other leader was elected")
		}
	})
}

// A TimeoutNow of an earlier term does not override the promises that its sender has got since.
func TestLateTimeoutNowBreaksNoLease(t *testing.T) {
	wan := func(_ string, c *cluster.Config) { c.Profile = cluster.ProfileWAN }
	runCluster(t, 3, simtest.Options{Tune: wan}, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		at := slices.IndexFunc(simtest.MemberFaults, func(f simtest.Fault) bool { return f.Name == "late TimeoutNow" })
		simtest.MemberFaults[at].Run(s)
		if s.WaitLeader() == old {
			t.Error("no other leader was elected")
		}
	})
}

// timeoutNowLoser loses each TimeoutNow, which its sender cannot tell from a delay.
type timeoutNowLoser struct{ cluster.Transport }

func (timeoutNowLoser) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return transport.ErrTimeout
}

func TestNoLeaseAfterTheHandOverOfAParkedLeader(t *testing.T) {
	tune := func(_ string, c *cluster.Config) { c.Transport = timeoutNowLoser{c.Transport} }
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		n := s.WaitLeader().Node()
		s.WaitFor("a lease", time.Second, func() bool { return n.ConfirmLease() == nil && n.LeaseHolds() })
		n.HandOverAsParked(follower(s).ID)
		testenv.Must(t, n.ConfirmLease())
		if n.LeaseHolds() {
			t.Error("the lease holds, although a TimeoutNow may be on its way")
		}
	})
}
