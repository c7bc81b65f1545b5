// Package handoff passes connections from one goroutine of an event loop to another, or to a new one. A connection has
// one owner, so a queue never holds more than there are connections.
package handoff

import "sync"

// Queue has any number of senders and one receiver. The zero value is ready.
type Queue[T any] struct {
	mu   sync.Mutex
	list []T
}

// Put adds an item. If it is the first since TakeAll, the caller must wake the receiving goroutine.
func (q *Queue[T]) Put(item T) (first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, item)
	return len(q.list) == 1
}

// TakeAll empties the queue. It reuses before, the result of the previous call.
func (q *Queue[T]) TakeAll(before []T) []T {
	clear(before)
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.list
	q.list = before[:0]
	return all
}
