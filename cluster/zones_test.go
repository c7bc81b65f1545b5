package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// inZones puts n1, n2 and so on into the zones that the letters of layout name.
func inZones(layout string, more func(id string, c *cluster.Config)) simtest.Options {
	return simtest.Options{Tune: func(id string, c *cluster.Config) {
		c.Placement.Zone = string(layout[id[1]-'1'])
		more(id, c)
	}}
}

// joinItself adds a member by its own record, as the server does.
func joinItself(s *simtest.Sim, m *simtest.Member) *simtest.Member {
	m.Start()
	s.Admin(cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Node().Self()})
	return m
}

func waitCosts(s *simtest.Sim, want string) (zones []cluster.ZoneStatus) {
	s.T.Helper()
	s.WaitFor("the costs "+want, 10*time.Second, func() bool {
		var got []string
		zones = s.Up()[0].Node().ClusterStatus(within(s, time.Second)).Zones
		for _, z := range zones {
			got = append(got, fmt.Sprint(z.Name, ":", z.Cost))
		}
		return strings.Join(got, " ") == want
	})
	return zones
}

//test:check
func TestLeaderZones(t *testing.T) {
	opts := inZones("cbaaa", func(id string, c *cluster.Config) {
		c.Placement.LeaderZones = []string{"a", "b"}
		c.Placement.AvoidsLead, c.Witness = id == "n3", id == "n4"
	})
	runCluster(t, 5, opts, func(t testing.TB, s *simtest.Sim) {
		settlesOn := func(id, why string) {
			t.Helper()
			s.WaitFor(id+" leads "+why, time.Minute, func() bool { return s.Leader() == s.Member(id) })
			term := s.Leader().Node().Status().Term
			for range 20 {
				s.MustWrite("INCR", "k")
				time.Sleep(500 * time.Millisecond)
			}
			if now := s.WaitLeader().Node().Status().Term; now != term {
				t.Fatalf("%s: the term went from %d to %d", why, term, now)
			}
		}
		n5 := s.Member("n5")
		settlesOn("n5", "as the only one in the best zone that may")
		s.Admin(op(cluster.OpDrain, "n5"))
		settlesOn("n2", "while n5 is drained")
		s.Admin(op(cluster.OpUndrain, "n5"))
		settlesOn("n5", "again")
		n5.Disk().SetLatency(time.Second)
		for s.Leader() == n5 {
			n5.Write("INCR", "k")
		}
		settlesOn("n2", "while the disk of n5 is slow")
		n5.Disk().SetLatency(0)
		settlesOn("n5", "with a good disk")

		s.WaitConverged()
		n5.Crash()
		if next := s.WaitOtherLeader(n5); next.ID != "n2" {
			t.Errorf("%s was elected", next.ID)
		}
		term := s.Leader().Node().Status().Term
		for range 8 { // A node that keeps crashing gets no leadership.
			n5.Start()
			time.Sleep(1500 * time.Millisecond)
			n5.Crash()
			time.Sleep(time.Second)
		}
		if now := s.WaitLeader().Node().Status().Term; now != term {
			t.Errorf("the term went from %d to %d", term, now)
		}
	})
}

func TestLeaderZonesThatDisagree(t *testing.T) {
	opts := inZones("abc", func(id string, c *cluster.Config) {
		c.Placement.LeaderZones = []string{map[string]string{"n1": "b", "n2": "c", "n3": "a"}[id]}
	})
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		time.Sleep(10 * time.Second)
		st := s.Member("n1").Node().ClusterStatus(within(s, time.Second))
		if st.LeaderID != "n1" || !strings.Contains(fmt.Sprint(st.Problems), "different values of leader-zones") {
			t.Errorf("%s leads: %q", st.LeaderID, st.Problems)
		}
	})
}

func TestCostsOfThreeZones(t *testing.T) {
	opts := inZones("aabbc", func(id string, c *cluster.Config) { c.Witness = id == "n5" })
	runCluster(t, 5, opts, func(t testing.TB, s *simtest.Sim) {
		waitCosts(s, "a:nothing b:nothing c:nothing")
		s.Member("n5").Crash()
		waitCosts(s, "a:availability b:availability c:nothing")
		problems := fmt.Sprint(s.Leader().Node().ClusterStatus(within(s, time.Second)).Problems)
		if !strings.Contains(problems, "the loss of zone a would cost writes until it is back") {
			t.Error(problems)
		}
	})
}

func TestFarSite(t *testing.T) {
	const oneWay = 40 * time.Millisecond
	opts := inZones("aaabb", func(id string, c *cluster.Config) {
		c.Placement.Standby, c.DeadAfter, c.VotersMin = id == "n4", 5*time.Second, 1
	})
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		waitCosts(s, "a:all-data")
		near := []string{"n1", "n2", "n3"}
		link := func() {
			for _, id := range near {
				for _, other := range []string{"n4", "n5"} {
					s.Net.SetLinkDelay(id, other, oneWay)
					s.Net.SetLinkDelay(other, id, oneWay)
				}
			}
		}
		link()
		n4, n5 := joinItself(s, s.NewMember("n4")), joinItself(s, s.NewMember("n5"))
		neverVote := func(when string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			s.WaitConverged()
			if voters, others := s.WaitLeader().Node().Suffrage(); voters != 3 || others != 2 {
				t.Fatalf("%s: %d voters and %d others", when, voters, others)
			}
		}
		neverVote("after joining")

		for range 20 {
			began := time.Now()
			w := s.MustWrite("INCR", "k")
			acked := time.Now()
			for n4.Node().Machine().Index() < w.Index {
				time.Sleep(time.Millisecond)
			}
			if acked.Sub(began) >= oneWay || time.Since(acked) > oneWay+10*time.Millisecond {
				t.Fatalf("a write took %v, and %v more to reach the far site", acked.Sub(began), time.Since(acked))
			}
		}
		if lag := waitCosts(s, "a:recent-writes b:nothing")[0].LossMillis; lag < 35 || lag > 60 {
			t.Errorf("the far site is said to lag by %d ms", lag)
		}

		s.Net.Partition(near, []string{"n4", "n5"})
		s.MustWrite("INCR", "k")
		time.Sleep(20 * time.Second)
		if lag := waitCosts(s, "a:recent-writes b:nothing")[0].LossMillis; lag < 20_000 || lag > 22_000 {
			t.Errorf("after 20 s without a link it is said to lag by %d ms", lag)
		}
		s.Net.Heal()
		neverVote("after an outage longer than dead-node-timeout")

		n5.Crash()
		n5.Wipe()
		joinItself(s, n5)
		neverVote("after a replacement")
	})
}
