// Package lifecycle owns the goroutines of a node and the waits that must end when it closes.
//
// A node has one Group, which it shares with its parts. They start goroutines with Go, and watch Closing in every wait,
// so that Wait returns. Everything here is safe for concurrent use.
package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Group is a set of goroutines that end together.
type Group struct {
	closing Latch
	mu      sync.Mutex // orders wg.Go with closed
	closed  bool
	wg      sync.WaitGroup
}

// New returns an open group.
func New() *Group { return &Group{closing: NewLatch()} }

// Go runs f on a goroutine that Wait waits for. Once Wait was called, f runs untracked and returns soon, because
// everything that it could wait for has ended.
func (g *Group) Go(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		go f()
		return
	}
	g.wg.Go(f)
}

// Closing returns a channel that Close closes.
func (g *Group) Closing() <-chan struct{} { return g.closing.Done() }

// Close tells the goroutines to end. It may be called more than once.
func (g *Group) Close() { g.closing.Set() }

// Wait closes the group and waits for its goroutines.
func (g *Group) Wait() {
	g.Close()
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.wg.Wait()
}

// Sleep waits for d. It returns false as soon as ctx ends or the group closes.
func (g *Group) Sleep(ctx context.Context, d time.Duration) bool {
	return Sleep(d, ctx.Done(), g.Closing())
}

// Every calls f at multiples of the current period until the group closes.
func (g *Group) Every(period func() time.Duration, f func()) {
	for t := time.NewTimer(tick.Until(period())); ; t.Reset(tick.Until(period())) {
		select {
		case <-t.C:
			f()
		case <-g.Closing():
			return
		}
	}
}

// EveryTick calls f once per tick.Busy while lastIndex grows or busy returns true, and once per tick.Idle otherwise.
func (g *Group) EveryTick(lastIndex func() uint64, busy func() bool, f func()) {
	var last uint64
	g.Every(func() time.Duration {
		before := last
		last = lastIndex()
		return tick.Period(last != before || busy())
	}, f)
}

// Await waits for a Raft future, which has no timeout of its own.
//
// Wait must not wait for a goroutine that waits for a future: on shutdown, Raft drops entries that are committed but
// not applied without resolving their futures (v1.7.3, runFSM).
func (g *Group) Await(f raft.Future, timeout time.Duration) error {
	done := make(chan error, 1)
	go func() {
		err := f.Error()
		if applied, is := f.(raft.ApplyFuture); is && err == nil {
			err, _ = applied.Response().(error) // committed, but the state machine failed
		}
		done <- err
	}()
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return command.ErrWriteTimeout
	case <-g.Closing():
		return command.ErrClosed
	}
}
