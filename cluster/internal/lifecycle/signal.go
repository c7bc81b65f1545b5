package lifecycle

import (
	"sync"
	"time"
)

// Latch is an event that happens once. Copies of a latch are the same event.
type Latch struct {
	done chan struct{}
	once *sync.Once
}

// NewLatch returns a latch that is not set.
func NewLatch() Latch { return Latch{make(chan struct{}), new(sync.Once)} }

// Set sets the latch. It may be called more than once.
func (l Latch) Set() { l.SetThen(func() {}) }

// SetThen sets the latch and calls f, unless it was set before. No caller returns until the first one's f has.
func (l Latch) SetThen(f func()) {
	l.once.Do(func() {
		close(l.done)
		f()
	})
}

// Done returns a channel that is closed when the latch is set.
func (l Latch) Done() <-chan struct{} { return l.done }

// IsSet reports whether the latch is set.
func (l Latch) IsSet() bool { return IsClosed(l.done) }

// TrySignal sends on a buffered channel unless it is full, and reports whether it did.
func TrySignal(ch chan<- struct{}) bool {
	select {
	case ch <- struct{}{}:
		return true
	default:
		return false
	}
}

// IsClosed reports whether a channel on which nothing is sent is closed.
func IsClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// Sleep waits for d. It returns false as soon as either channel is closed. A channel may be nil.
func Sleep(d time.Duration, cancel1, cancel2 <-chan struct{}) bool {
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
