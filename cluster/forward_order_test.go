package cluster_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// requestHolder keeps back the forwarded requests that have the word "held", until release is closed.
type requestHolder struct {
	cluster.Peers
	release *chan struct{}
}

func (p requestHolder) Go(
	to transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error),
) {
	if method != peerrpc.MethodForward || !bytes.Contains(req, []byte("held")) {
		p.Peers.Go(to, method, req, deadline, done)
		return
	}
	go func() {
		<-*p.release
		p.Peers.Go(to, method, req, time.Now().Add(time.Second), done)
	}()
}

func heldWrite(key string) *command.Proposal {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call("SET", key, "held").Args)
	p.Forward = true
	return p
}

// A write times out while another client still waits. It must not undo the next write of its own client.
func TestForwardedWriteThatTimedOutOvertakesNothing(t *testing.T) {
	for name, c := range map[string]struct{ sameEntry, newTerm bool }{
		"an older entry is awaited": {},
		"its own entry is awaited":  {sameEntry: true},
		"its entry is sent again":   {sameEntry: true, newTerm: true},
	} {
		t.Run(name, func(t *testing.T) {
			var release chan struct{}
			tune := func(_ string, c *cluster.Config) { c.Peers = requestHolder{c.Peers, &release} }
			runCluster(t, 3, simtest.Options{Tune: tune, Forward: true}, func(t testing.TB, s *simtest.Sim) {
				release = make(chan struct{})
				s.WaitConverged()
				at, first, other := follower(s), heldWrite("k"), heldWrite("other")
				other.Since = time.Now().Add(10 * time.Second) // It times out that much later.
				if c.sameEntry {
					at.Node().Propose(other, first)
				} else {
					at.Node().Propose(other)
					time.Sleep(100 * time.Millisecond)
					at.Node().Propose(first)
				}
				<-first.Done
				second := at.Write("SET", "k", "second")
				if c.newTerm {
					leader := s.WaitLeader()
					testenv.Must(t, leader.Node().TransferLeadership(t.Context(), restOf(s, at, leader)[0].ID))
					s.WaitConverged()
				}
				close(release)
				<-other.Done
				time.Sleep(settleTime)
				got := value(s, s.WaitLeader(), simtest.Strong)
				if first.Outcome != command.Unknown || second.Outcome != command.Applied || got != "$second" {
					t.Errorf("the writes end as %v and %v, and leave %s", first.Outcome, second.Outcome, got)
				}
				if c.newTerm && other.Outcome != command.Applied {
					t.Errorf("the other client's write has failed: %v", other.Err)
				}
			})
		})
	}
}
