package cluster_test

import (
	"errors"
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

// recoverFrom recovers the cluster from a stopped member, as the recover command does.
func recoverFrom(s *simtest.Sim, m *simtest.Member) {
	s.T.Helper()
	const term = 100
	d, self := m.Disk(), m.Self()
	last, err := d.Log().LastIndex()
	id := cluster.NextGeneration(d.ClusterID(), time.Now(), 0, 0)
	entries, err2 := cluster.RecoveryEntries(last, term, time.Now().UnixMilli(), id, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(self.RaftAddr)})
	err = errors.Join(err, err2, d.Stable().SetUint64([]byte("CurrentTerm"), term), d.Log().StoreLogs(entries), d.SetClusterID(id))
	testenv.Must(s.T, err)
	m.Start()
	s.WaitFor("the recovered member to lead", 10*time.Second, m.Node().Leading)
}

// A member of the old generation stops on first contact, even if its log is ahead of the survivor's in both index and
// time.
func TestSupersededMemberStops(t *testing.T) {
	runCluster(t, 3, simtest.Options{Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range s.Members() {
			m.Clock.Set(10 * time.Minute)
		}
		time.Sleep(15 * time.Second)
		survivor, lost := s.Member("n1"), s.Member("n2")
		survivor.Crash()
		s.WaitOtherLeader(survivor)
		s.MustWrite("SET", "after", "v")
		for _, m := range s.Members() {
			m.Crash()
			m.Clock.Set(0)
		}
		recoverFrom(s, survivor)
		lost.Start()
		s.WaitFor("the lost member to end", 30*time.Second, func() bool { return lost.Fatal() != nil })
		var superseded *cluster.SupersededError
		if err := lost.Fatal(); !errors.As(err, &superseded) {
			t.Errorf("it ended with %v", err)
		}
	})
}

// A cluster with a quorum survives the mistaken recovery of one member, even if it loses that quorum later.
func TestMistakenRecovery(t *testing.T) {
	var noted sync.Map // by node id
	opts := simtest.Options{Expected: twoHistories, Tune: func(id string, c *cluster.Config) {
		if other, there := noted.Load(id); there {
			c.NotSuccessor = other.(string)
		}
		c.SaveNotSuccessor = func(other string) error { noted.Store(id, other); return nil }
	}}
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		alone, b, c := s.Member("n1"), s.Member("n2"), s.Member("n3")
		alone.Crash()
		s.WaitOtherLeader(alone)
		recoverFrom(s, alone)
		time.Sleep(5 * time.Second)
		for _, m := range []*simtest.Member{b, c} {
			m.Restart(0)
			time.Sleep(time.Minute)
			if other, _ := noted.Load(m.ID); m.Node() == nil || other != alone.Disk().ClusterID() {
				t.Fatalf("%s: %v, noted %q", m.ID, m.Fatal(), other)
			}
		}
		b.Crash()
		time.Sleep(time.Minute)
		if c.Node() == nil {
			t.Errorf("without a majority it ended: %v", c.Fatal())
		}
	})
}

// A second recovery from data that predate the first makes the same generation again. It lacks the writes of the first,
// so it must not stop that cluster, however much later it is.
func TestRecoveriesOfOneGenerationAreRivals(t *testing.T) {
	runCluster(t, 3, simtest.Options{Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range s.Members() {
			m.Crash()
		}
		first, second := s.Member("n1"), s.Member("n2")
		recoverFrom(s, first)
		time.Sleep(time.Second)
		recoverFrom(s, second)
		for m, other := range map[*simtest.Member]*simtest.Member{first: second, second: first} {
			rival := other.Disk().ClusterID()
			if m.Node().VerifyPeer(transport.Identity{NodeID: other.ID, ClusterID: rival}) == nil {
				t.Errorf("%s accepts its rival", m.ID)
			}
			testenv.Contains(t, strings.Join(m.Node().Status().Conflicts, "\n"), "of another cluster, "+rival)
		}
		time.Sleep(15 * time.Second)
		testenv.Must(t, errors.Join(first.Fatal(), second.Fatal()))
	})
}

// A new member of a recovered cluster may get a snapshot from before the recovery, and be killed before it has the
// entries that follow. The snapshot then names a cluster that the member was never in.
func TestRestartedNewMemberTakesNoClusterIDFromAnOldSnapshot(t *testing.T) {
	runCluster(t, 3, simtest.Options{Expected: twoHistories, Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		survivor, newcomer := s.Member("n1"), s.Member("n2")
		fill(s, "k", 500)
		s.WaitFor("a snapshot", time.Minute, func() bool {
			snapshots, _ := newcomer.Disk().Snapshots().List()
			return len(snapshots) > 0
		})
		time.Sleep(time.Second)
		for _, m := range s.Members() {
			m.Crash()
		}
		recoverFrom(s, survivor)
		// The newcomer's disk is as the kill would have left it. It has heard of the new term, and has no cluster ID.
		term, err := survivor.Disk().Stable().GetUint64([]byte("CurrentTerm"))
		d := newcomer.Disk()
		testenv.Must(t, errors.Join(err, d.Stable().SetUint64([]byte("CurrentTerm"), term), d.SetClusterID("")))
		isolate(s, newcomer)
		newcomer.Start()
		time.Sleep(5 * time.Second)
		if id := d.ClusterID(); id != "" {
			t.Fatalf("it has taken the ID %s from its snapshot", id)
		}
		s.Net.Heal()
		s.Admit(newcomer)
		s.WaitFor("it to store its cluster's ID", 30*time.Second, func() bool { return d.ClusterID() == survivor.Disk().ClusterID() })
	})
}

// A member without a cluster ID would accept the nodes of every cluster.
func TestNewMemberLearnsItsClusterBesideARival(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		own := s.WaitLeader().Disk().ClusterID()
		rival := transport.Identity{NodeID: "rival", ClusterID: cluster.NextGeneration(own, time.Now(), 0, 0)}
		m := s.NewMember("n4")
		m.Start()
		testenv.Must(t, m.Node().VerifyPeer(rival))
		s.Admit(m)
		s.WaitFor("it to store its cluster's ID", 10*time.Second, func() bool { return m.Disk().ClusterID() == own })
		if m.Node().VerifyPeer(rival) == nil {
			t.Error("it still accepts the rival")
		}
	})
}
