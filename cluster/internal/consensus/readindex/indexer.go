// Package readindex implements the read-index protocol (Raft thesis, section 6.4). A linearizable read needs proof that
// this leader had not been replaced when the read arrived, and the commit index of that moment must be applied. The
// leader's applied index is not enough, because a follower may have applied and acknowledged more (docs/adr/0004).
//
// Raft's VerifyLeader is no such proof, since it credits responses to old messages and counts non-voters. Instead, a
// round asks the voters for their current term. If a quorum, including this node, responds with this leader's term, no
// newer leader was elected before the round began, because one of its voters would have reported a newer term. Every
// write acknowledged by then was therefore committed either by this leader, whose commit index covers it, or before
// this term's first entry, which is applied before anything is served.
//
// One round serves all reads that were waiting when it began. Rounds overlap only on a slow network, and most contact
// no more voters than a quorum needs.
//
// The package only proves leadership. Its caller reads the commit index before, and waits for it afterwards. An Indexer
// is safe for concurrent use, and starts no goroutine: callbacks run on the caller's or the transport's.
package readindex

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Host is the node that leads. No method blocks.
type Host interface {
	// Term returns the period in which the node serves as the leader.
	Term() api.Term
	// CurrentTerm and CommitIndex are Raft's, and Servers returns its latest configuration.
	CurrentTerm() uint64
	CommitIndex() uint64
	Servers() []raft.Server
	// ConfigurationChanges counts the changes of the log's newest configuration.
	ConfigurationChanges() uint64
}

// Config configures an Indexer. All fields are required.
type Config struct {
	Host    Host
	Probes  *probe.Table
	RPC     *peerrpc.Client
	Clock   api.Clock
	Profile api.Profile
}

// Indexer confirms a node's leadership, by rounds or by a lease.
type Indexer struct {
	cfg Config

	mu      sync.Mutex
	next    []waiter // the reads that arrived after the last round began
	running int      // rounds in flight
	closed  bool

	begun   atomic.Uint64 // the rounds that reads have waited for
	rounds  atomic.Uint64
	fastest atomic.Pointer[[]raft.ServerID] // the voters that formed the last round's quorum, if it needed any
	hedger  hedger

	leaseMu        sync.Mutex
	lease          time.Duration // when the quorum's vote promises expire, by Clock.Elapsed
	leaseConfig    uint64        // round.config of the round that got them
	leaseSuspended bool          // set during a leadership transfer, which overrides promises
	// leaseWanted is set by lease reads. Rounds only request promises then, because promises delay the next election.
	leaseWanted atomic.Bool
}

// New returns an Indexer without a lease.
func New(cfg Config) *Indexer { return &Indexer{cfg: cfg} }

const (
	// roundsInflight is how many rounds may overlap on a slow network.
	roundsInflight = 8
	// askAllEvery is how often a round asks all voters, to find out which are the fastest now.
	askAllEvery = 64
)

// waiter is a read that waits for a round.
type waiter struct {
	term api.Term // the term in which it arrived
	done func(error)
}

// Confirm waits for a round that begins after the call.
func (rd *Indexer) Confirm(term api.Term) error {
	result := make(chan error, 1)
	rd.Join(term, func(err error) { result <- err })
	return <-result // A round always ends, at the latest by its deadline or Close.
}

// Join calls done with the result of a round that begins after the call.
func (rd *Indexer) Join(term api.Term, done func(error)) {
	if rd.fastest.Load() == nil && rd.onlyVoter() {
		done(rd.checkTerm(term))
		return
	}
	rd.mu.Lock()
	if rd.closed {
		rd.mu.Unlock()
		done(command.ErrClosed)
		return
	}
	rd.next = append(rd.next, waiter{term, done})
	reads := rd.nextRoundLocked()
	rd.mu.Unlock()
	rd.begin(reads)
}

// Rounds returns how many rounds this process has begun for reads.
func (rd *Indexer) Rounds() uint64 { return rd.begun.Load() }

// onlyVoter reports whether this node is a majority by itself.
func (rd *Indexer) onlyVoter() bool {
	return !slices.ContainsFunc(rd.cfg.Host.Servers(), func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != rd.cfg.RPC.Self
	})
}

// nextRoundLocked returns the reads of the round to begin, or nil if none is waiting or too many rounds are in flight.
func (rd *Indexer) nextRoundLocked() (reads []waiter) {
	limit := roundsInflight
	if rd.cfg.Probes.NetworkDelay() == 0 { // On a fast network, larger batches save more than overlapping rounds do.
		limit = 1
	}
	if len(rd.next) == 0 || rd.running >= limit {
		return nil
	}
	reads = rd.next
	rd.next = nil
	rd.running++
	return reads
}

// begin starts a round for the result of nextRoundLocked.
func (rd *Indexer) begin(reads []waiter) {
	switch term := rd.cfg.Host.Term(); {
	case reads == nil:
	case !term.Serving():
		rd.finish(reads, command.ErrNotLeader)
	default:
		rd.begun.Add(1)
		rd.newRound(term, func(err error) { rd.finish(reads, err) }).start()
	}
}

// finish begins the next round and completes the reads of this one.
func (rd *Indexer) finish(reads []waiter, err error) {
	rd.mu.Lock()
	rd.running--
	next := rd.nextRoundLocked()
	rd.mu.Unlock()
	rd.begin(next)
	for _, r := range reads {
		r.done(cmp.Or(err, rd.checkTerm(r.term)))
	}
}

// Close fails queued and future reads. Rounds in flight end by their deadlines.
func (rd *Indexer) Close() {
	rd.mu.Lock()
	reads := rd.next
	rd.next, rd.closed = nil, true
	rd.mu.Unlock()
	for _, r := range reads {
		r.done(command.ErrClosed)
	}
}

// LeaseHolds reports whether the lease of a term is valid. It makes the next round renew the lease.
func (rd *Indexer) LeaseHolds(term api.Term) bool {
	rd.leaseWanted.Store(true)
	rd.leaseMu.Lock()
	// A quorum blocks elections in its own configuration and in the next one, which differs by one voter, but not in
	// later ones. Raft adopts a configuration a moment after it is counted, so the round may have used the one before.
	valid := rd.cfg.Clock.Elapsed() < rd.lease && rd.leaseConfig == rd.cfg.Host.ConfigurationChanges()
	rd.leaseMu.Unlock()
	// The quorum includes this node, which may vote for another before stepDown runs. Voting raises the term first, so
	// checking the term closes that gap.
	return valid && rd.cfg.Host.CurrentTerm() == term.Number
}

// ExtendLease records that a quorum has promised not to vote until an elapsed time. Only a leadership transfer
// overrides that, and it ends the lease first. config is Host.ConfigurationChanges when the round began.
func (rd *Indexer) ExtendLease(term api.Term, config uint64, until time.Duration) {
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	// Promises made in an earlier term no longer hold, and nor do those that a transfer is about to override.
	if rd.leaseSuspended || rd.cfg.Host.Term() != term {
		return
	}
	// The voters of a later configuration replace the lease, even by a shorter one. Those of the same one only extend it.
	replaces := config > rd.leaseConfig
	extends := config == rd.leaseConfig && until > rd.lease
	if replaces || extends {
		rd.lease = until
		rd.leaseConfig = config
	}
}

// SuspendLease ends the lease. While on is set, rounds cannot renew it.
func (rd *Indexer) SuspendLease(on bool) {
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	rd.lease, rd.leaseSuspended = 0, on
}
