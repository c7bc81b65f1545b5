package wire

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// pops are the receipts of the pops whose replies a Writer holds.
type pops struct {
	list []heldPop
	// withheld counts the elements of list whose replies were replaced by an error.
	withheld int
}

type heldPop struct {
	receipt.Receipt
	at       int // is where its reply begins
	withheld bool
}

// A Writer reuses the memory of at most this many receipts, each of at most this size.
const (
	reusedPopsMax     = 16
	reusedPopBytesMax = 1 << 10
)

var _ receipt.Taker = (*Writer)(nil)

// NextReceipt is for the state machine, which fills in what the current call has popped.
func (w *Writer) NextReceipt() *receipt.Receipt {
	p := &w.pops
	p.list = slices.Grow(p.list, 1)[:len(p.list)+1]
	next := &p.list[len(p.list)-1]
	next.at, next.withheld = w.began.bytes, false
	return &next.Receipt
}

// HoldsPops reports whether a reply that has not been sent carries popped elements, or has withheld them.
func (w *Writer) HoldsPops() bool { return len(w.pops.list) > 0 }

// TakePops returns the receipts of those replies, in their order, and forgets them.
func (w *Writer) TakePops() []receipt.Receipt {
	return w.pops.take(func(*heldPop) bool { return true })
}

// TakePopsFrom passes take the receipt of each reply that begins at or behind an offset, and where the reply begins
// from there. It forgets all receipts.
func (w *Writer) TakePopsFrom(offset int, take func(at int, pop receipt.Receipt)) {
	for _, p := range w.pops.list {
		if p.at >= offset {
			take(p.at-offset, p.Receipt)
		}
	}
	w.pops = pops{}
}

// TakeWithheldPops is TakePops for only the pops whose client gets an error, as when the reply is too large.
func (w *Writer) TakeWithheldPops() []receipt.Receipt {
	if w.pops.withheld == 0 {
		return nil
	}
	return w.pops.take(func(p *heldPop) bool { return p.withheld })
}

func (p *pops) take(wanted func(*heldPop) bool) (taken []receipt.Receipt) {
	var kept []heldPop
	for i := range p.list {
		if wanted(&p.list[i]) {
			taken = append(taken, p.list[i].Receipt)
		} else {
			kept = append(kept, p.list[i])
		}
	}
	*p = pops{list: kept}
	return taken
}

// withholdFrom notes that the replies from an offset on were retracted.
func (p *pops) withholdFrom(offset int) {
	for i := len(p.list) - 1; i >= 0 && p.list[i].at >= offset; i-- {
		p.list[i].withheld = true
		p.withheld++
	}
}

// forgetFrom makes the pops from an offset on final. Their replies were sent, moved elsewhere, or not wanted.
func (p *pops) forgetFrom(offset int) {
	for len(p.list) > 0 && p.list[len(p.list)-1].at >= offset {
		last := &p.list[len(p.list)-1]
		if cap(last.Key)+cap(last.Elements) > reusedPopBytesMax {
			*last = heldPop{}
		}
		p.list = p.list[:len(p.list)-1]
	}
	if len(p.list) == 0 && cap(p.list) > reusedPopsMax {
		p.list = nil
	}
}
