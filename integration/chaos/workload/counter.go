package workload

import (
	"context"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const counterSlots = 3

// counter increments counters by amounts that identify the client. See check.Counter.
type counter struct {
	*run
	keys *keyRotation[check.CounterOp]

	mu     sync.Mutex
	totals map[int]check.CounterTotals
}

func newCounter(r *run) Workload {
	keys := newKeyRotation[check.CounterOp](counterSlots, check.CounterOpsMax)
	return &counter{run: r, keys: keys, totals: make(map[int]check.CounterTotals)}
}

// Run implements Workload.
func (w *counter) Run(ctx context.Context) {
	for _, s := range w.keys.drive(ctx, w.run, w.operate, w.complete) {
		w.checkHistory(s)
	}
}

func (w *counter) operate(c *client, number int) []check.CounterOp {
	key := w.key(number)
	op := check.CounterOp{Client: c.id, Class: c.id % check.CounterClasses}
	c.polls = c.id%2 == 0 && !c.usesStandalonePort() && !c.usesProxy() && !c.sharded()
	var v respclient.Value
	// A client that has come back may be at any follower by now, whose reads may be local.
	switch op.Read = c.rng.IntN(4) == 0 && !c.cameBack; {
	case op.Read:
		var ok bool
		if v, op.Span, ok = c.query("GET", key); !ok {
			return nil
		}
	case op.Class == 0:
		v, op.Outcome, op.Span = c.write("INCR", key)
	default:
		v, op.Outcome, op.Span = c.write("INCRBY", key, strconv.FormatInt(check.CounterDelta(op.Class), 10))
	}
	if op.Outcome == check.Acked {
		op.Value = w.number(key, v)
	}
	return []check.CounterOp{op}
}

func (w *counter) complete(_ *client, s *keyHistory[check.CounterOp]) {
	w.checks <- func() { w.checkHistory(s) }
}

func (w *counter) checkHistory(s *keyHistory[check.CounterOp]) {
	violations, totals := check.Counter(w.key(s.number), s.ops)
	w.addViolations(violations...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.totals[s.number] = totals
}

// Final implements Workload.
func (w *counter) Final(ctx context.Context) error {
	keys := w.firstKeys(len(w.totals))
	return w.readOnAllNodes(ctx, keys, func(node string, from int, values []respclient.Value) {
		for i, v := range values {
			key := keys[from+i]
			w.addViolations(w.totals[from+i].Final(key, node, w.number(key, v))...)
		}
	})
}

// Check implements Workload.
func (w *counter) Check() Report { return w.result() }
