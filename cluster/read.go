package cluster

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/transport"
)

// reader implements the read-index protocol (Raft thesis, section 6.4). A linearizable read needs proof that this
// leader had not been replaced when the read arrived, and the commit index of that moment must be applied. The leader's
// applied index is not enough, because a follower may have applied and acknowledged more (docs/adr/0004).
//
// Raft's VerifyLeader is no such proof, since it credits responses to old messages and counts non-voters. Instead, a
// round asks the voters for their current term. If a quorum, including this node, responds with this leader's term, no
// newer leader was elected before the round began, because one of its voters would have reported a newer term. Every
// write acknowledged by then was therefore committed either by this leader, whose commit index covers it, or before
// this term's first entry, which is applied before anything is served.
//
// One round serves all reads that were waiting when it began. Rounds overlap only on a slow network, and most contact
// no more voters than a quorum needs.
type reader struct {
	n *Node

	mu      sync.Mutex
	next    []readWaiter // the reads that arrived after the last round began
	running int          // rounds in flight
	closed  bool

	rounds  atomic.Uint64
	fastest atomic.Pointer[[]raft.ServerID] // the voters that formed the last round's quorum, if it needed any
	hedger  hedger

	leaseMu sync.Mutex
	lease   time.Duration // when the quorum's vote promises expire, by Clock.Elapsed
	blocked bool          // set during a leadership transfer, which overrides promises
	// leaseWanted is set by lease reads. Rounds only request promises then, because promises delay the next election.
	leaseWanted atomic.Bool
}

const (
	// roundsInflight is how many rounds may overlap on a slow network.
	roundsInflight = 8
	// askAllEvery is how often a round asks all voters, to find out which are the fastest now.
	askAllEvery = 64
)

// readWaiter is a read that waits for a round.
type readWaiter struct {
	l    *leaderTerm // the term in which it arrived
	done func(error)
}

// ConfirmRead waits until a read that begins now can be served linearizably from the applied state. After ErrNotLeader,
// ErrNotConfirmed, ErrFailed or ErrClosed, the read may be retried on another node.
func (n *Node) ConfirmRead() error {
	l := n.serving.Load()
	if l == nil {
		return ErrNotLeader
	}
	index := n.commitIndex()
	if err := n.confirmLeadership(l); err != nil {
		return err
	}
	return n.awaitApplied(l, index)
}

// ConfirmReadAsync is ConfirmRead with a callback, which saves two goroutine hand-offs. done is called exactly once,
// possibly before ConfirmReadAsync returns. It must be quick and must not wait for the state machine's lock, because it
// usually delays other responses from a follower.
func (n *Node) ConfirmReadAsync(done func(error)) {
	l := n.serving.Load()
	if l == nil {
		done(ErrNotLeader)
		return
	}
	index := n.commitIndex()
	n.reader.join(l, func(err error) {
		// Later entries matter too, because a read has to wait while they are applied.
		if err == nil && n.applier.index() < max(index, n.raft.LastIndex()) {
			n.spawn(func() { done(n.awaitApplied(l, index)) })
			return
		}
		done(err)
	})
}

// commitIndex returns the highest index that any node can know to be committed. That is Raft's commit index capped at
// what is durable here, since followers are never sent more (see limitAppend).
func (n *Node) commitIndex() uint64 { return n.logs.Durable(n.raft.CommitIndex()) }

// awaitApplied waits until the leader has applied a committed, durable index. That involves neither disk nor network.
func (n *Node) awaitApplied(l *leaderTerm, index uint64) error {
	if n.applier.index() >= index {
		return nil
	}
	applied, cancel := n.applier.waitFor(index)
	defer cancel()
	select {
	case <-applied:
		return nil
	case <-l.done:
		return ErrNotLeader
	case <-n.failing:
		return ErrFailed
	case <-n.closing:
		return ErrClosed
	}
}

// confirmLeadership waits for a round that begins after the call.
func (n *Node) confirmLeadership(l *leaderTerm) error {
	result := make(chan error, 1)
	n.reader.join(l, func(err error) { result <- err })
	return <-result // A round always ends, at the latest by its deadline or Close.
}

// join calls done with the result of a round that begins after the call.
func (rd *reader) join(l *leaderTerm, done func(error)) {
	if rd.fastest.Load() == nil && rd.n.onlyVoter() {
		done(rd.n.checkTerm(l))
		return
	}
	rd.mu.Lock()
	if rd.closed {
		rd.mu.Unlock()
		done(ErrClosed)
		return
	}
	rd.next = append(rd.next, readWaiter{l, done})
	reads := rd.nextRoundLocked()
	rd.mu.Unlock()
	rd.begin(reads)
}

// onlyVoter reports whether this node is a majority by itself.
func (n *Node) onlyVoter() bool {
	return !slices.ContainsFunc(n.configuration().Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != n.cfg.NodeID
	})
}

// nextRoundLocked returns the reads of the round to begin, or nil if none is waiting or too many rounds are in flight.
func (rd *reader) nextRoundLocked() (reads []readWaiter) {
	if len(rd.next) == 0 || rd.running >= roundsInflight || rd.running > 0 && rd.n.networkDelay() == 0 {
		return nil
	}
	reads, rd.next = rd.next, nil
	rd.running++
	return reads
}

// begin starts a round for the result of nextRoundLocked.
func (rd *reader) begin(reads []readWaiter) {
	switch l := rd.n.serving.Load(); {
	case reads == nil:
	case l == nil:
		rd.finish(reads, ErrNotLeader)
	default:
		rd.n.newReadRound(l, func(err error) { rd.finish(reads, err) }).start()
	}
}

// finish begins the next round and completes the reads of this one.
func (rd *reader) finish(reads []readWaiter, err error) {
	rd.mu.Lock()
	rd.running--
	next := rd.nextRoundLocked()
	rd.mu.Unlock()
	rd.begin(next)
	for _, r := range reads {
		r.done(cmp.Or(err, rd.n.checkTerm(r.l)))
	}
}

// close fails queued and future reads. Rounds in flight end by their deadlines.
func (rd *reader) close() {
	rd.mu.Lock()
	reads := rd.next
	rd.next, rd.closed = nil, true
	rd.mu.Unlock()
	for _, r := range reads {
		r.done(ErrClosed)
	}
}

// readRound counts the answers of one round. done is called exactly once.
type readRound struct {
	n       *Node
	l       *leaderTerm
	began   time.Duration // by Clock.Elapsed
	peers   []raft.Server // voters other than this node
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

func (n *Node) newReadRound(l *leaderTerm, done func(error)) *readRound {
	t := &readRound{n: n, l: l, began: n.cfg.Clock.Elapsed(), done: done}
	servers := n.configuration().Servers
	t.peers = make([]raft.Server, 0, len(servers))
	voters, self := 0, false
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == n.cfg.NodeID {
			self = true
			continue
		}
		t.peers = append(t.peers, s)
	}
	t.need = voters/2 + 1
	if self {
		t.need--
	}
	return t
}

func (t *readRound) start() {
	switch {
	case t.need <= 0: // this node has become the only voter
		t.n.reader.fastest.Store(nil)
		t.done(t.n.checkTerm(t.l))
		return
	case len(t.peers) < t.need:
		t.done(ErrNotConfirmed)
		return
	}
	if t.n.reader.leaseWanted.Swap(false) {
		t.promise = t.n.cfg.Profile.VotePromise
	}
	first, rest := t.split()
	if len(rest) > 0 {
		t.unasked = rest
		t.n.reader.hedger.add(t, t.n.networkDelay()+hedgeDelay)
	}
	t.send(first)
}

// split returns the voters to ask at once, and those to ask if one of these fails or is late.
func (t *readRound) split() (first, rest []raft.Server) {
	fastest := t.n.reader.fastest.Load()
	if fastest == nil || t.promise > 0 || t.n.reader.rounds.Add(1)%askAllEvery == 0 {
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

func (t *readRound) askRest() {
	t.mu.Lock()
	rest := t.unasked
	t.unasked = nil
	t.mu.Unlock()
	t.send(rest)
}

func (t *readRound) send(to []raft.Server) {
	sent, commit := t.n.cfg.Clock.Elapsed(), t.n.raft.CommitIndex()
	deadline := t.n.cfg.Clock.Now().Add(t.n.cfg.Profile.Election)
	for _, s := range to {
		t.n.cfg.Peers.Go(t.n.target(s), methodProbe, probeRequest(t.promise), deadline, func(resp []byte, peer transport.Identity, err error) {
			t.record(sent, commit, resp, peer, err)
		})
	}
}

// record counts one voter's response, on the transport's goroutine. sent and commit are the elapsed time and the commit
// index when the probe was sent.
func (t *readRound) record(sent time.Duration, commit uint64, resp []byte, peer transport.Identity, err error) {
	ok, newer := false, false
	var promise time.Duration
	if err == nil {
		if p, perr := decodeProbe(resp); perr == nil {
			ok = p.term == t.l.term
			newer = p.term > t.l.term
			promise = t.began + t.promise - p.contactAge
			t.n.recordProbe(peer, p, sent, commit)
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
		t.n.reader.hedger.remove(t)
	}
	t.mu.Unlock()
	switch {
	case won:
		t.n.reader.fastest.Store(&t.acks)
		t.n.reader.extendLease(t)
		t.done(t.n.checkTerm(t.l))
	case lost:
		t.done(ErrNotConfirmed)
	case !ok:
		t.askRest()
	}
}

// checkTerm verifies that this node still serves the term l.
func (n *Node) checkTerm(l *leaderTerm) error {
	if n.serving.Load() != l || n.raft.CurrentTerm() != l.term {
		return ErrNotLeader
	}
	return nil
}
