package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestMessagesTakeTheLogOnlyForListenersElsewhere(t *testing.T) {
	var subscribed atomic.Value // the ID of the node with a subscriber
	subscribed.Store("")
	tune := func(id string, c *cluster.Config) { c.HasSubscribers = func() bool { return subscribed.Load() == id } }
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		lead, f := s.WaitLeader(), follower(s)
		heard := make(map[*simtest.Member]*atomic.Int64)
		for _, m := range s.Members() {
			count := new(atomic.Int64)
			heard[m] = count
			m.Node().Machine().OnEvents(command.EventMessage, func(_ uint64, events []command.Event) {
				count.Add(int64(len(events)))
			})
		}
		// publish returns whether the follower heard the message. The leader always must.
		publish := func(calls ...[]string) bool {
			t.Helper()
			before, beforeAtLeader := heard[f].Load(), heard[lead].Load()
			p := command.NewProposal(command.Discard)
			for _, args := range calls {
				p.AddCall(0, simtest.Call(args...).Args)
			}
			lead.Node().Propose(p)
			<-p.Done
			if p.Outcome != command.Applied || heard[lead].Load() != beforeAtLeader+1 {
				t.Fatalf("%q: %v, %v, heard %d times", calls, p.Outcome, p.Err, heard[lead].Load()-beforeAtLeader)
			}
			<-time.After(time.Second) // The follower applies the entry, and the pause after a poll ends.
			return heard[f].Load() > before
		}
		message := []string{"PUBLISH", "news", "hello"}

		subscribed.Store(lead.ID)
		if publish(message) {
			t.Error("a message for the leader's subscribers was logged")
		}
		if !publish(message, []string{"SET", "k", "v"}) || !publish([]string{"PUBLISH", "__sentinel__:hello", "x"}) {
			t.Error("a write or a message for the servers bypassed the log")
		}
		subscribed.Store(f.ID)
		if !publish(message) {
			t.Error("a subscriber of a follower missed a message")
		}
		subscribed.Store("")
		for _, m := range s.Members() {
			m.Node().Machine().OnPropagate(func(uint64, []byte) {})
			if !publish(message) {
				t.Errorf("a Redis replica of %s missed a message", m.ID)
			}
			m.Node().Machine().OnPropagate(nil)
		}

		isolate(s, lead)
		before := heard[lead].Load()
		p := command.NewProposal(command.Discard)
		p.AddCall(0, simtest.Call(message...).Args)
		lead.Node().Propose(p)
		<-p.Done
		if p.Outcome == command.Applied || heard[lead].Load() != before {
			t.Error("a leader that is cut off delivered a message")
		}
		s.Net.Heal()
	})
}

func TestMessagesTakeTheLogWhileAProxyMayResumeASubscriber(t *testing.T) {
	var subscribed atomic.Value // the ID of the node with a proxy's subscriber
	subscribed.Store("")
	tune := func(id string, c *cluster.Config) {
		c.HasSubscribers = func() bool { return false }
		c.HasProxySubscribers = func() bool { return subscribed.Load() == id }
	}
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		lead, f := s.WaitLeader(), follower(s)
		lead.Node().Machine().OnEvents(command.EventMessage, func(uint64, []command.Event) {})
		expect := func(wantLogged bool, when string) {
			time.Sleep(15 * time.Second) // The leader pauses its polls for less than this.
			before := lead.Node().Machine().Index()
			if w := lead.Write("PUBLISH", "news", when); w.Outcome != command.Applied || w.Index > before != wantLogged {
				t.Errorf("%s: outcome %v, logged: %v", when, w.Outcome, w.Index > before)
			}
		}
		expect(false, "in a new cluster")
		for _, m := range []*simtest.Member{lead, f} {
			subscribed.Store(m.ID)
			expect(true, "with a subscriber at "+m.ID)
		}
		subscribed.Store("")
		f.Crash()
		f.Start()
		expect(true, "after a restart")
		time.Sleep(link.LoggingTime)
		expect(false, "long after a restart")
		testenv.Must(t, lead.Node().Admin(context.Background(), cluster.AdminRequest{Op: cluster.OpRemove, Node: f.ID}))
		expect(true, "after a removal")
	})
}
