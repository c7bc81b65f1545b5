package readindex

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// round counts the answers of one round. done is called exactly once.
type round struct {
	rd      *Indexer
	term    api.Term
	began   time.Duration // by Clock.Elapsed
	peers   []raft.Server // voters other than this node
	config  uint64        // Host.ConfigurationChanges, read before the voters
	need    int           // peer responses needed for a quorum
	promise time.Duration // the requested length of the vote promise

	mu       sync.Mutex
	acks     []raft.ServerID
	unasked  []raft.Server
	answered int
	ended    bool
	promises []time.Duration // when each responder's promise expires
	done     func(error)
}

func (rd *Indexer) newRound(term api.Term, done func(error)) *round {
	t := &round{
		rd: rd, term: term, began: rd.cfg.Clock.Elapsed(), config: rd.cfg.Host.ConfigurationChanges(), done: done,
	}
	t.peers, t.need = rd.voters()
	return t
}

// voters returns the other voters of the latest configuration, and how many of them complete a majority.
func (rd *Indexer) voters() (peers []raft.Server, need int) {
	servers := rd.cfg.Host.Servers()
	peers = make([]raft.Server, 0, len(servers))
	voters, self := 0, false
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == rd.cfg.RPC.Self {
			self = true
			continue
		}
		peers = append(peers, s)
	}
	need = voters/2 + 1
	if self {
		need--
	}
	return peers, need
}

// Quorum is this node's part of a round that another process makes. It returns whom that must ask, and how many of them
// must name the term.
func (rd *Indexer) Quorum(term api.Term) (peers []raft.Server, need int, err error) {
	peers, need = rd.voters()
	return peers, need, rd.checkTerm(term) // The check comes last, so that the voters are those of this term.
}

func (t *round) start() {
	switch {
	case t.need <= 0: // this node has become the only voter
		t.rd.fastest.Store(nil)
		t.done(t.rd.checkTerm(t.term))
		return
	case len(t.peers) < t.need:
		t.done(command.ErrNotConfirmed)
		return
	}
	if t.rd.leaseWanted.Swap(false) {
		t.promise = t.rd.cfg.Profile.VotePromise
	}
	first, rest := t.split()
	if len(rest) > 0 {
		t.unasked = rest
		t.rd.hedger.add(t, t.rd.cfg.Probes.NetworkDelay()+hedgeDelay)
	}
	t.send(first)
}

// split returns the voters to ask at once, and those to ask if one of these fails or is late.
func (t *round) split() (first, rest []raft.Server) {
	fastest := t.rd.fastest.Load()
	if fastest == nil || t.promise > 0 || t.rd.rounds.Add(1)%askAllEvery == 0 {
		return t.peers, nil
	}
	count := 0
	for i, s := range t.peers {
		if slices.Contains(*fastest, s.ID) {
			t.peers[count], t.peers[i] = s, t.peers[count]
			count++
		}
	}
	return t.peers[:t.need], t.peers[t.need:]
}

func (t *round) askRest() {
	t.mu.Lock()
	rest := t.unasked
	t.unasked = nil
	t.mu.Unlock()
	t.send(rest)
}

func (t *round) send(to []raft.Server) {
	sent, commit := t.rd.cfg.Clock.Elapsed(), t.rd.cfg.Host.CommitIndex()
	deadline := t.rd.cfg.Clock.Now().Add(t.rd.cfg.Profile.Election)
	for _, s := range to {
		t.rd.cfg.RPC.Go(t.rd.cfg.RPC.Target(s), peerrpc.MethodProbe, probe.Request(t.promise), deadline,
			func(resp []byte, peer transport.Identity, err error) { t.record(sent, commit, resp, peer, err) })
	}
}

// record counts one voter's response, on the transport's goroutine. sent and commit are the elapsed time and the commit
// index when the probe was sent.
func (t *round) record(sent time.Duration, commit uint64, resp []byte, peer transport.Identity, err error) {
	ok, newer := false, false
	var promise time.Duration
	if err == nil {
		if p, perr := probe.Decode(resp); perr == nil {
			ok = p.Term == t.term.Number
			newer = p.Term > t.term.Number
			promise = t.began + t.promise - p.ContactAge
			t.rd.cfg.Probes.Record(peer, p, sent, commit)
		}
	}
	t.mu.Lock()
	if t.ended {
		t.mu.Unlock()
		return
	}
	t.answered++
	if ok {
		t.acks = append(t.acks, raft.ServerID(peer.NodeID))
		t.promises = append(t.promises, promise)
	}
	won := len(t.acks) >= t.need
	lost := newer || len(t.acks)+len(t.peers)-t.answered < t.need
	if t.ended = won || lost; t.ended {
		t.rd.hedger.remove(t)
	}
	t.mu.Unlock()
	switch {
	case won:
		t.rd.fastest.Store(&t.acks)
		slices.Sort(t.promises)
		margin := t.rd.cfg.Profile.VotePromise / 10 // allows for clock rates that differ by 10%
		t.rd.ExtendLease(t.term, t.config, t.promises[len(t.promises)-t.need]-margin)
		t.done(t.rd.checkTerm(t.term))
	case lost:
		t.done(command.ErrNotConfirmed)
	case !ok:
		t.askRest()
	}
}

// checkTerm verifies that this node still serves a term.
func (rd *Indexer) checkTerm(term api.Term) error {
	if rd.cfg.Host.Term() != term || rd.cfg.Host.CurrentTerm() != term.Number {
		return command.ErrNotLeader
	}
	return nil
}

// hedgeDelay is how long past the usual round trip a round waits for the fastest voters until it asks the rest.
const hedgeDelay = 5 * time.Millisecond

// hedger makes late read-index rounds ask the remaining voters. All rounds share one timer, which keeps running when
// they end, because starting a timer wakes another thread. The zero value is ready.
type hedger struct {
	mu      sync.Mutex
	pending []hedge // oldest first; at most roundsInflight
	armed   bool
}

type hedge struct {
	round *round
	due   time.Time
}

// add calls t.askRest after delay, unless t is removed first.
func (h *hedger) add(t *round, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending = append(h.pending, hedge{t, time.Now().Add(delay)})
	h.armLocked()
}

func (h *hedger) remove(t *round) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending = slices.DeleteFunc(h.pending, func(e hedge) bool { return e.round == t })
}

func (h *hedger) armLocked() {
	if !h.armed && len(h.pending) > 0 {
		h.armed = true
		time.AfterFunc(time.Until(h.pending[0].due), h.fire) // It only starts calls, so it may fire after Close.
	}
}

func (h *hedger) fire() {
	var late *round
	h.mu.Lock()
	if len(h.pending) > 0 && time.Until(h.pending[0].due) <= 0 {
		late = h.pending[0].round
		h.pending = slices.Delete(h.pending, 0, 1)
	}
	h.armed = false
	h.armLocked()
	h.mu.Unlock()
	if late != nil {
		late.askRest()
	}
}
