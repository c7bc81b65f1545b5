package cluster

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// readIndexer implements the read-index protocol (Raft thesis, section 6.4). A linearizable read needs proof that this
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
type readIndexer struct {
	n *Node

	mu      sync.Mutex
	next    []readWaiter // the reads that arrived after the last round began
	running int          // rounds in flight
	closed  bool

	rounds  atomic.Uint64
	fastest atomic.Pointer[[]raft.ServerID] // the voters that formed the last round's quorum, if it needed any
	hedger  hedger

	leaseMu        sync.Mutex
	lease          time.Duration // when the quorum's vote promises expire, by Clock.Elapsed
	leaseConfig    uint64        // readRound.config of the round that got them
	leaseSuspended bool          // set during a leadership transfer, which overrides promises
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
		return command.ErrNotLeader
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
		done(command.ErrNotLeader)
		return
	}
	index := n.commitIndex()
	n.readIndex.join(l, func(err error) {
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
		return command.ErrNotLeader
	case <-n.failing:
		return command.ErrFailed
	case <-n.closing:
		return command.ErrClosed
	}
}

// confirmLeadership waits for a round that begins after the call.
func (n *Node) confirmLeadership(l *leaderTerm) error {
	result := make(chan error, 1)
	n.readIndex.join(l, func(err error) { result <- err })
	return <-result // A round always ends, at the latest by its deadline or Close.
}

// join calls done with the result of a round that begins after the call.
func (rd *readIndexer) join(l *leaderTerm, done func(error)) {
	if rd.fastest.Load() == nil && rd.n.onlyVoter() {
		done(rd.n.checkTerm(l))
		return
	}
	rd.mu.Lock()
	if rd.closed {
		rd.mu.Unlock()
		done(command.ErrClosed)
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
func (rd *readIndexer) nextRoundLocked() (reads []readWaiter) {
	if len(rd.next) == 0 || rd.running >= roundsInflight || rd.running > 0 && rd.n.networkDelay() == 0 {
		return nil
	}
	reads, rd.next = rd.next, nil
	rd.running++
	return reads
}

// begin starts a round for the result of nextRoundLocked.
func (rd *readIndexer) begin(reads []readWaiter) {
	switch l := rd.n.serving.Load(); {
	case reads == nil:
	case l == nil:
		rd.finish(reads, command.ErrNotLeader)
	default:
		rd.n.newReadRound(l, func(err error) { rd.finish(reads, err) }).start()
	}
}

// finish begins the next round and completes the reads of this one.
func (rd *readIndexer) finish(reads []readWaiter, err error) {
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
func (rd *readIndexer) close() {
	rd.mu.Lock()
	reads := rd.next
	rd.next, rd.closed = nil, true
	rd.mu.Unlock()
	for _, r := range reads {
		r.done(command.ErrClosed)
	}
}

// ConfirmLease confirms a read without a round while the lease is valid, and falls back to ConfirmRead. It is
// linearizable as long as the nodes' clock rates differ by less than 10%.
func (n *Node) ConfirmLease() error {
	l := n.serving.Load()
	if l == nil {
		return command.ErrNotLeader
	}
	index := n.commitIndex()
	if !n.leaseHolds(l) {
		return n.ConfirmRead()
	}
	return n.awaitApplied(l, index)
}

// LeaseHolds reports whether a lease read can be served without waiting. If not, ConfirmLease may still succeed.
func (n *Node) LeaseHolds() bool {
	l := n.serving.Load()
	if l == nil {
		return false
	}
	index := n.commitIndex()
	return n.leaseHolds(l) && n.applier.index() >= index
}

func (n *Node) leaseHolds(l *leaderTerm) bool {
	rd := n.readIndex
	rd.leaseWanted.Store(true)
	rd.leaseMu.Lock()
	// A quorum blocks elections in its own configuration and in the next one, which differs by one voter, but not in
	// later ones. Raft adopts a configuration a moment after it is counted, so the round may have used the one before.
	valid := n.cfg.Clock.Elapsed() < rd.lease && rd.leaseConfig == n.logs.ConfigurationChanges()
	rd.leaseMu.Unlock()
	// The quorum includes this node, which may vote for another before stepDown runs. Voting raises the term first, so
	// checking the term closes that gap.
	return valid && n.raft.CurrentTerm() == l.term
}

// extendLease records a quorum's vote promises. Only a leadership transfer overrides them, and it ends the lease first.
// The margin allows for clock rates that differ by 10%.
func (rd *readIndexer) extendLease(t *readRound) {
	slices.Sort(t.promises)
	until := t.promises[len(t.promises)-t.need] - t.n.cfg.Profile.VotePromise/10
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	// Promises made in an earlier term, or by the voters of an earlier configuration, are void.
	newer := t.config > rd.leaseConfig || t.config == rd.leaseConfig && until > rd.lease
	if newer && !rd.leaseSuspended && rd.n.serving.Load() == t.l {
		rd.lease, rd.leaseConfig = until, t.config
	}
}

// suspendLease ends the lease. While on is set, rounds cannot renew it.
func (rd *readIndexer) suspendLease(on bool) {
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	rd.lease, rd.leaseSuspended = 0, on
}
