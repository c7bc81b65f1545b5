package series

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// row is the result for one series, or for a group of them.
type row struct {
	key     string
	labels  labels.Set
	samples []samples.Sample
	cells   []cell   // what a reduction has made of the samples of this row and of others in its group
	sources []string // the keys of a group
}

const (
	// keyBytes and rowBytes are the working memory for a candidate and for a row, in slices that grow.
	keyBytes = 48
	rowBytes = 256
	// candidatesMin is how many keys of each matcher are tried first.
	candidatesMin = 64
)

// rowFunc computes the row of a series.
type rowFunc func(key string, s *Series) row

// gather returns the rows of all series that a filter accepts, in the order of their keys. ok is false if the call
// has its reply, which is also the case if it was for another node.
//
// With shards, the client's node asks each shard for its share, as for a search (ADR 53), and then runs the call again
// to merge them. Only that node knows the user, so permissions are checked on the rows.
func (rd *reading) gather(c *command.Call, f labels.Filter, rowOf rowFunc) (rows []row, ok bool) {
	switch shards := rd.tx.Searches; {
	case shards != nil && shards.Shares != nil:
		rows = rd.mergeShares(shards.Shares)
	case shards != nil && shards.Share != nil:
		rd.sendShare(rd.localRows(f, rowOf))
		return nil, false
	case rd.tx.State.Slots != nil:
		rd.fail("ERR " + unicode15.ToUpper(c.Spec.Name) +
			" covers all shards, so it cannot be part of a transaction or a script")
	default:
		rows = rd.localRows(f, rowOf)
	}
	return rows, !rd.failed
}

func (rd *reading) localRows(f labels.Filter, rowOf rowFunc) (rows []row) {
	for _, key := range rd.candidates(f) {
		s := Of(peek(rd.tx, store.UnsafeBytes(key)))
		if s == nil || rd.tx.Keyspace.Hides(key) {
			continue
		}
		if !rd.afford(lookupSteps+len(f)*s.labelBytes/sketch.StepBytes, 0) {
			return nil
		}
		if f.Accepts(s.labels) && rd.afford(replySteps, rowBytes) {
			rows = append(rows, rowOf(key, s))
			if rd.afterRow != nil {
				rd.afterRow(rows)
			}
		}
	}
	return rows
}

// candidates returns the sorted keys of a matcher that has few. The index keeps no counts, so the matchers take turns
// with a growing limit, until one stays below it.
func (rd *reading) candidates(f labels.Filter) []string {
	for limit := candidatesMin; ; limit *= 2 {
		for _, m := range f {
			if !m.Selective() {
				continue
			}
			if !rd.afford(len(m.Values)*lookupSteps+limit*engine.ElementSteps, limit*keyBytes) {
				return nil
			}
			if keys := rd.tx.Keyspace.Labels().Keys(m, limit); len(keys) < limit {
				slices.Sort(keys)
				return slices.Compact(keys)
			}
			rd.tx.Repay(limit * keyBytes)
		}
	}
}

// hasCells is added to the number of labels of a row in a share that ends with cells.
const hasCells = 1 << 20

// A share is a sequence of rows, in uvarints and strings:
//
//	key  labels { name  value }*  samples { time  the bits of the value }*
//	[ cells { time  count  the bits of A and B }* ]
func (rd *reading) sendShare(rows []row) {
	size := 0
	for _, w := range rows {
		size += keyBytes + len(w.key) + w.labels.Bytes() + (2*len(w.samples)+4*len(w.cells))*binary.MaxVarintLen64
	}
	if !rd.afford(size/sketch.StepBytes, size) {
		return
	}
	share := command.SearchShare{Data: make([]byte, 0, size), Slots: slots.All(), Format: command.SearchFormatPaged}
	for _, w := range rows {
		share.Data = w.appendTo(share.Data)
	}
	if state := rd.tx.State.Slots; state != nil {
		share.Slots = state.Owned
	}
	*rd.tx.Searches.Share = share
	rd.reply.Simple("OK")
}

func (w row) appendTo(dst []byte) []byte {
	header := uint64(len(w.labels))
	if len(w.cells) > 0 {
		header |= hasCells
	}
	dst = store.AppendNumbers(store.AppendString(dst, w.key), header)
	for _, l := range w.labels {
		dst = store.AppendString(store.AppendString(dst, l.Name), l.Value)
	}
	dst = store.AppendNumbers(dst, uint64(len(w.samples)))
	for _, s := range w.samples {
		dst = store.AppendNumbers(dst, uint64(s.Time), math.Float64bits(s.Value))
	}
	if len(w.cells) > 0 {
		dst = store.AppendNumbers(dst, uint64(len(w.cells)))
	}
	for _, c := range w.cells {
		dst = store.AppendNumbers(dst, uint64(c.time), uint64(c.Count), math.Float64bits(c.A), math.Float64bits(c.B))
	}
	return dst
}

func (rd *reading) mergeShares(shares []command.SearchShare) (rows []row) {
	for _, share := range shares {
		d := store.Decoder{Rest: share.Data}
		for len(d.Rest) > 0 && !rd.failed {
			rows = append(rows, rd.readRow(&d))
		}
		if d.Bad {
			rd.fail("ERR the results of a shard are malformed")
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return strings.Compare(a.key, b.key) })
	return rows
}

func (rd *reading) readRow(d *store.Decoder) (w row) {
	w.key = store.UnsafeString(d.Bytes())
	header := d.Uvarint()
	w.labels = make(labels.Set, min(header&^hasCells, labelsMax))
	for i := range w.labels {
		w.labels[i] = labels.Label{Name: store.UnsafeString(d.Bytes()), Value: store.UnsafeString(d.Bytes())}
	}
	if n := d.Count(); rd.afford((1+len(w.labels)+n)*replySteps, rowBytes+w.labels.Bytes()+n*resultBytes) {
		w.samples = make([]samples.Sample, n)
	}
	for i := range w.samples {
		w.samples[i] = samples.Sample{Time: int64(d.Uvarint()), Value: math.Float64frombits(d.Uvarint())}
	}
	if header&hasCells != 0 {
		w.cells = rd.readCells(d)
	}
	return w
}

func (rd *reading) readCells(d *store.Decoder) (cells []cell) {
	if n := d.Count(); rd.afford(n*encodeSteps, n*cellBytes) {
		cells = make([]cell, n)
	}
	for i := range cells {
		c := &cells[i]
		c.time, c.Count = int64(d.Uvarint()), int64(d.Uvarint())
		c.A, c.B = math.Float64frombits(d.Uvarint()), math.Float64frombits(d.Uvarint())
	}
	return cells
}
