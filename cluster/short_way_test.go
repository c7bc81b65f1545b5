package cluster_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const zoneTrip = 60 * time.Millisecond

// apart runs f on a cluster whose members forward writes, and are zoneTrip apart.
func apart(t *testing.T, voters int, f func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member)) {
	wan := func(_ string, c *cluster.Config) { c.Profile = cluster.ProfileWAN }
	runCluster(t, voters, simtest.Options{Forward: true, Tune: wan}, func(t testing.TB, s *simtest.Sim) {
		s.Net.SetDelay(zoneTrip/2, zoneTrip/2)
		leader := s.WaitLeader()
		s.MustWrite("SET", "k", "old")
		s.WaitConverged()
		// The first forwarded write of a new cluster can take up to a round trip longer than all later ones.
		near := restOf(s, leader)[0]
		near.Write("SET", "k", "old")
		time.Sleep(time.Second)
		f(t, s, leader, near)
	})
}

// tripsOf returns how many round trips f takes in virtual time, to the nearest whole one.
func tripsOf(f func()) int {
	began := time.Now()
	f()
	return int(time.Since(began).Round(zoneTrip) / zoneTrip)
}

func TestRoundTripsAtAFollower(t *testing.T) {
	for voters, want := range map[int]int{3: 1, 5: 2} {
		apart(t, voters, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
			var w simtest.Write
			write := tripsOf(func() { w = near.Write("SET", "k", "v") })
			read := tripsOf(func() { value(s, near, simtest.Follower) })
			if w.Outcome != command.Applied || write != want || read != want {
				t.Errorf("with %d voters a write takes %d round trips, and a read %d: %+v", voters, write, read, w)
			}
		})
	}
}

func TestShortWayIsOfferedAmongThreeVoters(t *testing.T) {
	for voters, want := range map[int]bool{3: true, 5: false} {
		apart(t, voters, func(t testing.TB, _ *simtest.Sim, leader, near *simtest.Member) {
			time.Sleep(10 * time.Second) // The shortest known round trip grows slowly.
			if way := leader.Node().QuorumMember().ShortWay(); (way != nil) != want || near.Node().QuorumMember().ShortWay() != nil {
				t.Errorf("with %d voters the leader offers %+v", voters, way)
			}
		})
	}
}

// writeAheadOfTheLeader has near acknowledge SET k v, long before any follower's acknowledgement reaches the leader.
func writeAheadOfTheLeader(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) simtest.Write {
	pending := near.Propose(simtest.Call("SET", "k", "v"))
	time.Sleep(zoneTrip * 3 / 4)
	for _, m := range restOf(s, leader) {
		s.Net.SetLinkDelay(m.ID, leader.ID, 4*zoneTrip)
	}
	w := pending.Wait()
	if w.Outcome != command.Applied || hasApplied(s, leader) {
		t.Fatalf("the follower is not ahead: %+v", w)
	}
	return w
}

func TestReadsWaitForTheVouchedIndex(t *testing.T) {
	for name, confirm := range map[string]func(*cluster.Node) error{
		"a lease":   (*cluster.Node).ConfirmLease,
		"WATCH":     func(n *cluster.Node) error { n.QuorumMember().AwaitVouched(); return nil },
		"the proxy": confirmByProxy,
	} {
		apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
			value(s, leader, simtest.Lease)
			w := writeAheadOfTheLeader(t, s, leader, near)
			if c := leader.Node().Status().CommitIndex; c >= w.Index || leader.Node().LeaseHolds() {
				t.Errorf("the leader takes the vouched entry %d for committed, or reads without it", w.Index)
			}
			if err := confirm(leader.Node()); err != nil || !hasApplied(s, leader) {
				t.Errorf("%s misses an acknowledged write: %v", name, err)
			}
		})
	}
}

func confirmByProxy(n *cluster.Node) error {
	result := make(chan error, 1)
	n.QuorumMember().PrepareRead(n.QuorumMember().ReadQuorum().Digest(), func(err error) { result <- err })
	return <-result
}

func TestReadAtTheOtherFollowerSeesAVouchedWrite(t *testing.T) {
	apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
		other := restOf(s, leader, near)[0]
		other.Disk().Hang() // So its acknowledgement does not precede its question.
		writeAheadOfTheLeader(t, s, leader, near)
		s.Net.SetLinkDelay(other.ID, leader.ID, 0)
		time.AfterFunc(2*zoneTrip, other.Disk().Unhang)
		if got := value(s, other, simtest.Follower); got != "$v" {
			t.Errorf("the read misses an acknowledged write: %s", got)
		}
	})
}

func TestFollowerWaitsForTheLeadersDisk(t *testing.T) {
	apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
		leader.Disk().Hang()
		w := near.Propose(simtest.Call("SET", "k", "v"))
		if w.CompletesWithin(5 * zoneTrip) {
			t.Error("the follower has answered before the leader's disk had the entry")
		}
		leader.Disk().Unhang()
		w.Wait()
	})
}

// The leader never learns that the entry is committed, and the follower that has answered stays down.
func TestVouchedWriteSurvivesAPowerCut(t *testing.T) {
	apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
		other := restOf(s, leader, near)[0]
		s.Net.CutOneWay(leader.ID, other.ID)
		writeAheadOfTheLeader(t, s, leader, near)
		s.CrashAll()
		s.Net.Heal()
		other.Start()
		leader.Start()
		if got := value(s, s.WaitLeader(), simtest.Strong); got != "$v" {
			t.Errorf("an acknowledged write is lost: %s", got)
		}
	})
}

func TestOldCopyLosesNoVouchedWrite(t *testing.T) {
	apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
		other, snapshot := restOf(s, leader, near)[0], near.CopyDisk()
		s.MustWrite("SET", "later", "v")
		time.Sleep(5 * time.Second) // The others learn that the follower has gone on.
		s.Net.CutOneWay(leader.ID, other.ID)
		writeAheadOfTheLeader(t, s, leader, near)
		leader.Crash()
		near.PutBack(snapshot)
		s.Net.Heal()
		near.Start()
		time.Sleep(20 * time.Second)
		leader.Start()
		if got := value(s, s.WaitLeader(), simtest.Strong); got != "$v" {
			t.Errorf("an acknowledged write is lost: %s", got)
		}
	})
}
