package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// answerLoser delivers the first forwarded request, and reports that its connection has broken.
type answerLoser struct {
	cluster.Peers
	lost *atomic.Bool
}

func (p answerLoser) Go(
	to transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error),
) {
	if method == peerrpc.MethodForward && !p.lost.Swap(true) {
		done(nil, transport.Identity{}, transport.ErrLost)
		done = func([]byte, transport.Identity, error) {}
	}
	p.Peers.Go(to, method, req, deadline, done)
}

func TestForwardedWriteWithoutAnAnswerIsNotRepeated(t *testing.T) {
	var lost atomic.Bool
	tune := func(_ string, c *cluster.Config) { c.Peers = answerLoser{c.Peers, &lost} }
	runCluster(t, 3, simtest.Options{Tune: tune, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		s.Net.SetDelay(10*time.Millisecond, 10*time.Millisecond)
		got := follower(s).Write("INCR", "k")
		time.Sleep(settleTime)
		if v := value(s, s.WaitLeader(), simtest.Strong); !lost.Load() || got.Outcome != command.Applied || v != "$1" {
			t.Errorf("a forwarded write that has lost its answer ends as %+v, and has counted to %s", got, v)
		}
	})
}
