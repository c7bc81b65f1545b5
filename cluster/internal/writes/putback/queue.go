// Package putback hands the receipts of undelivered pops to the log, until they are applied (docs/adr/0017). The state
// machine puts each pop back only once, so a proposal whose outcome is unknown is simply repeated.
package putback

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

const (
	// queueBytesMax limits the receipts that wait. A single one may be larger.
	queueBytesMax = 64 << 20
	// proposalBytesGoal is the size at which a proposal takes no further request.
	proposalBytesGoal = 1 << 20
	retryPause        = 50 * time.Millisecond
)

var errFull = errors.New("too many popped elements wait to be put back")

// Queue holds the put-backs of one node. The node calls Run once. Any goroutine may call Add.
type Queue struct {
	propose func(...*command.Proposal)
	group   *lifecycle.Group
	log     *slog.Logger
	wake    chan struct{}

	mu       sync.Mutex
	requests []request
	bytes    int
	closed   bool
}

type request struct {
	pops  []receipt.Receipt
	bytes int
	done  chan<- error
}

// NewQueue returns an empty Queue.
func NewQueue(propose func(...*command.Proposal), group *lifecycle.Group, log *slog.Logger) *Queue {
	return &Queue{propose: propose, group: group, log: log, wake: make(chan struct{}, 1)}
}

// Add takes receipts in the order of their pops, and never blocks. The result gets nil once the log has decided on
// them, or an error if this node gives up.
func (q *Queue) Add(pops ...receipt.Receipt) <-chan error {
	done := make(chan error, 1)
	r := request{pops: pops, done: done}
	for i := range pops {
		r.bytes += pops[i].Bytes()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		q.finish([]request{r}, command.ErrClosed)
	case q.bytes > queueBytesMax:
		q.finish([]request{r}, errFull)
	default:
		q.requests, q.bytes = append(q.requests, r), q.bytes+r.bytes
		lifecycle.TrySignal(q.wake)
	}
	return done
}

// Run proposes the put-backs until the node closes.
func (q *Queue) Run() {
	for {
		if batch := q.next(); len(batch) > 0 {
			q.finish(batch, q.commit(batch))
			continue
		}
		select {
		case <-q.wake:
		case <-q.group.Closing():
			q.mu.Lock()
			defer q.mu.Unlock()
			q.closed = true
			q.finish(q.requests, command.ErrClosed)
			return
		}
	}
}

func (q *Queue) next() []request {
	q.mu.Lock()
	defer q.mu.Unlock()
	count, size := 0, 0
	for ; count < len(q.requests) && size < proposalBytesGoal; count++ {
		size += q.requests[count].bytes
	}
	batch := slices.Clone(q.requests[:count])
	q.requests, q.bytes = slices.Delete(q.requests, 0, count), q.bytes-size
	return batch
}

// commit returns once the put-backs are applied, or can never be.
func (q *Queue) commit(batch []request) error {
	for {
		p := command.NewProposal(command.Discard)
		p.Forward = true
		// The last pop goes back first. Each then belongs at the very end of its list, and frees the last position of its
		// link.
		for _, r := range slices.Backward(batch) {
			for _, pop := range slices.Backward(r.pops) {
				p.AddCall(pop.DB, pop.Call())
			}
		}
		q.propose(p)
		select {
		case <-p.Done:
		case <-q.group.Closing():
			return command.ErrClosed
		}
		if p.Outcome == command.Applied || errors.Is(p.Err, command.ErrTooLarge) {
			return p.Err
		}
		if !lifecycle.Sleep(retryPause, q.group.Closing(), nil) {
			return command.ErrClosed
		}
	}
}

func (q *Queue) finish(requests []request, err error) {
	for _, r := range requests {
		if err != nil {
			q.log.Warn("popped elements have reached no client, and may not have been put back", "pops", len(r.pops), "err", err)
		}
		r.done <- err
	}
}
