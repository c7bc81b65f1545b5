package store

import "math/bits"

// Usage holds the totals of a dataset. They depend only on the data, so replicas agree and a restore yields the same
// numbers. Unlike the Go heap size, which is known only after a collection, they drop as soon as a key is removed.
type Usage struct {
	Counts
	// Hidden is the part of Counts that belongs to slots which the shard does not own.
	Hidden Counts
}

// Counts is the size of some keys, or a change of it.
type Counts struct {
	Bytes int64
	// Keys includes expired keys that have not been removed yet. Volatile counts those with a deadline.
	Keys, Volatile int64
}

func (c *Counts) add(o Counts) {
	*c = Counts{c.Bytes + o.Bytes, c.Keys + o.Keys, c.Volatile + o.Volatile}
}

func (c Counts) minus(o Counts) Counts {
	return Counts{c.Bytes - o.Bytes, c.Keys - o.Keys, c.Volatile - o.Volatile}
}

// The overheads per key.
const (
	slotBytes     = 24 // in the table of keys, which is about two thirds full
	deadlineBytes = 64 // in the index of deadlines, and in the item
	bigItemBytes  = 80
)

// CountedSize returns the size that the keyspace last accounted for the item.
func (it *Item) CountedSize() int64 {
	if b := it.Big(); b != nil {
		return b.memUsage
	}
	return it.Size()
}

// Size estimates the item's current size in bytes.
func (it *Item) Size() int64 {
	n := slotBytes
	if it.ExpireAt() != 0 {
		n += deadlineBytes
	}
	if it.Packed() { // count it as unpacked, which it may be on another node
		return int64(n + bigItemBytes + allocSize(int(it.keyBytes)) + it.packedMemUsage())
	}
	b := it.Big()
	if b == nil {
		return int64(n + allocSize(int(textOffset)+int(it.keyBytes)+int(it.valueBytes)))
	}
	v := it.Value()
	if bytes, plain := v.inlineBytes(); plain && len(b.name)+bytes <= InlineBytesMax { // big only on this node
		return int64(n + allocSize(int(textOffset)+len(b.name)+bytes))
	}
	n += bigItemBytes + allocSize(len(b.name))
	if c, ok := v.Obj.(Collection); ok {
		return int64(n + c.MemUsage())
	}
	return int64(n + allocSize(v.Len()))
}

// allocSize rounds n up to approximately a Go size class. Small classes are 16 bytes apart, larger ones about an
// eighth.
func allocSize(n int) int {
	step := 16
	if n > 256 {
		step = 1 << (bits.Len(uint(n-1)) - 4)
	}
	return (n + step - 1) &^ (step - 1)
}

// counted returns what the keyspace last accounted for the item.
func (it *Item) counted() Counts {
	c := Counts{Bytes: it.CountedSize(), Keys: 1}
	if it.ExpireAt() != 0 {
		c.Volatile = 1
	}
	return c
}

// recount accounts for an inserted or modified item. was is what was previously accounted for its key.
func (ks *Keyspace) recount(hash uint64, it *Item, was Counts) {
	if ks.Watcher != nil {
		ks.Watcher.Notice(hash, it)
	}
	if b := it.Big(); b != nil {
		b.memUsage = it.Size()
	}
	if now := it.counted(); now != was {
		ks.account(hash, it, now.minus(was))
	}
}

func (ks *Keyspace) account(hash uint64, it *Item, change Counts) {
	ks.Keys += int(change.Keys)
	ks.Bytes += change.Bytes
	ks.Total.add(change)
	if x := ks.bySlot; x != nil && (!x.partial || hash < x.next) {
		ks.indexSlot(hash, it.Key(), change)
	}
	if x := ks.cache; x != nil && (!x.partial || hash < x.next) {
		ks.indexCacheKey(hash, it, change)
	}
}

func (ks *Keyspace) counts() Counts {
	return Counts{ks.Bytes, int64(ks.Keys), int64(ks.Deadlines.Len())}
}

// Release subtracts a dropped keyspace from the shared totals.
func (ks *Keyspace) Release() {
	*ks.Total = Usage{ks.Total.minus(ks.counts()), ks.Total.Hidden.minus(ks.Hidden)}
}
