package links

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// The elements of a numbered pop can leave the cluster in two ways: with the reply of the pop's node, or with a SETTLE
// at any node. They go back only if neither has reached the application, which two parties can know:
//
//   - The proxy, for the replies that it has not passed on. It has the batch settled, and then the pops put back whose
//     receipts SettledPops returns.
//   - The pop's node, if it has not sent the reply. Its put-back counts only if no SETTLE has come first (TakeBack).

// NotePop implements engine.Links.
func (t *table) NotePop(h receipt.Header, db int, key []byte, count int) receipt.Header {
	l := t.running
	if l == nil {
		return h
	}
	var scratch [96]byte
	text := append(binary.AppendUvarint(h.Append(scratch[:0]), uint64(db)), key...)
	r := &t.recorder
	before := len(r.buf)
	r.buf = appendCall(r.buf, methodPop, int64(count), store.UnsafeString(text))
	r.bytesMax += len(r.buf) - before // The limit is that of the reply alone.
	h.Link, h.Batch, h.Position = l.id, l.batch, l.position
	return h
}

// TakeBack makes a pop count as not run, so that SETTLE does not return its reply and the proxy sends it again. It
// returns false if that is too late: a later command of the batch has run, or a SETTLE may have delivered the elements.
func TakeBack(d *engine.Data, pop receipt.Header) bool {
	t := of(d)
	if t == nil {
		return false
	}
	l := t.byID[pop.Link]
	if l == nil || !l.endsWith(pop.Batch, pop.Position) || l.waiter != 0 || l.settled && l.flags&link.PutBack == 0 {
		return false
	}
	l.takeBack()
	l.flags |= link.PutBack
	return true
}

// endsWith reports whether the command at that place is the last that has run on the link.
func (l *openLink) endsWith(batch, position uint64) bool {
	return l.batch == batch && l.position == position+1
}

// takeBack frees the last position. The reply is still kept under that position, so the batch is closed, and no other
// command can take it.
func (l *openLink) takeBack() {
	l.position--
	l.settled = true
}

// SettledPops implements fsm.Machine.SettledPops.
func SettledPops(d *engine.Data, from link.Step) (pops []receipt.Receipt, ran, lost int) {
	l := of(d).find(from.Link, from.User)
	if l == nil || l.batch != from.Batch || !l.settled {
		return nil, -1, 0
	}
	records := l.replies.byNumber()
	for position := from.Position; position < l.position; position++ {
		record := records[int64(position)]
		if pop, ok := receiptOf(record); ok {
			pops = append(pops, pop)
		} else if record == nil {
			lost++
		}
	}
	return pops, int(l.position), lost
}

// receiptOf returns the receipt for the record of a pop's reply.
func receiptOf(record []byte) (pop receipt.Receipt, ok bool) {
	var count int64
	var strings [][]byte
	var scores []float64
	for len(record) > 0 {
		m, n, text, rest := cutCall(record)
		record = rest
		switch m {
		case methodPop:
			pop.Header, text, ok = receipt.CutHeader(text)
			db, width := binary.Uvarint(text)
			pop.DB, pop.Key, count = int(db), bytes.Clone(text[width:]), n
		case methodBulk:
			if ok {
				strings = append(strings, text)
			}
		case methodDouble:
			scores = append(scores, math.Float64frombits(uint64(n)))
		}
	}
	if !ok || int64(len(strings)) < count {
		return pop, false
	}
	for i, element := range strings[int64(len(strings))-count:] {
		pop.Add(element)
		if pop.Source == receipt.SortedSet {
			pop.AddScore(scores[i])
		}
	}
	return pop, true
}
