package output

import (
	"math"

	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// queuedPop is a pop whose reply is in a Buffer. Its elements go back if that reply is never sent (docs/adr/0017).
type queuedPop struct {
	receipt.Receipt
	at int64 // is where its reply begins among all bytes that were queued
}

// HoldPop keeps the receipt of a reply that begins at an offset in the bytes that will be Put next.
func (o *Buffer) HoldPop(offset int, pop receipt.Receipt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := o.put + int64(offset)
	if o.closed {
		at = math.MaxInt64 // Put no longer counts, and the sender may still be at its last chunk.
	}
	o.pops = append(o.pops, queuedPop{pop, at})
	o.Bytes.Grow(int64(pop.Bytes()))
}

// NoteSent records that the next n bytes may have reached the client.
func (o *Buffer) NoteSent(n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sent += int64(n)
	for len(o.pops) > 0 && o.pops[0].at < o.sent {
		o.takePop()
	}
}

// TakeUnsentPops returns the pops whose replies will never be sent. There are none until the Buffer is closed, and its
// sender has ended.
func (o *Buffer) TakeUnsentPops() (pops []receipt.Receipt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.closed && !o.Active.Load() && len(o.pops) > 0 {
		pops = append(pops, o.takePop())
	}
	return pops
}

func (o *Buffer) takePop() receipt.Receipt {
	pop := o.pops[0].Receipt
	o.pops[0] = queuedPop{}
	if o.pops = o.pops[1:]; len(o.pops) == 0 {
		o.pops = nil
	}
	o.Bytes.Grow(-int64(pop.Bytes()))
	return pop
}
