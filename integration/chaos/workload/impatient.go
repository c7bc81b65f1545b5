package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// returnDelayMax is how long the proxy of a healed cluster may take to put back what no worker has received.
const returnDelayMax = 15 * time.Second

// impatient has producers and workers behind the proxy that give up after one second, as redis-rb does
// (docs/adr/0099). A producer then sends its job once more. No job may be lost or delivered twice, unless the proxy
// that had it has died.
type impatient struct {
	*run
	last, resent atomic.Int64

	mu     sync.Mutex
	pushes []check.QueuePush
	takes  []check.QueueTake
	// unanswered has the pops that got no reply, by the address of their proxy.
	unanswered map[string][]check.QueueTake
}

func newImpatient(r *run) Workload {
	return &impatient{run: r, unanswered: map[string][]check.QueueTake{}}
}

// Run implements Workload.
func (w *impatient) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		for c.pace.wait(ctx) {
			if c.id%2 == 0 {
				w.produce(c, c.proxy())
			} else {
				w.work(c, c.proxy())
			}
		}
	})
}

// askBriefly sends a command on a new connection. When the time is up, the client closes only its own direction, and
// so still gets a reply that had already left the proxy.
func (c *client) askBriefly(proxy string, words ...string) (reply respclient.Value, timedOut bool, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	nc, err := c.dialAndLogIn(ctx, proxy)
	if err != nil {
		sleep(c.ctx, retryPause)
		return reply, false, errNotSent
	}
	conn := respclient.NewConn(nc)
	defer conn.Close()
	conn.Timeout = shortTimeout
	if reply, err = conn.Do(words...); !errors.Is(err, os.ErrDeadlineExceeded) {
		return reply, false, err
	}
	if err = closeWrite(nc); err == nil {
		reply, err = conn.Receive()
	}
	return reply, err != nil, err
}

func (w *impatient) produce(c *client, proxy string) {
	op := check.QueuePush{Client: c.id, Element: int(w.last.Add(1)), Outcome: check.Unknown, Span: check.Span{Call: c.now()}}
	push := []string{"RPUSH", w.key(0), strconv.Itoa(op.Element)}
	reply, timedOut, err := c.askBriefly(proxy, push...)
	if timedOut {
		w.resent.Add(1)
		reply, _, err = c.askBriefly(proxy, push...)
	}
	if err == nil && (!timedOut || !reply.IsError()) { // A refusal of the second try says nothing of the first.
		op.Outcome = c.outcomeOf(reply, push)
	}
	op.Return = c.now()
	c.countWrite(op.Outcome)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pushes = append(w.pushes, op)
}

func (w *impatient) work(c *client, proxy string) {
	pop := []string{"LPOP", w.key(0)}
	if c.rng.IntN(2) == 0 {
		pop = []string{"BRPOP", w.key(0), "0.3"}
	}
	op := check.QueueTake{Client: c.id, Span: check.Span{Call: c.now()}}
	reply, _, err := c.askBriefly(proxy, pop...)
	op.Return = c.now()
	if len(reply.Elems) == 2 {
		reply = reply.Elems[1]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case errors.Is(err, errNotSent):
	case err != nil, reply.IsError():
		w.unanswered[proxy] = append(w.unanswered[proxy], op)
	case !reply.IsNull():
		op.Element = int(w.number(w.key(0), reply))
		w.takes = append(w.takes, op)
	}
}

// Final implements Workload.
func (w *impatient) Final(ctx context.Context) error {
	c := newClient(ctx, w.run, w.o.Clients)
	defer c.close()
	for proxy, pops := range w.unanswered {
		lives := slices.ContainsFunc(w.o.Proxies, func(addr func() string) bool { return addr() == proxy })
		for _, op := range pops {
			op.InDoubt, op.Call, op.Return = !lives, 0, op.Return+int64(deadWorkerDelay)
			w.takes = append(w.takes, op)
		}
	}
	for end := time.Now().Add(returnDelayMax); ; sleep(ctx, 10*retryPause) {
		left, err := w.list(c, w.key(0))
		if err != nil {
			return err
		}
		if violations := check.Queue(w.key(0), w.pushes, w.takes, left); len(violations) == 0 || time.Now().After(end) {
			w.addViolations(violations...)
			return nil
		}
	}
}

// Check implements Workload.
func (w *impatient) Check() Report {
	report, abandoned := w.result(), 0
	for _, pops := range w.unanswered {
		abandoned += len(pops)
	}
	report.Details = fmt.Sprintf("%d jobs were sent again, and %d pops got no reply", w.resent.Load(), abandoned)
	return report
}
