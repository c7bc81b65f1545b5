package indexer

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// gateTest stands for the machine and the proposer. The body of a write begins with large, small or other.
type gateTest struct {
	*testing.T
	gate    *Gate
	room    atomic.Int64
	stalls  atomic.Uint64
	crowded atomic.Bool

	mu       sync.Mutex
	proposed []string
}

func (g *gateTest) IndexRoom() (int64, uint64) { return g.room.Load(), g.stalls.Load() }

func (g *gateTest) IndexLoad(body []byte) (bytes int64, crowded bool) {
	if strings.HasPrefix(string(body), "large") {
		bytes = 100
	}
	return bytes, g.crowded.Load() && !strings.HasPrefix(string(body), "other")
}

func (g *gateTest) propose(p *command.Proposal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.proposed = append(g.proposed, string(p.Body))
}

func (g *gateTest) write(bodies ...string) (all []*command.Proposal) {
	for _, body := range bodies {
		p := command.NewProposal(command.Discard)
		p.Body = []byte(body)
		all = append(all, p)
	}
	for _, p := range g.gate.Filter(all) {
		g.propose(p)
	}
	return all
}

// want checks what has been proposed since its last call, after a few polls.
func (g *gateTest) want(bodies ...string) {
	g.Helper()
	time.Sleep(3 * gatePoll)
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(g.proposed, bodies) {
		g.Fatalf("%q were proposed, want %q", g.proposed, bodies)
	}
	g.proposed = nil
}

func withGate(t *testing.T, f func(*gateTest)) {
	synctest.Test(t, func(t *testing.T) {
		g, group := &gateTest{T: t}, lifecycle.New()
		defer group.Wait()
		g.gate = NewGate(g, group, 20, g.propose)
		f(g)
	})
}

func TestLargeWritesWaitForRoomAndOthersPass(t *testing.T) {
	withGate(t, func(g *gateTest) {
		g.room.Store(50)
		ps := g.write("large1", "large2", "small", "large3", "other")
		g.want("large1", "small", "other")
		g.room.Store(-50)
		ps[0].Finish(command.Applied, 7, nil)
		<-ps[0].Done
		g.want()
		g.room.Store(50)
		g.want("large2")
		ps[1].Finish(command.Unknown, 0, command.ErrWriteTimeout)
		g.want("large3")
		if ps[0].Index != 7 || ps[1].Outcome != command.Unknown || len(ps[1].Done) != 1 {
			t.Errorf("the outcomes have changed: %+v, %+v", ps[0], ps[1])
		}
	})
}

func TestSmallWritesWaitForTheirOwnIndex(t *testing.T) {
	withGate(t, func(g *gateTest) {
		g.crowded.Store(true)
		g.write("large", "small", "other")
		g.want("other")
		g.crowded.Store(false)
		g.want("small")
	})
}

func TestLargeWritesPauseForAWaitingTransaction(t *testing.T) {
	withGate(t, func(g *gateTest) {
		g.room.Store(1000)
		g.stalls.Add(1)
		g.write("large")
		g.want()
		time.Sleep(drainPause)
		g.want("large")
	})
}

func TestHeldWritesAreRefusedAtTheLimits(t *testing.T) {
	withGate(t, func(g *gateTest) {
		ps := g.write("large, and above the limit", "large")
		<-ps[0].Done
		ps = append(ps, g.write("large")...)
		g.gate.group.Wait()
		for i, want := range []error{command.ErrNotStarted, command.ErrQueueFull, command.ErrClosed} {
			if ps[i].Outcome != command.Refused || !errors.Is(ps[i].Err, want) {
				t.Errorf("write %d: %v, want %v", i, ps[i].Err, want)
			}
		}
		g.want()
	})
}
