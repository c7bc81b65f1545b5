package workload

import (
	"context"
	"sync"
)

// keyRotation assigns keys, or groups of keys, to clients and replaces each after a fixed number of operations. This
// keeps histories short enough to check. T is a recorded operation.
type keyRotation[T any] struct {
	limit int // operations per key
	// operations, if not nil, says how many operations a client makes at a time. The default is one.
	operations func(*client) int

	mu    sync.Mutex // guards the fields below and the histories
	made  int
	slots []*keyHistory[T]
}

// keyHistory is the history of one key or group. Once complete, it belongs to the client that completed it.
type keyHistory[T any] struct {
	number          int
	ops             []T
	begun, inflight int
	retired         bool
}

func newKeyRotation[T any](slots, limit int) *keyRotation[T] {
	r := &keyRotation[T]{limit: limit}
	for range slots {
		r.slots = append(r.slots, r.next())
	}
	return r
}

func (r *keyRotation[T]) next() *keyHistory[T] {
	s := &keyHistory[T]{number: r.made}
	r.made++
	return s
}

// begin starts operations of c on a random key, and must be followed by end. If that retires a key with no operations
// in flight, its history is returned as full, and the caller owns it.
func (r *keyRotation[T]) begin(c *client) (s, full *keyHistory[T]) {
	slot := c.rng.IntN(len(r.slots))
	count := 1
	if r.operations != nil {
		count = r.operations(c)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s = r.slots[slot]
	if s.begun >= r.limit {
		s.retired = true
		if s.inflight == 0 {
			full = s
		}
		s = r.next()
		r.slots[slot] = s
	}
	s.begun += count
	s.inflight++
	return s, full
}

// end records the result of an operation. It returns true if that completes the history, which the caller then owns.
func (r *keyRotation[T]) end(s *keyHistory[T], ops ...T) (complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.ops = append(s.ops, ops...)
	s.inflight--
	return s.retired && s.inflight == 0
}

// drive runs w's clients, each of which calls operate on random slots until ctx is done. It passes each finished
// history to complete, and returns the unfinished ones.
func (r *keyRotation[T]) drive(
	ctx context.Context, w *run, operate func(c *client, number int) []T, complete func(*client, *keyHistory[T]),
) []*keyHistory[T] {
	w.drive(ctx, func(c *client) {
		for c.begin() {
			s, full := r.begin(c)
			if full != nil {
				complete(c, full)
			}
			if r.end(s, operate(c, s.number)...) {
				complete(c, s)
			}
		}
	})
	return r.slots
}
