package workload

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// sessionReads is the most reads on one connection before the reader switches nodes.
const sessionReads = 500

// monotonic has one client increment two counters atomically, while each other client reads them from a single node.
// If there is a proxy, a second client writes too.
type monotonic struct {
	*run
	a, b        string
	sent, acked atomic.Int64

	mu      sync.Mutex
	checker check.Monotonic
}

func newMonotonic(r *run) Workload {
	if r.o.Clients == 1 {
		r.o.Clients = 2 // a writer and a reader
	}
	return &monotonic{run: r, a: r.prefix + "a", b: r.prefix + "b"}
}

// Run implements Workload.
func (w *monotonic) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		if c.id == 0 {
			w.write(c)
			return
		}
		if len(w.o.Proxies) > 0 && c.id <= standaloneEvery && (uint64(c.id)+w.o.Seed)%standaloneEvery == 2 {
			w.writeEagerly(c) // This client uses neither the proxy nor a standalone port.
			return
		}
		for number := 0; c.connect(ctx, anyNode); number++ {
			w.session(c, number)
			c.disconnect()
			c.turn += 1 + c.rng.IntN(2)
		}
	})
}

func (w *monotonic) write(c *client) {
	for c.begin() {
		w.increment(c)
	}
}

// eagerTimeout is less than the proxy takes to learn of a new leader.
const eagerTimeout = 40 * time.Millisecond

// writeEagerly writes at a new leader while the proxy still reads at the old one.
func (w *monotonic) writeEagerly(c *client) {
	for c.begin() {
		c.conn.Timeout = eagerTimeout
		if !w.increment(c) {
			c.disconnect()
			c.turn++
		}
	}
}

func (w *monotonic) increment(c *client) (acked bool) {
	w.sent.Add(1)
	_, acked, _, _ = c.txn([]string{"INCR", w.a}, []string{"INCR", w.b})
	if acked {
		w.acked.Add(1)
	}
	return acked
}

// session reads on one connection. If the node was the leader at the start, the reads must also be linearizable.
func (w *monotonic) session(c *client, number int) {
	s := &check.Session{Client: c.id, Number: number, Node: c.addr}
	// exchange disconnects on an error, so a late reply cannot be mistaken for that of a read.
	role, _, err := c.exchange([]string{"ROLE"})
	if err != nil {
		return
	}
	leading := isMaster(role[0])
	if w.sharded() && !leading {
		if _, _, err := c.exchange([]string{"READONLY"}); err != nil {
			return
		}
	}
	for i := 0; i < sessionReads && c.conn != nil && c.pace.wait(c.ctx); i++ {
		r := check.MonotonicRead{}
		if leading {
			r.Acked = w.acked.Load()
		}
		replies, span, err := c.exchange([]string{"MGET", w.a, w.b})
		v, span, ok := c.finishRead(replies, span, err, []string{"MGET"}, c.disconnect)
		if !ok {
			return
		}
		r.Sent, r.Span = w.sent.Load(), span
		r.A, r.B = w.number(w.a, v.Elems[0]), w.number(w.b, v.Elems[1])
		w.mu.Lock()
		w.checker.Read(s, r)
		w.mu.Unlock()
	}
}

// Final implements Workload.
func (w *monotonic) Final(ctx context.Context) error {
	return w.readOnAllNodes(ctx, []string{w.a, w.b}, func(node string, _ int, v []respclient.Value) {
		w.checker.Final(node, w.number(w.a, v[0]), w.number(w.b, v[1]), w.acked.Load(), w.sent.Load())
	})
}

// Check implements Workload.
func (w *monotonic) Check() Report { return w.result(w.checker.Violations()...) }
