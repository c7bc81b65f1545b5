package clusteradmin

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestSwitchSteps(t *testing.T) {
	// A member is its zone and flags: voter, standby, witness, drained, unreachable. The first one leads.
	for _, c := range []struct{ members, want string }{
		{"av av avu bs bs", "[{promote 4} {promote 5} {demote 3} {demote 2} {transfer-leader } {demote 1}]"},
		{"av avw bv cvw", "[{demote 2} {transfer-leader } {demote 1}]"},
		{"bv avs a b", "[{promote 4} {demote 2} {demote 3}]"},
		{"bv as", "[]"},
		{"av cs", "no member is in zone b; the zones are a, c"},
		{"av bs bsu", "node 3 of zone b does not answer"},
		{"av bsd bsw", "no node of zone b may lead"},
	} {
		st := &cluster.ClusterStatus{LeaderID: "1"}
		for i, text := range strings.Fields(c.members) {
			has := func(flag string) bool { return strings.Contains(text[1:], flag) }
			m := cluster.MemberStatus{
				ID: fmt.Sprint(i + 1), Zone: text[:1], State: "follower",
				Voter: has("v"), Standby: has("s"), Witness: has("w"), Drained: has("d"),
			}
			if has("u") {
				m.State = "unreachable"
			}
			st.Members = append(st.Members, m)
		}
		st.Members[0].State = "leader"
		steps, err := SwitchSteps(st, "b")
		if got := fmt.Sprint(steps, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s", c.members, got)
		}
	}
}

// The sites are 40 ms apart and leader-zones prefers the old one. The way there is not interrupted. On the way back
// the leader dies after every step, and the operator is slow to run the command again.
func TestSwitchInSimulation(t *testing.T) {
	zoneOf := func(id string) string { return string("aaabbb"[id[1]-'1']) }
	simtest.Run(t, simtest.Options{Tune: func(id string, c *cluster.Config) {
		c.Placement = cluster.Placement{Zone: zoneOf(id), LeaderZones: []string{"a"}, Standby: id > "n3"}
	}}, func(s *simtest.Sim) {
		s.Start(3)
		for _, id := range []string{"n4", "n5", "n6"} {
			m := s.NewMember(id)
			m.Start()
			s.Admin(cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Node().Self()})
		}
		for _, from := range s.Members() {
			for _, to := range s.Members() {
				if zoneOf(from.ID) != zoneOf(to.ID) {
					s.Net.SetLinkDelay(from.ID, to.ID, 40*time.Millisecond)
				}
			}
		}
		w := &writer{sim: s}
		s.OnClose(w.pause)
		switchTo := func(zone string, afterStep func()) {
			for range 20 {
				st := s.WaitLeader().Node().ClusterStatus(s.T.Context())
				steps, err := SwitchSteps(&st, zone)
				if err != nil {
					s.T.Fatal(err)
				}
				if len(steps) == 0 {
					s.WaitVoters(3)
					return
				}
				s.Admin(cluster.AdminRequest{Op: steps[0].Op, Node: steps[0].Node})
				afterStep()
			}
			s.T.Fatalf("the switch to %s does not end", zone)
		}
		s.WaitConverged()
		w.resume()
		switchTo("b", func() {})
		time.Sleep(5 * time.Second)
		w.pause()
		if w.longest > time.Second || zoneOf(s.WaitLeader().ID) != "b" {
			s.T.Errorf("writes paused for %v, and %s leads", w.longest, s.Leader().ID)
		}
		w.resume()
		switchTo("a", func() {
			s.WaitLeader().Restart(time.Second)
			time.Sleep(4 * time.Second)
		})
		w.pause()
		s.WaitConverged()
		got := s.MustWrite("INCRBY", "k", "0").Replies[0]
		if count, _ := strconv.Atoi(strings.Trim(got, ":\r\n")); count < w.acked || count > w.acked+w.unknown {
			s.T.Errorf("%d writes were acknowledged and %d unknown, but the count is %q", w.acked, w.unknown, got)
		}
	})
}

// writer increments a key through the current leader. Its counts may be read while it is paused.
type writer struct {
	sim            *simtest.Sim
	stop, stopped  chan struct{}
	acked, unknown int
	longest        time.Duration // between two acknowledgements
}

func (w *writer) resume() {
	w.stop, w.stopped = make(chan struct{}), make(chan struct{})
	go func() {
		defer close(w.stopped)
		for last := time.Now(); ; {
			select {
			case <-w.stop:
				return
			case <-time.After(50 * time.Millisecond):
			}
			if leader := w.sim.Leader(); leader != nil {
				switch leader.Write("INCR", "k").Outcome {
				case command.Applied:
					w.acked, w.longest, last = w.acked+1, max(w.longest, time.Since(last)), time.Now()
				case command.Unknown:
					w.unknown++
				}
			}
		}
	}()
}

func (w *writer) pause() {
	if w.stop != nil {
		close(w.stop)
		<-w.stopped
		w.stop = nil
	}
}
