// Package slotstats implements CLUSTER SLOT-STATS. Any goroutine may use Counters, without a lock. A Query belongs to
// the goroutine that made it.
package slotstats

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Counters counts what this node's clients have asked of each slot.
type Counters struct {
	CPU, Net bool // which metrics are shown
	slots    [slots.Count]struct{ nanos, in, out atomic.Int64 }
}

// Add charges one command to a slot.
func (t *Counters) Add(slot int, took time.Duration, in, out int64) {
	t.slots[slot].nanos.Add(int64(took))
	t.slots[slot].in.Add(in)
	t.slots[slot].out.Add(out)
}

// metric is a column of CLUSTER SLOT-STATS: a value for each slot.
type metric struct {
	name   string
	values []int64
}

// metrics copies the counters that are shown, behind a key-count that is still zero. t may be nil.
func (t *Counters) metrics() (all []metric) {
	add := func(name string, value func(slot int) int64) {
		m := metric{name, make([]int64, slots.Count)}
		for slot := range m.values {
			m.values[slot] = value(slot)
		}
		all = append(all, m)
	}
	add("key-count", func(int) int64 { return 0 })
	if t != nil && t.CPU {
		add("cpu-usec", func(slot int) int64 { return t.slots[slot].nanos.Load() / 1000 })
	}
	if t != nil && t.Net {
		add("network-bytes-in", func(slot int) int64 { return t.slots[slot].in.Load() })
		add("network-bytes-out", func(slot int) int64 { return t.slots[slot].out.Load() })
	}
	return all
}

const orderByLimit = 16 // slots that ORDERBY returns by default

// Query holds the arguments of CLUSTER SLOT-STATS, and a copy of the counters.
type Query struct {
	metrics            []metric
	first, last, limit int
	orderBy            []int64 // nil for the order of the slots
	direction          int     // 1 ascending, -1 descending
}

func parseSlotRange(from, to []byte) (q Query, errText string) {
	first, firstOK := wire.IntInRange(from, 0, slots.Count-1)
	last, lastOK := wire.IntInRange(to, 0, slots.Count-1)
	switch {
	case !firstOK || !lastOK:
		errText = topology.ErrInvalidSlot
	case first > last:
		errText = fmt.Sprintf("ERR Start slot number %d is greater than end slot number %d", first, last)
	}
	return Query{first: first, last: last, limit: last - first + 1}, errText
}

func parseSlotOrder(args [][]byte, metrics []metric) (q Query, errText string) {
	by := slices.IndexFunc(metrics, func(m metric) bool { return command.IsWord(args[0], m.name) })
	if by < 0 {
		return q, "ERR Unrecognized sort metric for ORDERBY."
	}
	q = Query{last: slots.Count - 1, limit: orderByLimit, orderBy: metrics[by].values, direction: -1}
	for i, limits, orders := 1, 0, 0; i < len(args); i++ {
		switch {
		case command.IsWord(args[i], "limit") && i+1 < len(args):
			i, limits = i+1, limits+1
			var ok bool
			if q.limit, ok = wire.IntInRange(args[i], 1, slots.Count); !ok {
				return q, "ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."
			}
		case command.IsWord(args[i], "asc"):
			q.direction, orders = 1, orders+1
		case command.IsWord(args[i], "desc"):
			orders++
		default:
			return q, command.ErrSyntax
		}
		if limits > 1 || orders > 1 {
			return q, "ERR Multiple filters of the same type are disallowed."
		}
	}
	return q, ""
}

func (q *Query) choose(owned slots.Set) []int {
	chosen := slices.Collect(owned.Intersect(slots.Range(q.first, q.last)).Slots())
	if q.orderBy != nil {
		slices.SortStableFunc(chosen, func(a, b int) int { return q.direction * cmp.Compare(q.orderBy[a], q.orderBy[b]) })
	}
	return chosen[:min(q.limit, len(chosen))]
}

// Query parses the arguments after SLOT-STATS. It returns errUsage if they match neither form. t may be nil.
func (t *Counters) Query(args [][]byte, errUsage string) (q Query, errText string) {
	metrics := t.metrics()
	switch {
	case command.IsWord(args[0], "slotsrange") && len(args) == 3:
		q, errText = parseSlotRange(args[1], args[2])
	case command.IsWord(args[0], "orderby"):
		q, errText = parseSlotOrder(args[1:], metrics)
	default:
		errText = errUsage
	}
	q.metrics = metrics
	return q, errText
}

// AddKeys adds to the metric key-count.
func (q *Query) AddKeys(slot int, n int64) { q.metrics[0].values[slot] += n }

// Write writes the reply for the slots of this shard, once all keys have been counted.
func (q *Query) Write(w *wire.Writer, owned slots.Set) {
	chosen := q.choose(owned)
	w.Array(len(chosen))
	for _, slot := range chosen {
		w.Array(2)
		w.Int(int64(slot))
		w.Map(len(q.metrics))
		for _, m := range q.metrics {
			w.BulkString(m.name)
			w.Int(m.values[slot])
		}
	}
}
