package command

import (
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/bufpool"
)

// Call is one command to execute. Args[0] is the name as the client wrote it. Args belong to the caller: an executor
// copies what it keeps.
type Call struct {
	Spec *Spec
	Args [][]byte
	DB   int
	// Routed, if set, is a state in which the shard owns the slot of this read. While that state is current, the
	// machine need not hash the keys again.
	Routed *slots.State
}

// Watch records the state of a watched key, which EXEC compares when it is applied. Versions come from one global
// modification counter, so no two states of a key share a version.
type Watch struct {
	DB  int
	Key []byte
	// Version is the key's version when it was watched, or 0 if it was absent.
	Version uint64
	// CreatedSeq is, for an absent key, the version at which a key was last created in its hash bucket. It detects a
	// key that was created and deleted between WATCH and EXEC, as Redis does. For a hash it counts the expired fields
	// that have not been removed yet.
	CreatedSeq uint64
}

// Outcome says how a proposal ended. No code path may blur the three outcomes: clients retry what was certainly not
// applied, and must not retry what may have been.
type Outcome uint8

const (
	// Pending means that the proposal has not ended yet.
	Pending Outcome = iota
	// Applied means that it was committed and applied, and that the replies are written.
	Applied
	// Refused means that it was not applied and never will be. No reply is written.
	Refused
	// Unknown means that leadership was lost or the write timed out in flight. It may be applied now, later or never.
	Unknown
)

// UnblockReason is the reason for which the log unblocks a blocked call.
type UnblockReason uint8

// These numbers are stored in logs and must never change.
const (
	// UnblockTimeout makes the command give its timeout reply.
	UnblockTimeout UnblockReason = 1
	// UnblockError makes it fail with the error of CLIENT UNBLOCK.
	UnblockError UnblockReason = 2
	// UnblockGone drops it without a reply, because the client has disconnected.
	UnblockGone UnblockReason = 3
)

// Proposal is a sequence of units (calls and transactions) from one connection that enter the log together. The
// connection fills and submits it, and must not touch it or its Reply until Done or Ended signals the outcome. It can
// be reused after Reset.
type Proposal struct {
	// Body holds Units encoded units.
	Body  []byte
	Units int
	// Reply receives the units' replies in order when the outcome is Applied, and nothing otherwise.
	Reply Reply
	// Reads are the reads that the connection pipelined between the writes. They run only on the node that replies.
	Reads PipelinedReads
	// MayWait is set if the only unit is a blocking command outside a transaction. If it blocks, Waiter is its id in
	// the replicated state and a later entry writes the reply. Unblock holds the reason if unblocking was requested,
	// and is otherwise 0. The node owns both until the proposal ends.
	MayWait bool
	Waiter  uint64
	Unblock atomic.Uint32
	// Served is set once an entry has unblocked the call. The reply is ready when that entry's batch is applied.
	Served atomic.Bool
	// Forward allows a follower to forward the proposal to the leader.
	Forward bool
	// ForwardAfterTransfer allows a node that has just transferred leadership to forward the proposal to the new
	// leader, provided that it has not entered the log.
	ForwardAfterTransfer bool
	// Since is when the proposal was submitted.
	Since time.Time
	// Forwarded is set if the proposal was forwarded, whatever the outcome.
	Forwarded bool
	// Sender identifies the follower that forwarded the proposal, if any. Such a proposal gets an entry of its own.
	Sender Sender
	// Outcome and Err are set before Done is signalled. Err says why for Refused and Unknown.
	Outcome Outcome
	Err     error
	// Index is the log index that holds the units, for WAIT and offsets; 0 unless Applied.
	Index uint64
	// Done is buffered and receives one value when the proposal ends, unless Ended is set.
	Done chan struct{}
	// Ended, if not nil, is called once instead of signalling Done. It runs on the goroutine that finishes the proposal
	// and must not block. Reset clears it.
	Ended func()
}

// PipelinedReads are reads that run immediately after the writes that precede them in a pipeline.
type PipelinedReads struct {
	Calls   []PipelinedRead
	Options ReadOptions
}

// PipelinedRead is a read that runs after the first Units units of its proposal.
type PipelinedRead struct {
	Units int
	Call  Call
}

// AddRead appends a read. Its arguments are not copied and must stay valid until the proposal ends.
func (p *Proposal) AddRead(c Call) { p.Reads.Calls = append(p.Reads.Calls, PipelinedRead{p.Units, c}) }

// Sender lets a follower recognize its forwarded batch in the log. Origin identifies the process, Serial (never 0) the
// batch, and Term the leader that it was sent to.
type Sender struct{ Origin, Serial, Term uint64 }

// NewProposal returns an empty proposal whose replies go to r.
func NewProposal(r Reply) *Proposal {
	return &Proposal{Reply: r, Done: make(chan struct{}, 1)}
}

// Reset empties the proposal for reuse.
func (p *Proposal) Reset() {
	p.Body, p.Units, p.Outcome, p.Err, p.Index, p.Ended = bufpool.Reset(p.Body), 0, Pending, nil, 0, nil
	clear(p.Reads.Calls)
	p.Reads.Calls = p.Reads.Calls[:0]
	p.MayWait, p.Waiter, p.Forward, p.ForwardAfterTransfer, p.Forwarded, p.Since = false, 0, false, false, false, time.Time{}
	p.Unblock.Store(0)
	p.Served.Store(false)
}

// Finish ends the proposal. Only its current owner, the proposer or the applier, may call it.
func (p *Proposal) Finish(o Outcome, index uint64, err error) {
	p.Outcome, p.Index, p.Err = o, index, err
	if p.Ended != nil {
		p.Ended()
		return
	}
	p.Done <- struct{}{}
}

// AddCall appends one call.
func (p *Proposal) AddCall(db int, args [][]byte) {
	p.Body = AppendCall(p.Body, db, args)
	p.Units++
}

// AddTxn appends one transaction.
func (p *Proposal) AddTxn(watches []Watch, calls []Call) {
	p.Body = AppendTxn(p.Body, watches, calls)
	p.Units++
}
