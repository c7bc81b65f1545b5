package resp

import (
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/reads"
)

// dispatchReads executes reads that need no confirmation, and queues the others for one.
func (l *eventLoop) dispatchReads(c *conn) {
	mode, leaderClock := c.srv.reads.Mode(&c.Session)
	switch {
	case len(c.reads) > readRunMax:
		l.offload(c, c.flushAndSend)
	case mode == reads.Round:
		l.rounds.collected = append(l.rounds.collected, c)
	case mode == reads.Lease && !l.srv.backend.LeaseHolds():
		l.leases.collected = append(l.leases.collected, c)
	case mode == reads.Follower || !c.tryReads(leaderClock, false):
		l.offload(c, c.flushAndSend)
	default:
		l.deliver(c)
	}
}

// tryReads makes one attempt at the batched reads. It returns false if some remain, because log time must advance,
// because one is long, because the replies so far must be sent first, or because noWait is set and the state machine
// is locked.
func (c *conn) tryReads(leaderClock, noWait bool) bool {
	if !c.tryView(leaderClock, noWait, c.reads) {
		return false
	}
	for i := range c.reads[:c.readsDone] {
		c.pending = append(c.pending, pendingCall{spec: c.reads[i].Spec, args: c.reads[i].Args})
	}
	c.recordCalls(time.Since(c.ev.since))
	c.clearPending()
	c.reads = slices.Delete(c.reads, 0, c.readsDone)
	return len(c.reads) == 0
}

// readQueue holds the connections whose reads await confirmation. Reads that arrive during one confirmation share the
// next, which keeps read-index rounds few and large.
type readQueue struct {
	// These fields belong to the reader.
	collected []*conn
	oldest    time.Time // when the first of the waiting reads arrived
	shared    bool      // the last confirmation served several connections
	gathering bool      // the reader must poll again without blocking

	mu      sync.Mutex
	waiting []*conn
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
	// callbackConnsMax is how many connections are answered on the backend's goroutine. More get one of their own.
	callbackConnsMax = 8
)

// nextBatch queues the collected connections, and returns those for which a confirmation should begin now.
func (q *readQueue) nextBatch() (batch []*conn) {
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

// confirm starts a confirmation if one is due. Its callback owns the connections of the batch until it has answered
// them. Close waits for all connections, and so for the callback.
func (l *eventLoop) confirm(q *readQueue, start func(Backend, func(error))) {
	batch := q.nextBatch()
	if batch == nil {
		return
	}
	began := time.Now()
	start(l.srv.backend, func(err error) {
		if len(batch) > callbackConnsMax {
			go l.confirmed(q, batch, time.Since(began), err)
		} else {
			l.confirmed(q, batch, time.Since(began), err)
		}
	})
}

func confirmLeaseAsync(b Backend, done func(error)) { go func() { done(b.ConfirmLease()) }() }

// confirmed answers a batch. It leaves the next confirmation to the reader, which first adds the reads that have
// arrived meanwhile.
func (l *eventLoop) confirmed(q *readQueue, batch []*conn, took time.Duration, err error) {
	l.answerReads(batch, err)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running--
	q.slow = took > confirmOverlapAfter
	if len(q.waiting) > 0 { // The loop cannot close while connections wait.
		l.poller.Wake()
	}
}

// answerReads answers the reads that shared a confirmation. The backend's goroutine must not wait for the state
// machine: it also receives a follower's other responses, and the follower would be taken for unreachable.
func (l *eventLoop) answerReads(waiting []*conn, err error) {
	onBackend := len(waiting) <= callbackConnsMax
	for _, c := range waiting {
		if err == nil && c.tryReads(true, onBackend) {
			l.deliver(c)
			continue
		}
		l.offload(c, func() bool {
			leaderClock, err := true, err
			if err != nil { // there may be another leader
				leaderClock, err = c.confirm()
			}
			c.endReads(c.ev.since, leaderClock, err)
			return c.send()
		})
	}
}
