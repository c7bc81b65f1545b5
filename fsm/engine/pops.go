package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/popledger"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// An element that has surely reached no client goes back (docs/adr/0017). This file keeps the ledger that says whether
// it still may, and issues the receipts.

// Orphans gets the receipts of pops that this process has proposed, and for which no client waits any more.
type Orphans struct {
	// Origin is that of this process's entries.
	Origin uint64
	// Take may be nil. It is called under the machine's lock, and must not block.
	Take func(receipt.Receipt)
}

// BeginPop must precede the removal of count elements by a command such as LPOP or BZPOPMIN. The caller adds the
// elements to the result, which is nil if nobody on this node wants them, and then calls EndPop.
//
// A pop in a transaction or script gets no receipt, because the other commands there may rely on it.
func (tx *Tx) BeginPop(key []byte, source receipt.Source, count int) *receipt.Receipt {
	m := tx.State
	if tx.Attempt == AttemptNone || tx.Scripted || tx.Imports || tx.Confined != nil || !tx.HasLevel(release.LevelPutBack) {
		return nil
	}
	if m.Pops == nil {
		m.Pops = new(popledger.Ledger)
	}
	// Each pop raises Seq, and a restore raises VersionBase beyond the former Seq. So no number is ever used again.
	number := m.Pops.NotePop(tx.PopKey(key), m.VersionBase+m.Seq+1, func() int { return slots.Of(key) })
	header := receipt.Header{Source: source, Number: number}
	if m.Links != nil {
		header = m.Links.NotePop(header, tx.DB, key, count)
	}
	var r *receipt.Receipt
	if taker, ok := tx.ReplyTo.(receipt.Taker); ok {
		r = taker.NextReceipt()
	} else if tx.isOrphan() {
		r = new(receipt.Receipt)
	} else {
		return nil
	}
	*r = receipt.Receipt{Header: header, DB: tx.DB, Key: append(r.Key[:0], key...), Elements: r.Elements[:0]}
	return r
}

func (tx *Tx) isOrphan() bool {
	return tx.ProposedHere && tx.ReplyTo == command.Discard && tx.State.Orphans.Take != nil
}

// EndPop takes the result of BeginPop.
func (tx *Tx) EndPop(r *receipt.Receipt) {
	if r != nil && tx.isOrphan() {
		tx.State.Orphans.Take(*r)
	}
}

// PopKey returns the ledger's name for a key of the selected database.
func (tx *Tx) PopKey(key []byte) popledger.Key { return popledger.Key{DB: tx.DB, Hash: tx.HashOf(key)} }

// ForgetPops makes the pops of a key final. It is called when the key is deleted or replaced, even if it is absent. A
// key that has only lost its last element does not count as deleted.
func (tx *Tx) ForgetPops(hash uint64) {
	if tx.State.Pops.Any() {
		tx.State.Pops.Forget(popledger.Key{DB: tx.DB, Hash: hash})
	}
}

// ForgetPopsIn is ForgetPops for all keys of a database.
func (d *Data) ForgetPopsIn(db int) {
	if d.Pops.Any() {
		d.Pops.ForgetDatabase(db)
	}
}
