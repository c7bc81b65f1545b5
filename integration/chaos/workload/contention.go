package workload

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	contentionSlots     = 4
	contentionOpsPerKey = 300
	// contentionPeekOdds makes one operation in this many a read.
	contentionPeekOdds = 8
)

// contention has locks that are mostly held and queues that are mostly empty. So most of its writes change nothing, and
// the leader serves them without the log (docs/adr/0094). Even keys are locks, and odd keys are queues. The history of
// each key, which has some reads too, must be linearizable.
type contention struct {
	*run
	keys  *keyRotation[check.ContentionOp]
	value atomic.Int64 // the last value written; all values are unique
	// unfinished has the histories of the keys that were in use when the run ended.
	unfinished []*keyHistory[check.ContentionOp]
}

func newContention(r *run) Workload {
	return &contention{run: r, keys: newKeyRotation[check.ContentionOp](contentionSlots, contentionOpsPerKey)}
}

// Run implements Workload.
func (w *contention) Run(ctx context.Context) {
	w.unfinished = w.keys.drive(ctx, w.run, w.operate, func(_ *client, h *keyHistory[check.ContentionOp]) {
		w.checks <- func() { w.checkHistory(h) }
	})
}

func (w *contention) operate(c *client, number int) []check.ContentionOp {
	key, isLock := w.key(number), number%2 == 0
	if c.rng.IntN(contentionPeekOdds) == 0 {
		return w.peek(c, key, isLock)
	}
	op := check.ContentionOp{Client: c.id, Kind: check.Take}
	var words []string
	switch rare := c.rng.IntN(4) == 0; {
	case isLock && rare:
		words = []string{"GETDEL", key}
	case isLock:
		op.Kind = check.Claim
		op.Value = w.value.Add(1)
		words = []string{"SET", key, strconv.FormatInt(op.Value, 10), "NX"}
	case rare:
		op.Kind = check.Push
		op.Value = w.value.Add(1)
		words = []string{"RPUSH", key, strconv.FormatInt(op.Value, 10)}
	default:
		op.Revocable = true
		words = []string{"LPOP", key}
	}
	var reply respclient.Value
	reply, op.Outcome, op.Span = c.write(words...)
	if op.Outcome == check.Acked {
		op.InVain = reply.IsNull()
		if op.Kind == check.Take {
			op.Value = w.number(key, reply)
		}
	}
	return []check.ContentionOp{op}
}

// peek reads the holder of a lock, or the first job of a queue.
func (w *contention) peek(c *client, key string, isLock bool) []check.ContentionOp {
	words := []string{"LINDEX", key, "0"}
	if isLock {
		words = []string{"GET", key}
	}
	reply, span, ok := c.query(words...)
	if !ok {
		return nil
	}
	return []check.ContentionOp{{Client: c.id, Kind: check.Peek, Outcome: check.Acked, Value: w.number(key, reply), Span: span}}
}

func (w *contention) checkHistory(h *keyHistory[check.ContentionOp]) {
	w.recordVerdict(check.Contention(w.key(h.number), h.ops, checkTimeout))
}

// Final implements Workload. It reads nothing, because each value is soon taken, and the history shows a lost one.
func (w *contention) Final(context.Context) error { return nil }

// Check implements Workload.
func (w *contention) Check() Report {
	for _, h := range w.unfinished {
		w.checkHistory(h)
	}
	return w.result()
}
