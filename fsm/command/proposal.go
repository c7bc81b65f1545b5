package command

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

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
	// MayBlock is set if the only unit is a blocking command outside a transaction. If it blocks, Waiter is its id in
	// the replicated state and a later entry writes the reply. Unblock holds the reason if unblocking was requested,
	// and is otherwise 0. The node owns both until the proposal ends.
	MayBlock bool
	Waiter   uint64
	Unblock  atomic.Uint32
	// Served is set once an entry has unblocked the call. The reply is ready when that entry's batch is applied.
	Served atomic.Bool
	// Asks is for a submitter to note that the units include a script that needs Answers. The node ignores it.
	Asks bool
	// Forward allows a follower to forward the proposal to the leader.
	Forward bool
	// ForwardAfterTransfer allows a node that has just transferred leadership to forward the proposal to the new
	// leader, provided that it has not entered the log.
	ForwardAfterTransfer bool
	// Author is nil unless the units come from a client. Reset clears it.
	Author Author
	// Since is when the proposal was submitted.
	Since time.Time
	// Timeout, if not 0, replaces the node's write timeout. The submitter then also decides about further attempts: the
	// node refuses the proposal where it would otherwise send it to the next leader.
	Timeout time.Duration
	// Forwarded is set if the proposal was forwarded, whatever the outcome.
	Forwarded bool
	// Sender identifies the follower that forwarded the proposal, if any. Such a proposal gets an entry of its own.
	Sender Sender
	// Outcome and Err are set before Done is signalled. Err says why for Refused and Unknown.
	Outcome Outcome
	Err     error
	// Index is the log index that holds the units, for WAIT and offsets; 0 unless Applied.
	Index uint64
	// UnitsBefore is how many units of other proposals precede them in that entry. It is valid if Index is.
	UnitsBefore int
	// Done is buffered and receives one value when the proposal ends, unless Ended is set.
	Done chan struct{}
	// Ended, if not nil, is called once instead of signalling Done. It runs on the goroutine that finishes the proposal
	// and must not block. Reset clears it.
	Ended func()
}

// Author is the client of a proposal.
type Author interface {
	// Revoked reports whether the users that the node has now forbid the proposal. A follower calls it before it forwards
	// the proposal, on any goroutine, and never after the proposal has ended.
	Revoked() bool
}

// PipelinedReads are reads that run immediately after the writes that precede them in a pipeline.
type PipelinedReads struct {
	Calls   []PipelinedRead
	Options ReadOptions
	// Steps is the work that was foreseen for those that have not run yet. One that takes much more is postponed.
	Steps int
	// Postponed is filled while the entry is applied, and only if Options.Copies is set.
	Postponed []PostponedRead
}

// PipelinedRead is a read that runs after the first Units units of its proposal.
type PipelinedRead struct {
	Units int
	Call  Call
	// Txn, if not nil, replaces Call. It has the calls of a transaction without watches.
	Txn []Call
}

// AddRead appends a read. Its arguments are not copied and must stay valid until the proposal ends.
func (p *Proposal) AddRead(c Call) {
	p.Reads.Calls = append(p.Reads.Calls, PipelinedRead{Units: p.Units, Call: c})
}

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
	p.Reads.Calls, p.Reads.Postponed = p.Reads.Calls[:0], nil
	p.MayBlock, p.Waiter, p.Forward, p.ForwardAfterTransfer, p.Forwarded, p.Since = false, 0, false, false, false, time.Time{}
	p.Reads.Steps = 0
	p.Asks, p.Author = false, nil
	p.Timeout = 0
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

// The body of a log entry of calls is a sequence of units:
//
//	call:  1  db  argc  { len bytes }*argc
//	txn:   2  nwatch { db  len key  version  seq }*nwatch  ncalls { db  argc  { len bytes }*argc }*ncalls
//
// A link.Step may precede a unit. Numbers are unsigned varints. In a transaction argc 0 stands for a command that the
// connection answers itself.
const (
	unitCall = 1
	unitTxn  = 2
)

// ErrCorruptUnit is returned for a malformed sequence of units.
var ErrCorruptUnit = errors.New("log entry: malformed unit")

// AppendCall encodes a call unit.
func AppendCall(dst []byte, db int, args [][]byte) []byte {
	return appendArgs(append(dst, unitCall), db, args)
}

func appendArgs(dst []byte, db int, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(db))
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, a := range args {
		dst = appendBytes(dst, a)
	}
	return dst
}

func appendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return piecewise.Append(bufpool.Grow(dst, len(b)), b)
}

// AppendTxn encodes a transaction unit. A call without Args stands for a reply that the connection fills in.
func AppendTxn(dst []byte, watches []Watch, calls []Call) []byte {
	dst = append(dst, unitTxn)
	dst = binary.AppendUvarint(dst, uint64(len(watches)))
	for i := range watches {
		w := &watches[i]
		dst = binary.AppendUvarint(dst, uint64(w.DB))
		dst = appendBytes(dst, w.Key)
		dst = binary.AppendUvarint(dst, w.Version)
		dst = binary.AppendUvarint(dst, w.CreatedSeq)
	}
	dst = binary.AppendUvarint(dst, uint64(len(calls)))
	for i := range calls {
		dst = appendArgs(dst, calls[i].DB, calls[i].Args)
	}
	return dst
}

// Unit is one decoded unit. Its slices point into the entry.
type Unit struct {
	Txn     bool
	Watches []Watch
	Calls   []Call
	// Step is zero unless a proxy has numbered the unit. Whoever encodes the unit again must keep it.
	Step link.Step
}

// UnitReader decodes a sequence of units without copying. The unit returned by Next is overwritten by the next call.
type UnitReader struct {
	body []byte
	at   int // Advancing an offset needs no write barrier, unlike reslicing.
	unit Unit
	args [][]byte
	err  error
}

// Reset starts reading body, and lets go of the earlier ones.
func (r *UnitReader) Reset(body []byte) {
	r.body, r.at, r.err = body, 0, nil
	r.unit.Step = link.Step{}
	r.args, r.unit.Calls, r.unit.Watches = emptied(r.args), emptied(r.unit.Calls), emptied(r.unit.Watches)
}

// emptied returns a buffer for reuse that refers to nothing. Each stale element would keep a whole entry alive.
func emptied[T any](buffer []T) []T {
	const retainedMax = 256
	if cap(buffer) > retainedMax {
		return nil
	}
	clear(buffer[:cap(buffer)])
	return buffer[:0]
}

// Next returns the next unit; nil at the end or on malformed input, which Err then reports.
func (r *UnitReader) Next() *Unit {
	if r.err != nil || r.at == len(r.body) {
		return nil
	}
	if r.unit.Step.Numbered() || r.body[r.at] == link.Tag {
		r.step()
		if r.err != nil {
			return nil
		}
	}
	kind := r.body[r.at]
	r.at++
	r.args = r.args[:0]
	r.unit.Watches, r.unit.Calls = r.unit.Watches[:0], r.unit.Calls[:0]
	switch kind {
	case unitCall:
		r.unit.Txn = false
		r.call()
	case unitTxn:
		r.unit.Txn = true
		r.watches()
		n := r.count(2)
		r.unit.Calls = slices.Grow(r.unit.Calls, n)
		for ; n > 0 && r.err == nil; n-- {
			r.call()
		}
	default:
		r.err = ErrCorruptUnit
	}
	if r.err != nil {
		return nil
	}
	return &r.unit
}

// Err is ErrCorruptUnit after malformed input.
func (r *UnitReader) Err() error { return r.err }

// step reads the step of the next unit, if it has one.
func (r *UnitReader) step() {
	r.unit.Step = link.Step{}
	if r.body[r.at] != link.Tag {
		return
	}
	length := r.unit.Step.Decode(r.body[r.at:])
	r.at += length
	if length == 0 || r.at == len(r.body) {
		r.err = ErrCorruptUnit
	}
}

func (r *UnitReader) watches() {
	n := r.count(4)
	r.unit.Watches = slices.Grow(r.unit.Watches, n)
	for ; n > 0 && r.err == nil; n-- {
		r.unit.Watches = append(r.unit.Watches, Watch{DB: int(r.uvarint()), Key: r.bytes(), Version: r.uvarint(), CreatedSeq: r.uvarint()})
	}
}

// sharedArgsMax is the size of the arrays that the short calls of a long transaction share.
const sharedArgsMax = 1024

func (r *UnitReader) call() {
	db := int(r.uvarint())
	n := r.count(1)
	if n > cap(r.args)-len(r.args) { // The earlier calls keep the old array, so nothing needs to be copied.
		r.args = slices.Grow([][]byte(nil), max(n, min(2*cap(r.args), sharedArgsMax)))
	}
	first := len(r.args)
	// Most arguments have a length of one byte. They are decoded here, without calls.
	body, at := r.body, r.at
	for ; n > 0 && r.err == nil; n-- {
		if at < len(body) && body[at] < 0x80 && int(body[at]) < len(body)-at {
			end := at + 1 + int(body[at])
			r.args, at = append(r.args, body[at+1:end:end]), end
			continue
		}
		r.at = at
		r.args = append(r.args, r.bytes())
		at = r.at
	}
	r.at = at
	r.unit.Calls = append(r.unit.Calls, Call{DB: db, Args: r.args[first:len(r.args):len(r.args)]})
}

// count reads a number of items of at least size bytes each. It checks the number against the remaining input, so that
// a corrupt length cannot cause a large allocation.
func (r *UnitReader) count(size uint64) int {
	n := r.uvarint()
	if left := uint64(len(r.body) - r.at); n > left || n*size > left {
		r.err = ErrCorruptUnit
		return 0
	}
	return int(n)
}

func (r *UnitReader) uvarint() uint64 {
	if at := r.at; at < len(r.body) && r.body[at] < 0x80 {
		r.at++
		return uint64(r.body[at])
	}
	n, w := binary.Uvarint(r.body[r.at:])
	if w <= 0 {
		r.at, r.err = len(r.body), ErrCorruptUnit
		return 0
	}
	r.at += w
	return n
}

func (r *UnitReader) bytes() []byte {
	n := r.uvarint()
	rest := r.body[r.at:]
	if n > uint64(len(rest)) {
		r.err = ErrCorruptUnit
		return nil
	}
	r.at += int(n)
	return rest[:n:n]
}
