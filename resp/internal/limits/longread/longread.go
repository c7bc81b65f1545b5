// Package longread limits the reads that run on copies of the state at one time (ADR 44). Each of them occupies a core,
// and keeps the data in its copy alive when writes replace them.
//
// Brief reads take turns in a lane of their own, in the order of their arrival, so that they never wait for one that
// takes seconds. Large reads run shortest first; see schedule. A read that has to wait for its start is void, and
// holds neither a lock nor a copy meanwhile.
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

// Limiter holds all long reads of a node. Any goroutine may use it.
type Limiter struct {
	// brief limits both the number of reads and the bytes of their copies, by charging each at least briefSeat.
	brief     *quota.Pool
	briefSeat atomic.Int64
	cores     int
	schedule
}

// NewLimiter returns a limiter for a process that has the given cores, and bytes each for the copies of brief and of
// large reads. Large reads get half of the cores, so that writes and short reads find a free one.
func NewLimiter(cores int, bytes int64) *Limiter {
	l := &Limiter{brief: quota.NewPool(bytes), cores: cores, schedule: schedule{seats: max(cores/2, 1)}}
	l.SetBytes(bytes)
	return l
}

// SetBytes replaces the bytes of NewLimiter. Reads keep the copies that they have.
func (l *Limiter) SetBytes(bytes int64) {
	l.briefSeat.Store(max(bytes/int64(l.cores), 1))
	l.brief.SetLimit(bytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytesMax = bytes
	l.assign()
}

// Client is whom a Pass reads for. Only the owner of the Pass calls it.
type Client interface {
	// Presence must not block.
	Presence() caller.Presence
	// Deadline is when the current read times out, or zero. No wait and no pause lasts beyond it.
	Deadline() time.Time
	// Paused is told that the read has stood still.
	Paused(time.Duration)
}

// NewPass returns the pass for one client.
func (l *Limiter) NewPass(c Client) Pass { return Pass{limiter: l, client: c} }

// Pass is a connection's command.CopyPacer. It belongs to the connection's owner.
type Pass struct {
	limiter *Limiter
	client  Client
	// A brief read has share while isBrief is set. A large one has turn, also while it is void.
	share   quota.Share
	isBrief bool
	turn    *turn
	// refused is valid while wasRefused is set.
	refused    command.LongRead
	wasRefused bool
	// copy is the state that the read keeps alive.
	copy heldCopy
}

// AllowCopy implements command.CopyLimiter.
func (p *Pass) AllowCopy(read command.LongRead) bool { return p.Begin(read, 0) }

// Begin implements command.CopyPacer.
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
	case p.turn != nil: // It has waited for this turn, and starts again.
		return true
	}
	p.isBrief = p.isBrief || p.limiter.brief.TryTake(&p.share, max(read.Bytes, p.limiter.briefSeat.Load()))
	return p.isBrief || p.refuse(read)
}

// Pace implements command.CopyPacer.
func (p *Pass) Pace(read command.LongRead, steps int) bool {
	state := p.ask(read, steps, true)
	if state == paused {
		began := time.Now()
		_ = p.await(context.Background(), read) // After its deadline the read goes on, and finds that out itself.
		p.client.Paused(time.Since(began))
		state = p.limiter.stateOf(p.turn)
	}
	return !p.GivenUp() && (state >= paused || p.refuse(read))
}

func (p *Pass) refuse(read command.LongRead) bool {
	p.copy.end()
	p.refused, p.wasRefused = read, true
	return false
}

// ask tells the schedule how far a large read has got, and returns its state.
func (p *Pass) ask(read command.LongRead, steps int, hasCopy bool) state {
	p.leaveBrief()
	if p.turn == nil {
		p.turn = &turn{wake: make(chan struct{}, 1)}
	}
	return p.limiter.update(p.turn, request{steps, read.Bytes, p.client.Presence(), hasCopy, false})
}

// Refused returns the read that was refused, if there is one since the last Wait or Leave.
func (p *Pass) Refused() (command.LongRead, bool) { return p.refused, p.wasRefused }

// ErrGone says that a read has ended because nobody can get its reply.
var ErrGone = errors.New("the connection is closed")

// Wait waits until a read may run. It fails with ErrGone, also once ctx has ended, or with context.DeadlineExceeded at
// the client's deadline. The read has then been left.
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

// How often a large read that waits or pauses looks at its client. That is also when the oldest gets a slice of about
// 10 ms out of turn, so a present client's read has a fifth of a core at least.
const (
	pausePoll  = 40 * time.Millisecond
	silentPoll = 500 * time.Millisecond
	waitPoll   = 200 * time.Millisecond
)

// await waits until the turn is running.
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
		case state == waiting && t.hasCopy, t.hasCopy && p.GivenUp(): // Pace makes it void.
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

// Leave ends the read. It is cheap if that was not long.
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

// Never is the command.CopyLimiter for goroutines that must not run long reads at all.
type Never struct{}

// AllowCopy implements command.CopyLimiter.
func (Never) AllowCopy(command.LongRead) bool { return false }

var _ command.CopyPacer = (*Pass)(nil)
