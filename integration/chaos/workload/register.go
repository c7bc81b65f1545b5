package workload

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	registerSlots = 5
	// registerOpsPerKey is the number of operations per key. A CAS records two, so a history stays under 1,000.
	registerOpsPerKey = 450
)

// register runs GET, SET and compare-and-set on registers, whose histories must be linearizable.
type register struct {
	*run
	keys  *keyRotation[check.RegisterOp]
	value atomic.Int64 // the last value written; all values are unique

	mu      sync.Mutex
	retired map[int]*retiredRegister
}

// retiredRegister is a retired register. It holds the history until that is checked, and afterwards only the possible
// final values.
type retiredRegister struct {
	ops  []check.RegisterOp
	last []int64
}

func newRegister(r *run) Workload {
	keys := newKeyRotation[check.RegisterOp](registerSlots, registerOpsPerKey)
	return &register{run: r, keys: keys, retired: make(map[int]*retiredRegister)}
}

// Run implements Workload.
func (w *register) Run(ctx context.Context) {
	for _, s := range w.keys.drive(ctx, w.run, w.operate, w.complete) {
		w.retired[s.number] = &retiredRegister{ops: s.ops}
	}
}

func (w *register) operate(c *client, number int) []check.RegisterOp {
	key := w.key(number)
	op := check.RegisterOp{Client: c.id}
	switch n := c.rng.IntN(10); {
	case n < 4:
		return w.get(c, key)
	case n < 7:
		op.Kind, op.Value = check.Set, w.value.Add(1)
		_, op.Outcome, op.Span = c.write("SET", key, strconv.FormatInt(op.Value, 10))
		return []check.RegisterOp{op}
	}
	return w.cas(c, key)
}

func (w *register) get(c *client, key string) []check.RegisterOp {
	v, span, ok := c.query("GET", key)
	if !ok {
		return nil
	}
	return []check.RegisterOp{{Client: c.id, Value: w.number(key, v), Span: span}}
}

// cas reads a watched key and sets it in a transaction. The read is recorded as a separate operation.
func (w *register) cas(c *client, key string) []check.RegisterOp {
	v, span, ok := c.watch(key)
	if !ok {
		return nil
	}
	get := check.RegisterOp{Client: c.id, Value: w.number(key, v), Span: span}
	set := check.RegisterOp{Client: c.id, Kind: check.CAS, Old: get.Value, Value: w.value.Add(1)}
	_, _, set.Outcome, set.Span = c.txn([]string{"SET", key, strconv.FormatInt(set.Value, 10)})
	return []check.RegisterOp{get, set}
}

// complete ends a history with a read and queues it for checking. If the read fails, Final completes the history
// instead.
func (w *register) complete(c *client, s *keyHistory[check.RegisterOp]) {
	left := &retiredRegister{ops: s.ops}
	w.mu.Lock()
	w.retired[s.number] = left
	w.mu.Unlock()
	if !c.connect(c.ctx, c.isLeader) {
		return
	}
	end := w.get(c, w.key(s.number))
	if len(end) == 0 {
		return // Final reads it
	}
	w.checks <- func() {
		w.recordVerdict(check.Register(w.key(s.number), append(s.ops, end...), checkTimeout))
		w.mu.Lock()
		defer w.mu.Unlock()
		left.ops, left.last = nil, lastValues(s.ops, end[0].Value)
	}
}

// lastValues returns the possible final values: the one last read, and those of writes with unknown outcome.
func lastValues(ops []check.RegisterOp, read int64) []int64 {
	values := []int64{read}
	for i := range ops {
		if ops[i].Outcome == check.Unknown {
			values = append(values, ops[i].Value)
		}
	}
	return values
}

// Final implements Workload. Its reads complete the histories that have not been checked yet.
func (w *register) Final(ctx context.Context) error {
	keys := w.firstKeys(len(w.retired))
	call := w.now()
	return w.readOnAllNodes(ctx, keys, func(node string, from int, values []respclient.Value) {
		for i, v := range values {
			n, key := w.number(keys[from+i], v), keys[from+i]
			left := w.retired[from+i]
			switch {
			case left.last == nil:
				span := check.Span{Call: call, Return: w.now()}
				left.ops = append(left.ops, check.RegisterOp{Client: w.o.Clients, Value: n, Span: span})
			case !slices.Contains(left.last, n):
				w.addViolations("register " + key + ": LOST: " + node + " holds " + v.Text() + " in the end, after " +
					strconv.FormatInt(left.last[0], 10) + " was read last")
			}
		}
	})
}

// Check implements Workload.
func (w *register) Check() Report {
	for n, left := range w.retired {
		if left.last == nil {
			w.recordVerdict(check.Register(w.key(n), left.ops, checkTimeout))
			left.last = lastValues(nil, 0)
		}
	}
	return w.result()
}
