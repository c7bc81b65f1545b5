package poison

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Parked returns the entry that the node is parked at, or nil. It never blocks.
func (g *Guard) Parked() *Entry { return g.parked.Load() }

// Park takes committed entries that Admit has refused, and looks for verdicts in them. It reports whether the node has
// only now parked, at the first of them.
func (g *Guard) Park(logs []*raft.Log) (began bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if began = g.parked.Load() == nil; began {
		e := describe(logs[0])
		if e.Index == g.rec.DiedIn {
			e.Deaths = g.rec.Deaths
		}
		g.parked.Store(&e)
	}
	for _, l := range logs {
		g.observeLocked(l)
	}
	return began
}

func (g *Guard) observeLocked(l *raft.Log) {
	at := Ballot{Term: l.Term} // a verdict counts only in its own term, so this entry ends all earlier ballots
	if v, ok := verdictOf(l); ok {
		at = v.Ballot
		if v.Void && v.Index >= g.parked.Load().Index && !slices.Contains(g.rec.Void, v.Index) {
			g.updateLocked(func(r *record) {
				r.Void = append(slices.Clone(r.Void), v.Index)
				r.movePast(v.Index)
			})
		}
	}
	if g.decided.before(at) {
		g.decided = at
	}
	if g.rec.Promised != 0 && !g.decided.before(g.rec.Ballot) {
		g.updateLocked(func(r *record) { r.Promised, r.Ballot = 0, Ballot{} })
	}
}

// Resume ends parking if the entry has become void or may be tried again. The caller then applies the log from that
// entry on.
func (g *Guard) Resume() (from uint64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e := g.parked.Load()
	if e == nil || g.stopsAtLocked(e.Index) {
		return 0, false
	}
	g.parked.Store(nil)
	return e.Index, true
}

// ErrNotParked is the answer to Retry on a node that applies its log.
var ErrNotParked = errors.New("it is not parked")

var errDeciding = errors.New("the cluster is deciding whether to make the entry void")

// Retry allows this process to try the entry that it is parked at.
func (g *Guard) Retry() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	e := g.parked.Load()
	switch {
	case e == nil:
		return ErrNotParked
	case g.rec.Promised == e.Index:
		return errDeciding
	}
	g.mayRetry = e.Index
	return nil
}

// A parked node tries again by itself, because it may merely have been killed twice in an innocent entry.
const (
	// retryAlone is the first delay if no node has finished the entry. It leaves the operator time to decide.
	retryAlone = time.Minute
	// retryBehind is the first delay if another node has. The entry can then never become void.
	retryBehind = time.Second
	retryFactor = 4
	retryMax    = time.Hour
)

// RetryDelay returns how long a node stays parked before it tries again.
func RetryDelay(deaths int, finishedElsewhere bool) time.Duration {
	delay := retryAlone
	if finishedElsewhere {
		delay = retryBehind
	}
	for range deaths - deathsMax {
		delay = min(retryFactor*delay, retryMax)
	}
	return delay
}

// Answer is what a node can say about an entry.
type Answer string

// The answers.
const (
	Unseen   Answer = "unseen"   // it is parked at the entry and has proof that no client saw it
	Doubtful Answer = "doubtful" // it is parked at the entry without proof
	Finished Answer = "finished" // it has applied the entry
	Trying   Answer = "trying"   // it is on its way to the entry, or applying it
	Voided   Answer = "void"     // it has seen the verdict that makes the entry void
)

// Ask says what this node knows about an entry, given its applied index. If the ballot is not zero, the answer Unseen
// is also a durable promise not to try the entry before the log shows the result of that ballot.
func (g *Guard) Ask(index, applied uint64, b Ballot) (Answer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e, r := g.parked.Load(), &g.rec
	switch {
	case slices.Contains(r.Void, index):
		return Voided, nil
	case index <= max(r.Finished, applied):
		return Finished, nil
	case e == nil || e.Index != index || !g.stopsAtLocked(index):
		return Trying, nil
	case r.UnseenFrom != index:
		return Doubtful, nil
	case b == Ballot{}:
		return Unseen, nil
	case !g.decided.before(b) || b.before(r.Ballot):
		return "", errors.New("the request is out of date")
	}
	void := g.stillLogged(r.Void)
	if len(void) >= voidMax {
		return "", fmt.Errorf("its log has %d void entries already", len(void))
	}
	g.updateLocked(func(r *record) { r.Promised, r.Ballot, r.Void = index, b, void })
	return Unseen, nil
}

// withheld lists the entries that must not be sent to followers as they are. It is immutable.
type withheld struct {
	void     []uint64 // their stand-ins are sent
	promised uint64   // nothing is sent, because this node does not know yet whether it is void
}

// Rewrite replaces the void entries in an outgoing message, so that a node that joins later never sees the originals.
// It fails for an entry whose verdict this node has yet to see, which all who were members at the time have already.
// The Guard may be nil.
func (g *Guard) Rewrite(req *raft.AppendEntriesRequest) error {
	if g == nil {
		return nil
	}
	h := g.withheld.Load()
	if h == nil {
		return nil
	}
	for i, l := range req.Entries {
		if l.Index == h.promised {
			return errDeciding
		}
		if slices.Contains(h.void, l.Index) {
			req.Entries[i] = standIn(l)
		}
	}
	return nil
}
