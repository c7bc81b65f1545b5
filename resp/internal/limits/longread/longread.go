// Package longread decides which of a node's long reads may run now (ADR 44).
//
// Every read begins under the state machine's lock, and its work is counted in steps of about 10 ns. A read is long
// once that work exceeds about half a millisecond. A long read takes a copy of the state, releases the lock and goes on
// with the copy, so that writes need not wait for the read. The copy is cheap to make, but keeps the old values in
// memory when writes replace them. The read also occupies a core. So the long reads that run at one time must be
// limited.
//
// The package uses these words:
//
//   - A brief read is a long read of up to about 50 ms. Brief reads run in the order of their arrival, at most one for
//     each core. A running brief read reserves the memory for its copy in a pool that only brief reads use. So a brief
//     read never waits for a read that takes seconds.
//   - A large read is any longer read. A large read needs a seat to run. A seat is the right to use a core, and there
//     is one seat for every two cores.
//   - The schedule is the part of the Limiter that gives out the seats. The large reads that have done the least work
//     get the seats. The others either pause and keep their copies, or wait without a copy. A read "has room" if the
//     schedule allows the read to have a copy.
//   - A read is abandoned if it may not have a copy now. Its partial reply is discarded, and it holds neither the lock
//     nor a copy. Its connection calls Pass.Wait, and then runs the read again from the beginning.
//   - A read is given up if the node is short of memory and wants the copy freed. The client then gets an error.
//   - A client is present while its connection is open both ways, silent once its input has ended, and gone once its
//     connection has proved closed.
//
// For example, a node with two cores has one seat. Script A has been reading for a second when script B arrives:
//
//	work of B  what happens
//	0.5 ms     B becomes a brief read and takes a copy (Pass.Begin). A still runs.
//	50 ms      B becomes large (Pass.Pace). B has done less work than A, so B gets the seat and A pauses.
//	200 ms     B ends (Pass.Leave). A gets the seat back, and goes on where it had paused.
//
// A node has one Limiter, and each connection has one Pass, through which its reads ask the Limiter.
package longread

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/resp/internal/limits/quota"
)

// Limiter keeps track of all long reads of a node. Any goroutine may use it.
type Limiter struct {
	// brief is the pool of memory for the copies of brief reads. A brief read must reserve the size of its copy in the
	// pool before the read may run.
	brief *quota.Pool
	// briefSeat is the least number of bytes that a brief read reserves, however small its copy is. It is the pool's
	// size divided by the cores, so the pool has room for at most one brief read for each core. Despite its name,
	// briefSeat is unrelated to the seats of large reads.
	briefSeat atomic.Int64
	cores     int
	schedule
}

// NewLimiter returns a limiter for a process with the given number of cores. bytes limits the copies of all brief reads
// together, and is also the separate limit for the copies of all large reads. Large reads get only half of the cores,
// so that writes and short reads find a free core.
func NewLimiter(cores int, bytes int64) *Limiter {
	l := &Limiter{brief: quota.NewPool(bytes), cores: cores, schedule: schedule{seats: max(cores/2, 1)}}
	l.SetBytes(bytes)
	return l
}

// SetBytes changes the limit on the size of copies that NewLimiter was given. A lower limit takes no copy away from a
// read that already has one.
func (l *Limiter) SetBytes(bytes int64) {
	l.briefSeat.Store(max(bytes/int64(l.cores), 1))
	l.brief.SetLimit(bytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytesMax = bytes
	l.assign()
}

// Client is the connection whose reads a Pass controls. Its methods are called only by the goroutine that uses the
// Pass.
type Client interface {
	// Presence says whether the client is still there to get its reply. It must not block.
	Presence() caller.Presence
	// Deadline returns the time at which the current read times out, or zero if the read has no timeout. The Pass ends
	// every wait and every pause at that time.
	Deadline() time.Time
	// Paused is called after each pause of a read, with the length of the pause.
	Paused(time.Duration)
}

// NewPass returns the pass for one client.
func (l *Limiter) NewPass(c Client) Pass { return Pass{limiter: l, client: c} }

// Pass asks the Limiter on behalf of one connection, for one read at a time. The state machine calls the Pass while a
// read runs, through the interface command.CopyPacer. Only the goroutine that currently owns the connection may use the
// Pass.
type Pass struct {
	limiter *Limiter
	client  Client
	// share is the memory that the current read has reserved in the pool of the brief reads, Limiter.brief. share is valid
	// while isBrief is set.
	share   quota.Share
	isBrief bool
	// turn is the read's place in the schedule, or nil unless the read has become large. An abandoned read keeps its
	// turn, so that the schedule remembers the read's age and work.
	turn *turn
	// refused describes the read that was last denied a copy. It is valid while wasRefused is set.
	refused    command.LongRead
	wasRefused bool
	// copy stands for the read's copy of the state, while the read has one.
	copy heldCopy
}

// AllowCopy implements command.CopyLimiter.
func (p *Pass) AllowCopy(read command.LongRead) bool { return p.Begin(read, 0) }

// Begin implements command.CopyPacer. It is called when a read turns out to be long, and reports whether the read may
// take a copy. If Begin returns false, the read is abandoned. Begin never waits, because the caller holds the state
// machine's lock.
//
// A command announces work to the state machine before it does that work. For example, KEYS announces its walk over all
// keys. steps is the work that the read has announced so far.
func (p *Pass) Begin(read command.LongRead, steps int) bool {
	allowed := p.begin(read, steps)
	if allowed {
		p.copy.begin()
	}
	return allowed
}

func (p *Pass) begin(read command.LongRead, steps int) bool {
	switch {
	case read.Large:
		return p.ask(read, steps, false) >= paused || p.refuse(read)
	// A large read that was abandoned starts again from the beginning, so at first it looks brief. The schedule has
	// already made this read wait, so the read need not queue among the brief reads too.
	case p.turn != nil:
		return true
	}
	p.isBrief = p.isBrief || p.limiter.brief.TryTake(&p.share, max(read.Bytes, p.limiter.briefSeat.Load()))
	return p.isBrief || p.refuse(read)
}

// Pace implements command.CopyPacer. A large read calls it about every 10 ms, with the work that the read has done so
// far. Pace blocks while the schedule has the read paused. If Pace returns false, the read must stop: it is abandoned,
// or has been given up.
func (p *Pass) Pace(read command.LongRead, steps int) bool {
	state := p.ask(read, steps, true)
	if state == paused {
		began := time.Now()
		// await can fail in two ways, and neither needs handling here. If the read's deadline has passed, Pace lets the
		// read go on, and the read notices the timeout itself. If the client is gone, the schedule has set the read's
		// state to waiting. The call of stateOf below returns that state, and Pace then stops the read.
		_ = p.await(context.Background(), read)
		p.client.Paused(time.Since(began))
		state = p.limiter.stateOf(p.turn)
	}
	return !p.GivenUp() && (state >= paused || p.refuse(read))
}

// refuse records that the read may have no copy now, so that Refused reports the read. It always returns false.
func (p *Pass) refuse(read command.LongRead) bool {
	p.copy.end()
	p.refused, p.wasRefused = read, true
	return false
}

// ask tells the schedule how much work a large read has done, and returns whether the read may run, must pause, or must
// wait without a copy. If the read was brief until now, ask first releases the memory that the read had reserved as a
// brief read.
func (p *Pass) ask(read command.LongRead, steps int, hasCopy bool) state {
	p.leaveBrief()
	if p.turn == nil {
		p.turn = &turn{wake: make(chan struct{}, 1)}
	}
	return p.limiter.update(p.turn, request{steps, read.Bytes, p.client.Presence(), hasCopy, false})
}

// Refused reports whether Begin or Pace has denied the read a copy since the last call of Wait or Leave. If so, the
// caller passes the returned description to Wait, and then tries the read again.
func (p *Pass) Refused() (command.LongRead, bool) { return p.refused, p.wasRefused }

// ErrGone says that a read has ended because nobody can get its reply.
var ErrGone = errors.New("the connection is closed")

// Wait blocks until a read that was denied a copy may start. It returns ErrGone if the client is gone or ctx has ended,
// and context.DeadlineExceeded if the client's deadline comes first. For a brief read, Wait notices a gone client only
// at the end of the wait. Before it returns an error, Wait calls Leave.
func (p *Pass) Wait(ctx context.Context, read command.LongRead) (err error) {
	p.wasRefused = false
	if read.Large {
		p.ask(read, 0, false)
		err = p.await(ctx, read)
	} else {
		err = p.awaitBrief(ctx, read)
	}
	if err != nil {
		p.Leave()
	}
	return err
}

func (p *Pass) awaitBrief(ctx context.Context, read command.LongRead) error {
	p.Leave()
	limited, cancel := p.withDeadline(ctx)
	defer cancel()
	p.isBrief = p.limiter.brief.Take(&p.share, max(read.Bytes, p.limiter.briefSeat.Load()), limited.Done())
	switch {
	case p.isBrief && p.client.Presence() == caller.Gone, !p.isBrief && ctx.Err() != nil:
		return ErrGone
	case !p.isBrief:
		return context.DeadlineExceeded
	}
	return nil
}

func (p *Pass) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if at := p.client.Deadline(); !at.IsZero() {
		return context.WithDeadline(ctx, at)
	}
	return ctx, func() {}
}

// A large read that is paused or waiting wakes at these intervals, and does two things. It checks whether its client is
// still there. And it asks the schedule to let it run without a seat (request.overdue), so that newer reads cannot hold
// it up for ever.
//
// The schedule grants that request only to two large reads: the oldest among those whose clients are present, and the
// oldest among those whose clients are silent. Such a read may then run until its next call of Pace, after about 10 ms
// of work. For example, the oldest read of a present client pauses for 40 ms, works for 10 ms, and pauses again. That
// read thus gets a fifth of a core even if it never gets a seat.
const (
	pausePoll  = 40 * time.Millisecond  // for a paused read
	silentPoll = 500 * time.Millisecond // for any read of a silent client
	waitPoll   = 200 * time.Millisecond // for a read that waits to start
)

// await blocks a large read that is paused or waiting. It returns:
//
//   - nil if the schedule lets the read run.
//   - nil as well if the read was paused and must drop its copy, because the read has lost its room or has been given
//     up. So a caller whose read has a copy must check the read's state again.
//   - ErrGone if the client is gone or ctx has ended.
//   - context.DeadlineExceeded if the client's deadline comes first.
func (p *Pass) await(ctx context.Context, read command.LongRead) error {
	limited, cancel := p.withDeadline(ctx)
	defer cancel()
	t := p.turn
	for {
		poll := waitPoll
		switch state := p.limiter.stateOf(t); {
		case state == running:
			return nil
		case t.presence == caller.Gone, ctx.Err() != nil:
			return ErrGone
		// The paused read must drop its copy, or has been given up. The caller is Pace, which stops the read.
		case state == waiting && t.hasCopy, t.hasCopy && p.GivenUp():
			return nil
		case limited.Err() != nil:
			return context.DeadlineExceeded
		case t.presence == caller.Silent:
			poll = silentPoll
		case state == paused:
			poll = pausePoll
		}
		select {
		case <-t.wake:
		case <-limited.Done():
		case <-time.After(poll):
			p.limiter.update(t, request{0, read.Bytes, p.client.Presence(), t.hasCopy, true})
		}
	}
}

// Leave must be called when a read has ended. It releases all that the read holds in the Limiter, and is cheap after a
// read that never became long.
func (p *Pass) Leave() {
	p.copy.end()
	p.leaveBrief()
	if p.turn != nil {
		p.limiter.remove(p.turn)
	}
	p.turn, p.wasRefused = nil, false
}

func (p *Pass) leaveBrief() {
	if p.isBrief {
		p.limiter.brief.Release(&p.share)
	}
	p.isBrief = false
}

// Never is a command.CopyLimiter that allows no copy, so every long read is abandoned. It is for goroutines that must
// not spend time on one client, such as an event loop.
type Never struct{}

// AllowCopy implements command.CopyLimiter.
func (Never) AllowCopy(command.LongRead) bool { return false }

var _ command.CopyPacer = (*Pass)(nil)
