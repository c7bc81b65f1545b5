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
	appendSlotsMin     = 2   // groups in use at a time
	appendSlotClients  = 4   // More clients get more groups, because the search of check.Append grows with their number.
	appendKeys         = 8   // keys per group; a transaction stays within one group
	appendTxnsPerGroup = 500 // transactions per group, which gives about 100 elements per key
	appendSteps        = 4   // the most operations in a transaction
)

// listAppend reads and appends to lists in multi-key transactions, which must be strictly serializable.
type listAppend struct {
	*run
	groups *keyRotation[check.Txn]
	value  atomic.Int64
	elle   elleHistory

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
	groups := newKeyRotation[check.Txn](max(appendSlotsMin, r.o.Clients/appendSlotClients), appendTxnsPerGroup)
	groups.operations = func(c *client) int {
		if c.sharesConnection() {
			return appendBurstTxns
		}
		return 1
	}
	return &listAppend{
		run: r, groups: groups, retired: make(map[int]*retiredGroup), elle: elleHistory{out: r.o.Elle, now: r.now},
	}
}

func (w *listAppend) group(number int) string { return w.run.key(number) }

func (w *listAppend) key(group, key int) string { return w.group(group) + ":" + strconv.Itoa(key) }

// Run implements Workload.
func (w *listAppend) Run(ctx context.Context) {
	for _, s := range w.groups.drive(ctx, w.run, w.operate, w.complete) {
		w.retired[s.number] = &retiredGroup{txns: s.ops}
	}
}

// operate runs a burst on a shared connection, or else one transaction, which is blind or depends on a watched read.
func (w *listAppend) operate(c *client, group int) []check.Txn {
	switch {
	case c.sharesConnection():
		return w.share(c, group)
	case c.rng.IntN(4) == 0:
		return w.appendIfUnchanged(c, group)
	case c.o.StaleReads && c.rng.IntN(2) == 0:
		return []check.Txn{w.read(c, group, func(key string) (respclient.Value, check.Span, bool) {
			return c.query("GET", key)
		})}
	}
	return []check.Txn{w.execute(c, group, nil, w.steps(c))}
}

// appendIfUnchanged watches and reads a key, and then runs a transaction that begins with an append to that key.
func (w *listAppend) appendIfUnchanged(c *client, group int) []check.Txn {
	watched := w.read(c, group, c.watch)
	if watched.Outcome != check.Acked {
		return nil
	}
	ops := w.steps(c)
	ops[0] = check.TxnOp{Key: watched.Ops[0].Key, Append: true, Value: int(w.value.Add(1))}
	return []check.Txn{watched, w.execute(c, group, watched.Ops, ops)}
}

// read reads a random key by calling get. A read that fails has no effect, and so counts as refused.
func (w *listAppend) read(c *client, group int, get func(key string) (respclient.Value, check.Span, bool)) check.Txn {
	t := check.Txn{Client: c.id, Outcome: check.Refused, Ops: []check.TxnOp{{Key: c.rng.IntN(appendKeys)}}}
	call := w.elle.invoke(c, group, t.Ops)
	if v, span, ok := get(w.key(group, t.Ops[0].Key)); ok {
		t.Outcome, t.Span = check.Acked, span
		w.fillIn(group, t.Ops, []respclient.Value{v})
	}
	w.elle.complete(call, t.Outcome, t.Ops)
	return t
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

// execute sends ops in MULTI and EXEC. watched are the reads that the client has made under WATCH. If EXEC succeeds,
// their results were still valid, so they count as the first steps of the transaction.
func (w *listAppend) execute(c *client, group int, watched, ops []check.TxnOp) check.Txn {
	t := check.Txn{Client: c.id, Ops: slices.Concat(watched, ops)}
	call := w.elle.invoke(c, group, t.Ops)
	replies, _, outcome, span := c.txn(w.commands(group, ops)...)
	t.Outcome, t.Span = outcome, span
	w.fillIn(group, t.Ops[len(watched):], replies)
	w.elle.complete(call, t.Outcome, t.Ops)
	return t
}

func (w *listAppend) commands(group int, ops []check.TxnOp) [][]string {
	cmds := make([][]string, len(ops))
	for i, op := range ops {
		if key := w.key(group, op.Key); op.Append {
			cmds[i] = []string{"APPEND", key, encodeElement(op.Value)}
		} else {
			cmds[i] = []string{"GET", key}
		}
	}
	return cmds
}

// fillIn gives ops the results in their replies.
func (w *listAppend) fillIn(group int, ops []check.TxnOp, replies []respclient.Value) {
	for i, v := range replies {
		if op := &ops[i]; op.Append {
			op.Length = listLength(v)
		} else {
			op.Read = w.elements(w.key(group, op.Key), v)
		}
	}
}

// readGroup reads all keys of a group in one transaction.
func (w *listAppend) readGroup(c *client, group int) check.Txn {
	ops := make([]check.TxnOp, appendKeys)
	for k := range ops {
		ops[k].Key = k
	}
	return w.execute(c, group, nil, ops)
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
	t := w.readGroup(c, s.number)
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
	if err := w.endElleHistory(ctx); err != nil {
		return err
	}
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

// endElleHistory reads every group once more. Without these reads, Elle could not see that a fault has destroyed
// lists which the clients had already left.
func (w *listAppend) endElleHistory(ctx context.Context) error {
	if w.o.Elle == nil {
		return nil
	}
	c := newClient(ctx, w.run, w.o.Clients)
	defer c.close()
	for group := 0; group < len(w.retired); {
		if !c.connect(ctx, c.isLeader) {
			return fmt.Errorf("%s: %s cannot be read: %w", w.name, w.group(group), context.Cause(ctx))
		}
		if w.readGroup(c, group).Outcome == check.Acked {
			group++
		}
	}
	return nil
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
