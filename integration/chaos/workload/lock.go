package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	locks             = 3
	leaseMin          = 200 * time.Millisecond
	leaseMax          = time.Second
	holdShort         = 20 * time.Millisecond // the usual upper bound on holding a lock
	holdToExpiryEvery = 8                     // One lease in this many is held until it expires.
)

// lock acquires leases with SET NX PX and a fencing token, and releases those that it still holds.
type lock struct {
	*run

	mu    sync.Mutex
	holds [locks][]check.Hold
}

func newLock(r *run) Workload { return &lock{run: r} }

// fence returns the key of the counter that issues a lock's fencing tokens.
func (w *lock) fence(i int) string { return w.key(i) + ":fence" }

// Run implements Workload.
func (w *lock) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		for n := 0; c.begin(); n++ {
			w.operate(c, c.rng.IntN(locks), fmt.Sprintf("%d.%d", c.id, n))
		}
	})
}

// operate tries to acquire lock i under the given holder name, and then releases it.
func (w *lock) operate(c *client, i int, name string) {
	lease := leaseMin + time.Duration(c.rng.Int64N(int64(leaseMax-leaseMin)))
	replies, executed, _, span := c.txn(
		[]string{"SET", w.key(i), name, "NX", "PX", millis(lease)},
		[]string{"INCR", w.fence(i)})
	if !executed || replies[0].IsNull() {
		return // The lock is taken, or the transaction was not acknowledged.
	}
	h := check.Hold{Client: c.id, Token: replies[1].Int, Asked: span.Call, From: span.Return}
	h.Until = span.Call + lease.Milliseconds()*int64(time.Millisecond)
	time.Sleep(w.holdFor(c, lease)) // This is short, so the end of the run need not interrupt it.
	if back := w.release(c, i, name, h.Until); back > 0 {
		h.Until = min(h.Until, back)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.holds[i] = append(w.holds[i], h)
}

func (w *lock) holdFor(c *client, lease time.Duration) time.Duration {
	if c.rng.IntN(holdToExpiryEvery) == 0 {
		return lease
	}
	return time.Duration(c.rng.Int64N(int64(holdShort)))
}

// release deletes the lock if name still holds it. It returns the time just before the DEL, or 0 if none was sent.
func (w *lock) release(c *client, i int, name string, until int64) int64 {
	if !c.connect(c.ctx, c.isLeader) {
		return 0
	}
	v, span, ok := c.watch(w.key(i))
	if !ok {
		return 0
	}
	if v.Str != name {
		if !w.o.ClockJumps && span.Return < until-check.LockSlack {
			w.addViolations(fmt.Sprintf("lock %s: client %d holds it as %s, but %q stands there %s before the lease ends",
				w.key(i), c.id, name, v.Str, time.Duration(until-span.Return)))
		}
		c.unwatch()
		return 0
	}
	begin := w.now()
	c.txn([]string{"DEL", w.key(i)})
	return begin
}

// Final implements Workload.
func (w *lock) Final(ctx context.Context) error {
	keys := make([]string, locks)
	for i := range keys {
		keys[i] = w.fence(i)
	}
	return w.readOnAllNodes(ctx, keys, func(node string, _ int, values []respclient.Value) {
		for i, v := range values {
			highest := w.number(keys[i], v)
			for _, h := range w.holds[i] {
				if h.Token > highest {
					w.addViolations(fmt.Sprintf("lock %s: LOST: %s has given out %d fencing tokens in the end, and %s",
						w.key(i), node, highest, h))
					break
				}
			}
		}
	})
}

// Check implements Workload.
func (w *lock) Check() Report {
	out := w.result()
	for i := range w.holds {
		out.Violations = append(out.Violations, check.Lock(w.key(i), w.holds[i], w.o.ClockJumps)...)
	}
	return out
}
