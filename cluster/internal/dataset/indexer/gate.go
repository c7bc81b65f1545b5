package indexer

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Queues is the state machine. fsm.Machine describes the methods.
type Queues interface {
	IndexRoom() (bytes int64, stalls uint64)
	IndexLoad(body []byte) (bytes int64, crowded bool)
}

// Gate bounds the queues of the search indexes, by holding writes back before the log. A large write to indexed keys
// waits while the queues are full, and a small one only while the queue of its own index is. Other writes pass those
// that wait. That reorders nothing, because a connection has one proposal at a time.
//
// A follower holds back what it forwards by its own queues, and the leader does not hold that back again: it is a batch
// with the writes of many clients, whose time-out is running.
//
// Any goroutine may use a Gate.
type Gate struct {
	queues       Queues
	group        *lifecycle.Group
	heldBytesMax int
	propose      func(*command.Proposal)

	mu sync.Mutex
	// held are the writes that wait, oldest first. A goroutine polls for them while polling is set.
	held      []heldWrite
	heldBytes int
	polling   bool
	// passed is the load of the large writes that have passed and not ended, which the queues do not show yet.
	passed int64
	// No large write passes before drainUntil, which is moved whenever stalls is seen to have grown.
	stalls     uint64
	drainUntil time.Time
}

type heldWrite struct {
	*command.Proposal
	large bool
	since time.Time
}

const (
	gatePoll = 5 * time.Millisecond
	// HoldMax is how long a write waits before it is refused.
	HoldMax = time.Minute
	// drainPause is well above the time between two attempts of a search that waits.
	drainPause = 200 * time.Millisecond
	// bulkWaitMax bounds AwaitRoom, because clients may be waiting for the end of a move or an import.
	bulkWaitMax = 2 * time.Second
)

var errHeldTooLong = fmt.Errorf("%w: the search indexes have not caught up with earlier writes", command.ErrNotStarted)

// NewGate returns a gate that holds proposals of at most heldBytesMax, or one of any size. It gives them to propose
// when their wait is over.
func NewGate(q Queues, g *lifecycle.Group, heldBytesMax int, propose func(*command.Proposal)) *Gate {
	return &Gate{queues: q, group: g, heldBytesMax: heldBytesMax, propose: propose}
}

// Filter returns the proposals that may enter the log now, and takes over the others. It does not block or change ps.
func (g *Gate) Filter(ps []*command.Proposal) []*command.Proposal {
	for i, p := range ps {
		if g.takes(p) {
			return append(slices.Clone(ps[:i]), slices.DeleteFunc(slices.Clone(ps[i+1:]), g.takes)...)
		}
	}
	return ps
}

// takes holds or refuses a proposal, unless it may pass.
func (g *Gate) takes(p *command.Proposal) bool {
	if p.Sender.Serial != 0 || !p.Since.IsZero() { // It has passed a gate.
		return false
	}
	load, crowded := g.queues.IndexLoad(p.Body)
	if load == 0 && !crowded {
		return false
	}
	g.mu.Lock()
	overtakes := slices.ContainsFunc(g.held, func(w heldWrite) bool { return w.large })
	if !crowded && !overtakes && g.passLocked(p, load) {
		g.mu.Unlock()
		return false
	}
	if len(g.held) > 0 && g.heldBytes+len(p.Body) > g.heldBytesMax {
		g.mu.Unlock()
		p.Finish(command.Refused, 0, command.ErrQueueFull)
		return true
	}
	defer g.mu.Unlock()
	g.held, g.heldBytes = append(g.held, heldWrite{p, load > 0, time.Now()}), g.heldBytes+len(p.Body)
	if !g.polling {
		g.polling = true
		g.group.Go(g.poll)
	}
	return true
}

// passLocked reports whether the queues have room for a large write. If so, its load counts until it ends.
func (g *Gate) passLocked(p *command.Proposal, load int64) bool {
	room, stalls := g.queues.IndexRoom()
	if stalls != g.stalls {
		g.stalls, g.drainUntil = stalls, time.Now().Add(drainPause)
	}
	if g.passed >= room || time.Now().Before(g.drainUntil) {
		return false
	}
	g.passed += load
	ended := p.Ended
	p.Ended = func() {
		g.mu.Lock()
		g.passed -= load
		g.mu.Unlock()
		p.Ended = ended
		p.Finish(p.Outcome, p.Index, p.Err)
	}
	return true
}

// poll lets the held writes go, and ends when none is left.
func (g *Gate) poll() {
	for more := true; more; {
		open := g.group.Sleep(context.Background(), gatePoll)
		var passing, late []*command.Proposal
		passing, late, more = g.release(open)
		for _, p := range passing {
			g.propose(p)
		}
		for _, p := range late {
			if open {
				p.Finish(command.Refused, 0, errHeldTooLong)
			} else {
				p.Finish(command.Refused, 0, command.ErrClosed)
			}
		}
	}
}

// release removes the held writes that may pass and those that must be refused, which are all unless open is set.
func (g *Gate) release(open bool) (passing, late []*command.Proposal, more bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	// Once a write has to stay, later ones of its size stay too, and need not be decoded.
	stays := map[bool]bool{}
	g.held = slices.DeleteFunc(g.held, func(w heldWrite) bool {
		switch {
		case !open || time.Since(w.since) > HoldMax:
			late = append(late, w.Proposal)
		case !stays[w.large] && g.mayGoLocked(w.Proposal):
			passing = append(passing, w.Proposal)
		default:
			stays[w.large] = true
			return false
		}
		g.heldBytes -= len(w.Body)
		return true
	})
	g.polling = len(g.held) > 0
	return passing, late, g.polling
}

func (g *Gate) mayGoLocked(p *command.Proposal) bool {
	load, crowded := g.queues.IndexLoad(p.Body)
	return !crowded && (load == 0 || g.passLocked(p, load))
}

// AwaitRoom slows down those that log keys in bulk without a proposal, while the queues are full.
func (g *Gate) AwaitRoom() {
	for waited := time.Duration(0); waited < bulkWaitMax; waited += gatePoll {
		if room, _ := g.queues.IndexRoom(); room > 0 || !g.group.Sleep(context.Background(), gatePoll) {
			return
		}
	}
}
