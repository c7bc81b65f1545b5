package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/reads"
)

// dispatchReads executes reads that need no confirmation, and queues the others for one.
func (l *eventLoop) dispatchReads(c *conn) {
	mode, leaderClock := c.srv.reads.Mode(&c.Session)
	switch {
	case len(c.reads) > readRunMax:
		l.offload(c, c.flushAndSend)
	case mode == reads.Round && c.link.ReadQuorum() != 0:
		l.proxied.Collect(c)
	case mode == reads.Round:
		l.rounds.Collect(c)
	case mode == reads.Lease && !l.srv.backend.LeaseHolds():
		l.leases.Collect(c)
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
	for i := range c.reads[:c.run.done] {
		c.pending = append(c.pending, pendingCall{spec: c.reads[i].Spec, args: c.reads[i].Args})
	}
	c.recordCalls(time.Since(c.ev.since))
	c.clearPending()
	c.reads = slices.Delete(c.reads, 0, c.run.done)
	return len(c.reads) == 0
}

// callbackConnsMax is how many connections are answered on the backend's goroutine. More get one of their own.
const callbackConnsMax = 8

// confirm starts a confirmation if one is due. Its callback owns the connections of the batch until it has answered
// them. Close waits for all connections, and so for the callback.
func (l *eventLoop) confirm(q *reads.Queue[*conn], start func(*Server, []*conn, func(error))) {
	batch := q.NextBatch()
	if batch == nil {
		return
	}
	began := time.Now()
	start(l.srv, batch, func(err error) {
		if len(batch) > callbackConnsMax {
			go l.confirmed(q, batch, time.Since(began), err)
		} else {
			l.confirmed(q, batch, time.Since(began), err)
		}
	})
}

func confirmByRound(s *Server, _ []*conn, done func(error)) { s.backend.ConfirmReadAsync(done) }

func confirmByLease(s *Server, _ []*conn, done func(error)) {
	go func() { done(s.backend.ConfirmLease()) }()
}

// confirmByProxy makes a round after all if the proxies differ in their read quorums, as they do just after a change.
func confirmByProxy(s *Server, batch []*conn, done func(error)) {
	digest := batch[0].link.ReadQuorum()
	if slices.ContainsFunc(batch, func(c *conn) bool { return c.link.ReadQuorum() != digest }) {
		confirmByRound(s, batch, done)
		return
	}
	s.reads.PrepareForProxy(digest, done)
}

// confirmed answers a batch. It leaves the next confirmation to the reader, which first adds the reads that have
// arrived meanwhile.
func (l *eventLoop) confirmed(q *reads.Queue[*conn], batch []*conn, took time.Duration, err error) {
	l.answerReads(batch, err)
	q.Finish(took, l.poller.Wake) // The loop cannot close while connections wait.
}

// answerReads answers the reads that shared a confirmation. The backend's goroutine must not wait for the state
// machine: it also receives a follower's other responses, and the follower would be taken for unreachable.
func (l *eventLoop) answerReads(waiting []*conn, err error) {
	l.batch.Begin()
	defer l.batch.End()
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
