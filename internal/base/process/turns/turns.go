// Package turns bounds the computation that clients can start in numbers (docs/adr/0076). Go's scheduler has no
// priorities, so a heartbeat waits behind every goroutine that is ready to run. Those that wait here are not.
package turns

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
)

// lease is how long a turn lasts at most, so that a holder that hangs keeps nobody out.
const lease = 100 * time.Millisecond

// Queue hands out turns. Any goroutine may use it.
//
// Work that has begun goes first. New work comes alternately from both ends: nobody starves, a newcomer need not wait
// for a whole crowd, and an overloaded server does not spend all its time on clients that are about to give up.
type Queue struct {
	mu           sync.Mutex
	free         int
	begun, fresh list.List // of the channels that are closed to give a turn
	newestNext   bool
}

// NewQueue returns a Queue that gives that many turns at a time.
func NewQueue(seats int) *Queue { return &Queue{free: seats} }

// HalfOfTheCores is the number of seats that leaves the log and other clients a free core.
func HalfOfTheCores() int { return max(sparethread.Regular()/2, 1) }

// Begin waits for the first turn of some work, and returns the function that ends it, which may be called twice. It
// returns nil if ctx ends first, or if the work is no longer wanted by then.
func (q *Queue) Begin(ctx context.Context, wanted func() bool) (end func()) {
	end = q.await(ctx, &q.fresh)
	if end == nil {
		return nil
	}
	if !wanted() {
		end() // The same end of the queue is next, so all who have given up there are dropped in a row.
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.newestNext = !q.newestNext
	return end
}

// Resume is like Begin for work that has had a turn.
func (q *Queue) Resume(ctx context.Context) (end func()) { return q.await(ctx, &q.begun) }

func (q *Queue) await(ctx context.Context, line *list.List) (end func()) {
	given := make(chan struct{})
	q.mu.Lock()
	place := line.PushBack(given)
	q.giveLocked()
	q.mu.Unlock()
	select {
	case <-given:
	case <-ctx.Done():
		q.withdraw(line, place)
		return nil
	}
	release := sync.OnceFunc(q.release)
	expiry := time.AfterFunc(lease, release)
	return func() {
		expiry.Stop()
		release()
	}
}

func (q *Queue) withdraw(line *list.List, place *list.Element) {
	q.mu.Lock()
	given := line.Remove(place).(chan struct{})
	q.mu.Unlock()
	select {
	case <-given:
		q.release()
	default:
	}
}

func (q *Queue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free++
	q.giveLocked()
}

func (q *Queue) giveLocked() {
	line, next := &q.fresh, q.fresh.Front()
	if q.begun.Len() > 0 {
		line, next = &q.begun, q.begun.Front()
	} else if q.newestNext {
		next = q.fresh.Back()
	}
	if q.free > 0 && next != nil {
		q.free--
		close(line.Remove(next).(chan struct{}))
	}
}
