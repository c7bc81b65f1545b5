package resp

import "sync"

// connQueue passes connections from any goroutine to one of an event loop. A connection has one owner, so a queue never
// holds more than there are connections. The zero value is ready.
type connQueue struct {
	mu   sync.Mutex
	list []*conn
}

// put adds a connection. If it is the first since takeAll, the caller must wake the receiving goroutine.
func (q *connQueue) put(c *conn) (first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, c)
	return len(q.list) == 1
}

// takeAll empties the queue. It reuses before, the result of the previous call.
func (q *connQueue) takeAll(before []*conn) []*conn {
	clear(before)
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.list
	q.list = before[:0]
	return all
}
