package reads

import (
	"sync"
	"time"
)

// Queue holds the connections of an event loop whose reads await confirmation. Reads that arrive during one
// confirmation share the next, which keeps read-index rounds few and large. Only Finish may be called by another
// goroutine than the loop's reader. The zero value is ready.
type Queue[C any] struct {
	// These fields belong to the reader.
	collected []C
	oldest    time.Time // when the first of the waiting reads arrived
	shared    bool      // the last confirmation served several connections
	gathering bool      // the reader must poll again without blocking

	mu      sync.Mutex
	waiting []C
	running int       // confirmations whose reads have not been answered
	began   time.Time // start of the newest confirmation
	slow    bool      // the last confirmation took longer than confirmOverlapAfter
}

const (
	// confirmOverlapAfter is how long new reads wait for a running confirmation before another is started beside it.
	confirmOverlapAfter = time.Millisecond
	// gatherMax is how long a confirmation is put off while every poll brings more reads. The reader never waits for
	// them.
	gatherMax = 300 * time.Microsecond
)

// NextBatch queues the collected connections, and returns those for which a confirmation should begin now.
func (q *Queue[C]) NextBatch() (batch []C) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting)+len(q.collected) == 0 {
		return nil
	}
	now, grew := time.Now(), len(q.collected) > 0
	if len(q.waiting) == 0 {
		q.oldest = now
	}
	q.waiting = append(q.waiting, q.collected...)
	clear(q.collected)
	q.collected = q.collected[:0]
	due := q.running == 0 || q.slow || now.Sub(q.began) > confirmOverlapAfter
	q.gathering = due && grew && q.shared && now.Sub(q.oldest) < gatherMax
	if !due || q.gathering {
		return nil
	}
	q.running++
	batch, q.waiting, q.began, q.shared = q.waiting, nil, now, len(q.waiting) > 1
	return batch
}

// Collect adds a connection in the reader's current round of events.
func (q *Queue[C]) Collect(c C) { q.collected = append(q.collected, c) }

// Gathering reports whether the reader must poll again without blocking.
func (q *Queue[C]) Gathering() bool { return q.gathering }

// Finish records that a batch has been answered, and how long its confirmation took. If connections are waiting, it
// calls wakeReader, at a time when none of them can have been answered.
func (q *Queue[C]) Finish(took time.Duration, wakeReader func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running--
	q.slow = took > confirmOverlapAfter
	if len(q.waiting) > 0 {
		wakeReader()
	}
}
