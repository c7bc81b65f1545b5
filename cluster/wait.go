package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// trySignal sends on a buffered channel unless it is full, and reports whether it did.
func trySignal(ch chan<- struct{}) bool {
	select {
	case ch <- struct{}{}:
		return true
	default:
		return false
	}
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// sleep waits for d. It returns false as soon as either channel is closed. A channel may be nil.
func sleep(d time.Duration, cancel1, cancel2 <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-cancel1:
	case <-cancel2:
	}
	return false
}

// sleep waits for d. It returns false as soon as ctx ends or the node closes.
func (n *Node) sleep(ctx context.Context, d time.Duration) bool {
	return sleep(d, ctx.Done(), n.closing)
}

// every calls f at multiples of the current period until the node closes.
func (n *Node) every(period func() time.Duration, f func()) {
	for t := time.NewTimer(tick.Until(period())); ; t.Reset(tick.Until(period())) {
		select {
		case <-t.C:
			f()
		case <-n.closing:
			return
		}
	}
}

// everyTick calls f once per tick.Busy while the log grows or busy returns true, and once per tick.Idle otherwise.
func (n *Node) everyTick(busy func() bool, f func()) {
	var last uint64
	n.every(func() time.Duration {
		before := last
		last = n.raft.LastIndex()
		return tick.Period(last != before || busy())
	}, f)
}

// opTimeoutMin is the minimum timeout of internal operations. No client library would retry them, and a slow disk may
// need the time.
const opTimeoutMin = 5 * time.Second

func (n *Node) opTimeout() time.Duration { return max(n.cfg.WriteTimeout(), opTimeoutMin) }

// wait waits for a Raft future, which has no timeout of its own.
//
// Close must not wait for a goroutine that waits for a future: on shutdown, Raft drops entries that are committed but
// not applied without resolving their futures (v1.7.3, runFSM).
func (n *Node) wait(f raft.Future) error {
	done := make(chan error, 1)
	go func() {
		err := f.Error()
		if applied, is := f.(raft.ApplyFuture); is && err == nil {
			err, _ = applied.Response().(error) // committed, but the state machine failed
		}
		done <- err
	}()
	t := time.NewTimer(n.opTimeout())
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return command.ErrWriteTimeout
	case <-n.closing:
		return command.ErrClosed
	}
}
