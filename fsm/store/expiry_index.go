package store

import (
	"iter"
	"math"
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/deadlines"
)

// ExpiryIndex orders keys by (deadline, hash, key). It stores only deadlines and hashes, and asks its keyspace for the
// keys. It is rebuilt when a snapshot is loaded.
type ExpiryIndex struct {
	entries  *deadlines.Index
	ks       *Keyspace
	deadline func(*Item) int64 // the deadline under which the index holds an item
	// visibleFrom, if not nil, is a position before which all keys are hidden. Hidden keys do not expire, so without it
	// each search would pass over more of them. It changes no result, and readers advance it too.
	visibleFrom atomic.Pointer[Deadline]
}

// Deadline is an element of an expiry index. Key aliases the item's key.
type Deadline struct {
	At   int64
	Hash uint64
	Key  string
}

func (d Deadline) entry() deadlines.Entry { return deadlines.Entry{At: d.At, Hash: d.Hash} }

// setIndexes gives a keyspace the indexes of its keys and of its fields.
func (ks *Keyspace) setIndexes(keys, fields *deadlines.Index) {
	ks.Deadlines = &ExpiryIndex{entries: keys, ks: ks, deadline: (*Item).ExpireAt}
	ks.Fields = &ExpiryIndex{entries: fields, ks: ks, deadline: (*Item).IndexedFieldDeadline}
}

// update moves a key from deadline was to at, where 0 means none.
func (x *ExpiryIndex) update(hash uint64, key string, was, at int64) {
	if was == at {
		return
	}
	if was != 0 {
		x.entries.Remove(deadlines.Entry{At: was, Hash: hash})
	}
	if at == 0 {
		return
	}
	x.entries.Add(deadlines.Entry{At: at, Hash: hash})
	if from := x.visibleFrom.Load(); from != nil && at <= from.At && !x.ks.Hides(key) {
		x.visibleFrom.Store(&Deadline{At: at})
	}
}

// resolve finds the key of an entry. Colliding keys with one deadline have equal entries, which stand for them in the
// order of their names. nth says which of those is meant.
func (x *ExpiryIndex) resolve(e deadlines.Entry, nth int) Deadline {
	d := Deadline{At: e.At, Hash: e.Hash}
	it := itemsOf(x.ks).first(e.Hash)
	if it != nil && it.Next() == nil {
		d.Key = it.Key()
		return d
	}
	chain := slices.DeleteFunc(AppendChain(nil, it), func(it *Item) bool { return x.deadline(it) != e.At })
	if nth < len(chain) {
		d.Key = chain[nth].Key()
	}
	return d
}

// Len returns the number of deadlines.
func (x *ExpiryIndex) Len() int { return x.entries.Len() }

// GetAt returns the deadline that has rank others before it.
func (x *ExpiryIndex) GetAt(rank int) (d Deadline, ok bool) {
	e, ok := x.entries.At(rank)
	if !ok {
		return d, false
	}
	nth := 0
	if it := itemsOf(x.ks).first(e.Hash); it != nil && it.Next() != nil {
		nth = rank - x.entries.Rank(e)
	}
	return x.resolve(e, nth), true
}

// Ascend yields the deadlines that are not less than from, in order.
func (x *ExpiryIndex) Ascend(from Deadline, yield func(Deadline) bool) {
	x.ascend(from, math.MaxInt64, yield)
}

// ascend yields the deadlines that are not less than from and not after until, in order.
func (x *ExpiryIndex) ascend(from Deadline, until int64, yield func(Deadline) bool) {
	last, nth := from.entry(), -1
	x.entries.Ascend(last, func(e deadlines.Entry) bool {
		if e.At > until {
			return false
		}
		nth++
		if e != last {
			last = e
			nth = 0
		}
		d := x.resolve(e, nth)
		skipped := e == from.entry() && d.Key < from.Key
		return skipped || yield(d)
	})
}

// FirstDue returns the earliest deadline of a visible key, if it is at or before until.
func (x *ExpiryIndex) FirstDue(until int64) (first Deadline, ok bool) {
	e, ok := x.entries.At(0)
	if !ok || e.At > until {
		return first, false
	}
	if first = x.resolve(e, 0); !x.ks.Hides(first.Key) {
		return first, true
	}
	if from := x.visibleFrom.Load(); from != nil {
		first = *from
	}
	ok = false
	x.ascend(first, until, func(d Deadline) bool {
		first = d
		ok = !x.ks.Hides(d.Key)
		return !ok
	})
	x.visibleFrom.Store(&Deadline{At: first.At, Hash: first.Hash})
	return first, ok
}

// Due yields the deadlines of visible keys that are at or before until, in order.
func (x *ExpiryIndex) Due(until int64) iter.Seq[Deadline] {
	return func(yield func(Deadline) bool) {
		if first, ok := x.FirstDue(until); ok {
			x.ascend(first, until, func(d Deadline) bool { return x.ks.Hides(d.Key) || yield(d) })
		}
	}
}

// CountDue counts what Due yields, up to limit. Unless keys are hidden, it takes no time for each.
func (x *ExpiryIndex) CountDue(until int64, limit int) (n int) {
	if x.ks.Hidden.Keys == 0 && until < math.MaxInt64 {
		return min(limit, x.entries.Rank(deadlines.Entry{At: until + 1}))
	}
	for range x.Due(until) {
		if n == limit {
			break
		}
		n++
	}
	return n
}
