package workload

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	appendSlots        = 2
	appendKeys         = 8   // keys per group; a transaction stays within one group
	appendTxnsPerGroup = 500 // transactions per group, which gives about 100 elements per key
	appendSteps        = 4   // the most operations in a transaction
)

// listAppend reads and appends to lists in multi-key transactions, which must be strictly serializable.
type listAppend struct {
	*run
	groups *keyRotation[check.Txn]
	value  atomic.Int64

	mu      sync.Mutex
	retired map[int]*retiredGroup
}

// retiredGroup is a retired group. It holds the history until that is checked, and afterwards only the last values.
type retiredGroup struct {
	txns []check.Txn
	last []fingerprint
	open bool // a transaction of unknown outcome may still take effect
}

// fingerprint identifies the contents of a list.
type fingerprint struct {
	bytes int
	sum   uint64
}

func fingerprintOf(text string) fingerprint {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text))
	return fingerprint{len(text), h.Sum64()}
}

func newAppend(r *run) Workload {
	groups := newKeyRotation[check.Txn](appendSlots, appendTxnsPerGroup)
	return &listAppend{run: r, groups: groups, retired: make(map[int]*retiredGroup)}
}

func (w *listAppend) group(number int) string { return w.run.key(number) }

func (w *listAppend) key(group, key int) string { return w.group(group) + ":" + strconv.Itoa(key) }

// Run implements Workload.
func (w *listAppend) Run(ctx context.Context) {
	for _, s := range w.groups.drive(ctx, w.run, w.operate, w.complete) {
		w.retired[s.number] = &retiredGroup{txns: s.ops}
	}
}

// operate runs one transaction, which is either blind or conditional on a watched read.
func (w *listAppend) operate(c *client, group int) []check.Txn {
	t := check.Txn{Client: c.id}
	if c.rng.IntN(4) == 0 {
		read := check.TxnOp{Key: c.rng.IntN(appendKeys)}
		v, span, ok := c.watch(w.key(group, read.Key))
		if !ok {
			return nil
		}
		read.Read = w.elements(w.key(group, read.Key), v)
		alone := check.Txn{Client: c.id, Span: span, Ops: []check.TxnOp{read}}
		t.Ops = w.steps(c)
		t.Ops[0] = check.TxnOp{Key: read.Key, Append: true, Value: int(w.value.Add(1))}
		w.execute(c, group, &t)
		if t.Outcome == check.Acked {
			t.Ops = slices.Insert(t.Ops, 0, read) // EXEC succeeded, so the watched read was still valid.
		}
		return []check.Txn{alone, t}
	}
	t.Ops = w.steps(c)
	w.execute(c, group, &t)
	return []check.Txn{t}
}

func (w *listAppend) steps(c *client) []check.TxnOp {
	steps := make([]check.TxnOp, 1+c.rng.IntN(appendSteps))
	for i := range steps {
		steps[i].Key = c.rng.IntN(appendKeys)
		if c.rng.IntN(2) == 0 {
			steps[i].Append, steps[i].Value = true, int(w.value.Add(1))
		}
	}
	return steps
}

// execute sends t and fills in its outcome and results.
func (w *listAppend) execute(c *client, group int, t *check.Txn) {
	cmds := make([][]string, len(t.Ops))
	for i, op := range t.Ops {
		if key := w.key(group, op.Key); op.Append {
			cmds[i] = []string{"APPEND", key, encodeElement(op.Value)}
		} else {
			cmds[i] = []string{"GET", key}
		}
	}
	replies, _, outcome, span := c.txn(cmds...)
	t.Outcome, t.Span = outcome, span
	for i, v := range replies {
		if op := &t.Ops[i]; op.Append {
			op.Length = listLength(v)
		} else {
			op.Read = w.elements(w.key(group, op.Key), v)
		}
	}
}

func (w *listAppend) elements(key string, v respclient.Value) []int {
	list, err := listElements(v)
	if err != nil {
		w.addViolations(fmt.Sprintf("append: %s holds what nobody wrote: %v", key, err))
	}
	return list
}

// complete ends a group's history with a read of all keys and queues it for checking. If the read fails, Final
// completes the history instead.
func (w *listAppend) complete(c *client, s *keyHistory[check.Txn]) {
	left := &retiredGroup{txns: s.ops}
	w.mu.Lock()
	w.retired[s.number] = left
	w.mu.Unlock()
	if !c.connect(c.ctx, c.isLeader) {
		return
	}
	t := check.Txn{Client: c.id, Ops: make([]check.TxnOp, appendKeys)}
	for k := range t.Ops {
		t.Ops[k].Key = k
	}
	w.execute(c, s.number, &t)
	if t.Outcome != check.Acked {
		return // Final reads it
	}
	w.checks <- func() {
		w.recordVerdict(check.Append(w.group(s.number), append(s.ops, t), checkTimeout))
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, txn := range left.txns {
			left.open = left.open || txn.Outcome == check.Unknown
		}
		for _, op := range t.Ops {
			left.last = append(left.last, fingerprintOf(listText(op.Read)))
		}
		left.txns = nil
	}
}

// Final implements Workload.
func (w *listAppend) Final(ctx context.Context) error {
	var keys []string
	for n := range len(w.retired) { // Group numbers are consecutive.
		for k := range appendKeys {
			keys = append(keys, w.key(n, k))
		}
	}
	call := w.now()
	return w.readOnAllNodes(ctx, keys, func(node string, from int, values []respclient.Value) {
		for i, v := range values {
			w.final(node, (from+i)/appendKeys, (from+i)%appendKeys, v.Str, check.Span{Call: call, Return: w.now()})
		}
	})
}

func (w *listAppend) final(node string, group, key int, text string, span check.Span) {
	left := w.retired[group]
	if left.last == nil {
		op := check.TxnOp{Key: key, Read: w.elements(w.key(group, key), respclient.Value{Kind: respclient.Bulk, Str: text})}
		left.txns = append(left.txns, check.Txn{Client: w.o.Clients, Span: span, Ops: []check.TxnOp{op}})
		return
	}
	last := left.last[key]
	late := left.open && len(text) > last.bytes
	if late {
		text = text[:last.bytes]
	}
	if fingerprintOf(text) != last {
		w.addViolations(fmt.Sprintf("append: %s holds %d bytes at %s in the end, which are not the %d that were read last",
			w.key(group, key), len(text), node, last.bytes))
	}
}

// Check implements Workload.
func (w *listAppend) Check() Report {
	for n, left := range w.retired {
		if left.txns != nil {
			w.recordVerdict(check.Append(w.group(n), left.txns, checkTimeout))
			left.txns = nil
		}
	}
	return w.result()
}
