package store

import (
	"iter"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/tree"
)

// ExpiryIndex orders keys by (deadline, hash, key). It is rebuilt when a snapshot is loaded.
type ExpiryIndex struct {
	*tree.Tree[Deadline]
	ks *Keyspace
	// visibleFrom, if not nil, is a position before which all keys are hidden. Hidden keys do not expire, so without it
	// each search would pass over more of them. It changes no result, and readers advance it too.
	visibleFrom atomic.Pointer[Deadline]
}

// Deadline is an element of an expiry index. Key aliases the item's key, so it takes no extra memory.
type Deadline struct {
	At   int64
	Hash uint64
	Key  string
}

func deadlineLess(a, b Deadline) bool {
	if a.At != b.At {
		return a.At < b.At
	}
	if a.Hash != b.Hash {
		return a.Hash < b.Hash
	}
	return a.Key < b.Key
}

//go:noinline
func newExpiryIndex(ks *Keyspace) *ExpiryIndex {
	return &ExpiryIndex{Tree: tree.New(deadlineLess), ks: ks}
}

// update moves a key from deadline was to at, where 0 means none. An unchanged deadline is reinserted too, because the
// old element's key would keep the replaced item alive.
func (x *ExpiryIndex) update(hash uint64, key string, was, at int64) {
	if was != 0 && was != at {
		x.Delete(Deadline{was, hash, key})
	}
	if at == 0 {
		return
	}
	x.Set(Deadline{at, hash, key})
	if from := x.visibleFrom.Load(); from != nil && at <= from.At && !x.ks.Hides(key) {
		x.visibleFrom.Store(&Deadline{At: at})
	}
}

// FirstDue returns the earliest deadline of a visible key, if it is at or before until.
func (x *ExpiryIndex) FirstDue(until int64) (first Deadline, ok bool) {
	if first, ok = x.Min(); !ok || first.At > until || !x.ks.Hides(first.Key) {
		return first, ok && first.At <= until
	}
	if from := x.visibleFrom.Load(); from != nil {
		first = *from
	}
	ok = false
	x.Ascend(first, func(d Deadline) bool {
		if d.At <= until {
			first, ok = d, !x.ks.Hides(d.Key)
		}
		return d.At <= until && !ok
	})
	x.visibleFrom.Store(&Deadline{At: first.At, Hash: first.Hash})
	return first, ok
}

// Due yields the deadlines of visible keys that are at or before until, in order.
func (x *ExpiryIndex) Due(until int64) iter.Seq[Deadline] {
	return func(yield func(Deadline) bool) {
		if first, ok := x.FirstDue(until); ok {
			x.Ascend(first, func(d Deadline) bool { return d.At <= until && (x.ks.Hides(d.Key) || yield(d)) })
		}
	}
}
