// Package catchup lets the standalone port see the users and settings that the cluster has acknowledged, at a cost to
// the leader that does not grow with the number of logins (ADR 26).
//
// A node has one round under way at a time, which is a follower's linearizable read. All who arrive during a round
// share the next. Unlike a read, a round that finds no leader is no error: the node then goes by what it has.
//
// Any goroutine may use a Barrier, except an event loop.
package catchup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// roundTimeout is how long a round looks for a leader and waits for the log. waitMax is how long a caller waits for
	// a round, which at a leader cannot be interrupted.
	roundTimeout = time.Second
	waitMax      = roundTimeout + roundTimeout/4
	retryPeriod  = 20 * time.Millisecond
	// For slowFor after a wrong password, each round begins with slowPause.
	slowFor   = time.Second
	slowPause = 20 * time.Millisecond
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	ConfirmFollowerRead(ctx context.Context) error
	LinkUp() (up bool, ago time.Duration)
}

// outcome is how a round has ended.
type outcome uint8

const (
	caughtUp outcome = iota
	noLeader
	lagging // the leader has named an index that this node has not applied in time
)

// Barrier runs the rounds of one node.
type Barrier struct {
	backend Backend
	serving context.Context

	mu        sync.Mutex
	next      chan struct{} // closed at the end of the round that has not begun yet; nil if nobody waits for one
	running   bool          // the goroutine of run exists
	last      outcome
	slowUntil time.Time
}

// New returns a Barrier whose rounds end with serving.
func New(serving context.Context, b Backend) *Barrier {
	return &Barrier{backend: b, serving: serving}
}

// Wait returns once this node has applied all that was acknowledged before the call, or after waitMax. behind is set
// if there is a leader, and this node has not caught up with it.
func (b *Barrier) Wait(ctx context.Context) (behind bool) {
	_, behind = b.Await(ctx)
	return behind
}

// Await is Wait that also reports whether a leader has confirmed the node's state, as Confirm does.
func (b *Barrier) Await(ctx context.Context) (confirmed, behind bool) {
	linked, _ := b.backend.LinkUp()
	if !linked && b.outcome() == noLeader {
		return false, false // An earlier caller has waited for the election in vain.
	}
	confirmed = b.Confirm(ctx)
	return confirmed, b.outcome() == lagging
}

// SlowDown spaces the rounds of the next second. A wrong password calls for it.
func (b *Barrier) SlowDown() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.slowUntil = time.Now().Add(slowFor)
}

func (b *Barrier) outcome() outcome {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// join returns a channel that is closed at the end of a round that begins after this call.
func (b *Barrier) join() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	if !b.running {
		b.running = true
		// Nothing waits for it: at a leader whose state machine is stuck, a round ends only when the node closes.
		go b.run()
	}
	return b.next
}

// run does rounds for as long as somebody waits for one.
func (b *Barrier) run() {
	for more := true; more; {
		b.mu.Lock()
		slow := time.Now().Before(b.slowUntil)
		b.mu.Unlock()
		if slow {
			tick.Sleep(b.serving, slowPause)
		}
		done := b.begin()
		more = b.end(done, b.round())
	}
}

func (b *Barrier) begin() (done chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	done = b.next
	b.next = nil
	return done
}

func (b *Barrier) end(done chan struct{}, o outcome) (more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = o
	b.running = b.next != nil
	close(done)
	return b.running
}

func (b *Barrier) round() outcome {
	ctx, cancel := context.WithTimeout(b.serving, roundTimeout)
	defer cancel()
	for {
		switch err := b.backend.ConfirmFollowerRead(ctx); {
		case err == nil:
			return caughtUp
		case errors.Is(err, command.ErrReadTimeout):
			return lagging
		case !tick.Sleep(ctx, retryPeriod):
			return noLeader
		}
	}
}
