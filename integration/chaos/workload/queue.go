package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	queues = 3
	// queueWait is the timeout of a blocking pop, and hangUpDelayMax is the longest wait before a worker hangs up.
	queueWait      = 300 * time.Millisecond
	hangUpDelayMax = 100 * time.Millisecond
	// deadWorkerDelay is how long the cluster may take to notice that a worker's node is gone. Until then it may still
	// serve that worker.
	deadWorkerDelay = 15 * time.Second
	// giveUpDelay is how long a node waits for the outcome of the pop of a worker that has hung up. It then closes the
	// connection although the pop may still commit, and nobody puts the job back if that node dies first.
	giveUpDelay = time.Second
	// replyDelayMax is how long a reply may be in transit.
	replyDelayMax = 200 * time.Millisecond
	// queueDeadline is set with every push, so no queue may exist without it. It is never reached.
	queueDeadline = "9000000000000"
)

// queue pushes jobs while workers block on them with BLPOP or BLMOVE, or hang up while blocked. No job may be lost or
// delivered twice. What is put back for a worker that hung up must not undo a DEL, a deadline or a move.
type queue struct {
	*run
	last atomic.Int64 // the last job number
	// deletions numbers the receipts. Each DEL first copies its queue to one, which tells what it has removed.
	deletions atomic.Int64

	mu             sync.Mutex
	pushes         [queues][]check.QueuePush
	takes          [queues][]check.QueueTake
	looks          [queues][]check.QueueLook
	moved          [queues][]int // seen in the destination
	left, finished [queues][]int // the source and the destination at the end
	read           bool          // Final has filled in left and finished
	doubts         []deletion
}

// deletion is a DEL of the first queue whose outcome is unknown.
type deletion struct {
	receipt string
	take    check.QueueTake
}

func newQueue(r *run) Workload { return &queue{run: r} }

func (w *queue) done(i int) string { return w.key(i) + ":done" }

// Run implements Workload.
func (w *queue) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		for c.begin() {
			switch i := c.rng.IntN(queues); {
			case c.id%2 == 0:
				w.push(c, i)
				if c.rng.IntN(4) == 0 {
					w.look(c, i)
				}
			case c.rng.IntN(4) == 0:
				w.hangUp(c, i)
			default:
				w.work(c, i)
			}
		}
	})
}

func (w *queue) push(c *client, i int) {
	op := check.QueuePush{Client: c.id, Element: int(w.last.Add(1))}
	_, _, op.Outcome, op.Span = c.txn(
		[]string{"RPUSH", w.key(i), strconv.Itoa(op.Element)}, []string{"PEXPIREAT", w.key(i), queueDeadline})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pushes[i] = append(w.pushes[i], op)
}

func (w *queue) took(i int, op check.QueueTake) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.takes[i] = append(w.takes[i], op)
}

// saw records what an operation found in the source, and in the destination.
func (w *queue) saw(i int, look check.QueueLook, moved ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.looks[i], w.moved[i] = append(w.looks[i], look), append(w.moved[i], moved...)
}

// look reads a queue, its deadline and the newest moved jobs. It sometimes deletes the first queue.
func (w *queue) look(c *client, i int) {
	cmds := [][]string{{"LRANGE", w.key(i), "0", "-1"}, {"PTTL", w.key(i)}, {"LRANGE", w.done(i), "-10", "-1"}}
	deletes := i == 0 && c.rng.IntN(2) == 0
	var receipt string
	if deletes {
		receipt = fmt.Sprint(w.key(i), ":receipt:", w.deletions.Add(1))
		cmds = append(cmds, []string{"COPY", w.key(i), receipt}, []string{"DEL", w.key(i)})
	}
	replies, executed, outcome, span := c.txn(cmds...)
	if !executed {
		if deletes && outcome == check.Unknown {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.doubts = append(w.doubts, deletion{receipt, check.QueueTake{Client: c.id, Span: span}})
		}
		return
	}
	if replies[1].Int == -1 {
		c.addViolations(fmt.Sprintf("queue %s: DEADLINE LOST: client %d found none %s", w.key(i), c.id, span))
	}
	found := w.numbers(w.key(i), replies[0])
	look := check.QueueLook{Client: c.id, Elements: found, Deleted: deletes, Span: span}
	w.saw(i, look, w.numbers(w.done(i), replies[2])...)
	for n := 0; deletes && n < len(found); n++ {
		w.took(i, check.QueueTake{Client: c.id, Element: found[n], Span: span})
	}
	if deletes && len(found) > 0 {
		c.write("DEL", receipt)
	}
}

func (r *run) numbers(key string, list respclient.Value) []int {
	elements := make([]int, len(list.Elems))
	for i, v := range list.Elems {
		elements[i] = int(r.number(key, v))
	}
	return elements
}

// work waits for a job. BLMOVE counts as no take, because the job is always in one of the two lists.
func (w *queue) work(c *client, i int) {
	timeout := strconv.FormatFloat(queueWait.Seconds(), 'f', -1, 64)
	if c.rng.IntN(2) == 0 {
		if v, _, span := c.write("BLMOVE", w.key(i), w.done(i), "LEFT", "RIGHT", timeout); v.Str != "" {
			job := int(w.number(w.key(i), v))
			w.saw(i, check.QueueLook{Client: c.id, Elements: []int{job}, Span: span}, job)
		}
		return
	}
	v, outcome, span := c.write("BLPOP", w.key(i), timeout)
	op := check.QueueTake{Client: c.id, Span: span, Element: w.element(v), InDoubt: outcome == check.Unknown}
	if op.Element != 0 {
		w.saw(i, check.QueueLook{Client: c.id, Elements: []int{op.Element}, Span: span})
	}
	if op.InDoubt {
		op.Call, op.Return = 0, op.Return+int64(deadWorkerDelay) // The job may have been pushed long ago.
	}
	w.took(i, op)
}

// element returns the job in a BLPOP reply, or 0.
func (w *queue) element(v respclient.Value) int {
	if len(v.Elems) != 2 {
		return 0
	}
	return int(w.number(v.Elems[0].Str, v.Elems[1]))
}

// hangUp blocks and then half-closes the connection, like a restarting worker, and reads any remaining reply. A
// job pushed after the server has closed the connection must not go to this worker.
func (w *queue) hangUp(c *client, i int) {
	// The proxy takes a half-closed connection for a closed one, and has no node of which alive could tell.
	if c.usesProxy() || !c.connect(c.ctx, c.isLeader) {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	nc, err := c.dialAndLogIn(ctx, c.portOf(c.addr))
	if err != nil {
		return
	}
	conn := respclient.NewConn(nc)
	defer conn.Close()
	op := check.QueueTake{Client: c.id, Span: check.Span{Call: c.now()}}
	var v respclient.Value
	wait, moves := []string{"BLPOP", w.key(i), "0"}, c.rng.IntN(3) == 0
	if moves {
		wait = []string{"BLMOVE", w.key(i), w.done(i), "LEFT", "RIGHT", "0"}
	}
	if err = conn.Send(wait...); err == nil {
		conn.Timeout = time.Millisecond + time.Duration(c.rng.Int64N(int64(hangUpDelayMax)))
		v, err = conn.Receive() // A job that is already queued arrives at once.
	}
	waited := errors.Is(err, os.ErrDeadlineExceeded)
	hungUp := time.Now()
	if waited {
		op.Call, conn.Timeout = c.now()-int64(replyDelayMax), shortTimeout
		if err = closeWrite(nc); err == nil {
			v, err = conn.Receive()
		}
	}
	op.Return, op.Element = c.now(), w.element(v)
	op.InDoubt = err != nil || v.IsError() && c.outcomeOf(v, wait) == check.Unknown
	withdrawn := waited && errors.Is(err, io.EOF) && time.Since(hungUp) < giveUpDelay
	if op.InDoubt && !(withdrawn && c.alive()) { // The node is down, unreachable or unsure.
		op.Call, op.Return = 0, op.Return+int64(deadWorkerDelay)
	}
	c.countRead(err == nil && !v.IsError())
	if !moves {
		w.took(i, op)
	}
}

// alive reports whether the client's node still answers. The connections of a killed node end in EOF too, possibly
// after it has committed a pop.
func (c *client) alive() bool {
	_, _, err := c.exchange([]string{"ROLE"})
	return err == nil
}

func closeWrite(nc net.Conn) error {
	half, ok := nc.(interface{ CloseWrite() error })
	if !ok {
		return errors.New("the connection can't be closed in one direction")
	}
	return half.CloseWrite()
}

// Final implements Workload.
func (w *queue) Final(ctx context.Context) error {
	c := newClient(ctx, w.run, w.o.Clients)
	defer c.close()
	for i := range queues {
		var err error
		begin := c.now()
		if w.left[i], err = w.list(c, w.key(i)); err != nil {
			return err
		}
		w.saw(i, check.QueueLook{Client: c.id, Elements: w.left[i], Span: check.Span{Call: begin, Return: c.now()}})
		if w.finished[i], err = w.list(c, w.done(i)); err != nil {
			return err
		}
	}
	for _, d := range w.doubts {
		removed, err := w.list(c, d.receipt)
		if err != nil {
			return err
		}
		for _, d.take.Element = range removed {
			w.took(0, d.take)
		}
	}
	w.read = true
	return nil
}

// list reads an entire list, retrying until it gets a reply.
func (r *run) list(c *client, key string) ([]int, error) {
	for c.connect(c.ctx, c.isLeader) {
		if v, _, ok := c.query("LRANGE", key, "0", "-1"); ok {
			return r.numbers(key, v), nil
		}
	}
	return nil, fmt.Errorf("%s: %s can't be read: %w", r.name, key, context.Cause(c.ctx))
}

// Check implements Workload.
func (w *queue) Check() Report {
	out := w.result()
	for i := 0; w.read && i < queues; i++ {
		out.Violations = slices.Concat(out.Violations,
			check.Queue(w.key(i), w.pushes[i], w.takes[i], slices.Concat(w.left[i], w.finished[i])),
			check.QueueReturns(w.key(i), w.pushes[i], w.looks[i]),
			check.QueueMoves(w.key(i), w.moved[i], w.finished[i]))
	}
	return out
}
