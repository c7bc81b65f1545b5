// Package dict is the map from names to values behind hashes, sets and sorted sets.
//
// A Dict starts small, as a listpack in insertion order. Grow makes it big for good, which orders it by the hash of the
// name. A scan cursor is then a point in hash space that survives growth, restarts and failover, and "the n-th name" is
// the same on every node. Encoding and order depend only on the operations applied. The caller decides when to grow.
//
// A big Dict is a B-tree, or flat while it has few entries (flat.go). Which of the two may differ between nodes, and
// shows only in Buffer.
//
// Returned strings may point into a buffer. They never change, but they keep the buffer alive, so clone
// those that are retained.
//
// A Dict allows one writer or several readers. Copy is copy-on-write: other goroutines may read the original while the
// copy is modified.
package dict

import (
	"iter"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
)

// Dict maps names to values. The zero Dict is empty and small.
type Dict[V listpack.Value] struct {
	small listpack.List[V] // marked if the Dict is flat
	big   *tree[V]         // nil while it is small or flat
}

// Entry is a name-value pair.
type Entry[V listpack.Value] struct {
	Name  string
	Value V
}

// Texts is the size of the strings of some entries.
type Texts struct {
	NameBytes int
	// Allocated is the sum of the lengths of names and string values, each rounded up to a multiple of 16.
	Allocated int
}

func textsOf[V listpack.Value](name string, v V) Texts {
	const unit = 16
	roundUp := func(n int) int { return (n + unit - 1) &^ (unit - 1) }
	value, _ := any(v).(string)
	return Texts{len(name), roundUp(len(name)) + roundUp(len(value))}
}

func (t *Texts) add(sign int, o Texts) {
	t.NameBytes += sign * o.NameBytes
	t.Allocated += sign * o.Allocated
}

// Len returns the number of names.
func (d *Dict[V]) Len() int {
	if d.big != nil {
		return d.big.count
	}
	return d.small.Len()
}

// ListpackBytes returns the size in bytes of a small Dict's listpack, and 0 for a big Dict.
func (d *Dict[V]) ListpackBytes() int {
	if d.Big() {
		return 0
	}
	return d.small.Bytes()
}

// Texts returns the size of a big Dict's strings.
func (d *Dict[V]) Texts() (t Texts) {
	if d.big != nil {
		return d.big.texts
	}
	for e := range d.small.All() {
		t.add(1, textsOf(e.Name, e.Value))
	}
	return t
}

// Buffer returns the listpack buffer, which must not be modified, or nil if the Dict is a tree.
func (d *Dict[V]) Buffer() []byte { return d.small.Buffer() }

// FromBuffer returns a Dict backed by the result of Buffer, which it never modifies.
func FromBuffer[V listpack.Value](piece []byte) Dict[V] {
	return Dict[V]{small: listpack.FromBuffer[V](piece)}
}

// Big reports whether Grow was called.
func (d *Dict[V]) Big() bool { return d.big != nil || d.small.Marked() }

// Reserve preallocates an empty Dict for the given number of entries and total length of their strings.
func (d *Dict[V]) Reserve(entries, bytes int) {
	staysFlat := d.small.Marked() && fitsFlat(entries, bytes)
	if !d.Big() || staysFlat {
		d.small.Reserve(entries, bytes)
	}
}

// BeginEdit starts changes that leave no garbage. Until EndEdit or Discard, the caller must keep no string of the Dict,
// and cannot rely on the old values that Put returns. The Dict must not be a tree, but may become one.
func (d *Dict[V]) BeginEdit() { d.small.BeginEdit() }

// EndEdit ends an edit and keeps the result.
func (d *Dict[V]) EndEdit() { d.small.EndEdit() }

// Discard ends an edit whose result has been copied from Buffer. The Dict must not be used again.
func (d *Dict[V]) Discard() { d.small.Discard() }

// Grow makes the Dict big.
func (d *Dict[V]) Grow() {
	switch {
	case d.Big():
	case mayBeFlat[V]() && fitsFlat(d.small.Len(), d.small.Bytes()):
		d.small.Mark()
	default:
		d.makeTree()
	}
}

func (d *Dict[V]) makeTree() {
	d.big = newTree[V]()
	for e := range d.small.All() {
		d.putBig(e.Name, e.Value)
	}
	d.small.Discard()
}

// Get returns the value of name. It does not retain name.
func (d *Dict[V]) Get(name string) (v V, ok bool) {
	if d.big != nil {
		return d.big.get(keyOf(name))
	}
	e, rank := d.small.Find(name)
	return e.Value, rank >= 0
}

// Put sets the value of name and returns the previous one. It copies both. A new name goes last in a small Dict.
func (d *Dict[V]) Put(name string, v V) (old V, replaced bool) {
	if d.big != nil {
		return d.putBig(name, v)
	}
	e, rank := d.small.Find(name)
	replaced = rank >= 0
	switch {
	case d.small.Marked() && !d.staysFlat(name, v, e.Value, replaced):
		d.makeTree()
		d.putBig(name, v)
	case replaced:
		d.small.Set(e, v)
	default:
		d.small.Append(name, v)
	}
	return e.Value, replaced
}

func (d *Dict[V]) putBig(name string, v V) (old V, replaced bool) {
	k, long := keyOf(name), !isShort(name, v)
	d.big.modify(k, func(l *leaf[V]) {
		i, found := l.find(k)
		replaced = found
		if found {
			_, old = l.entry(i)
			if r := l.refs[i]; long && r.isLong() {
				l.long[r.index()].setValue(v)
				return
			}
			l.remove(i)
		}
		if long {
			e := cloneEntry(name, v)
			l.insert(i, k.hash, e.Name, e.Value)
			return
		}
		l.insert(i, k.hash, name, v)
	})
	if replaced {
		d.big.texts.add(-1, textsOf(name, old))
	}
	d.big.texts.add(1, textsOf(name, v))
	return old, replaced
}

// Add adds a name, or returns false if it is there already. It may retain the strings, so that the caller can share
// them.
func (d *Dict[V]) Add(name string, v V) (added bool) {
	if d.big == nil {
		if _, rank := d.small.Find(name); rank >= 0 {
			return false
		}
		d.Put(name, v)
		return true
	}
	k := keyOf(name)
	d.big.modify(k, func(l *leaf[V]) {
		i, found := l.find(k)
		if added = !found; added {
			l.insert(i, k.hash, name, v)
		}
	})
	if added {
		d.big.texts.add(1, textsOf(name, v))
	}
	return added
}

// Loaded is a Bloom filter of the names that Load has put into one Dict. Its zero value is empty.
type Loaded [512]byte

// Load is Put for a Dict that has all its names from Load, and reports whether the name is new. The filter spares most
// searches, without which filling a listpack takes quadratic time.
func (d *Dict[V]) Load(loaded *Loaded, name string, v V) (added bool) {
	if !d.Big() {
		hash := keyOf(name).hash
		cell, bit := &loaded[hash/8%uint64(len(loaded))], byte(1)<<(hash%8)
		if *cell&bit == 0 {
			*cell |= bit
			d.small.Append(name, v)
			return true
		}
	}
	_, replaced := d.Put(name, v)
	return !replaced
}

// Delete removes a name and returns the value that it had.
func (d *Dict[V]) Delete(name string) (old V, ok bool) {
	if d.big != nil {
		k := keyOf(name)
		d.big.modify(k, func(l *leaf[V]) {
			i, found := l.find(k)
			ok = found
			if found {
				_, old = l.entry(i)
				l.remove(i)
			}
		})
		if ok {
			d.big.texts.add(-1, textsOf(name, old))
		}
		return old, ok
	}
	e, rank := d.small.Find(name)
	if rank >= 0 {
		d.small.Delete(rank, rank+1)
	}
	return e.Value, rank >= 0
}

// At returns the i-th entry, 0 <= i < Len, in the order of All.
func (d *Dict[V]) At(i int) (name string, v V) {
	if d.big != nil {
		return d.big.at(i)
	}
	if d.small.Marked() {
		return d.flatAt(i)
	}
	e := d.small.At(i)
	return e.Name, e.Value
}

// Rank returns the position for which At has a name. The name must be there. ok is false if the Dict is so small that
// it has no tree.
func (d *Dict[V]) Rank(name string) (i int, ok bool) {
	if d.big == nil {
		return 0, false
	}
	return d.big.rank(keyOf(name)), true
}

// ForDraws returns a function like At for a count of random entries, so that a listpack is not walked or sorted for
// each of them. It is valid until the Dict changes.
func (d *Dict[V]) ForDraws(count int64) func(rank int) (name string, v V) {
	switch {
	case d.small.Marked():
		order := d.flatOrder(new([flatEntriesMax]place))
		return func(rank int) (string, V) { return d.entryAt(order[rank]) }
	case d.big == nil && listpack.WorthIndexing(count):
		return d.small.Indexed()
	}
	return d.At
}

// All iterates in insertion order if the Dict is small and in hash order if it is big. The Dict must not be modified
// during the iteration.
func (d *Dict[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		if d.Big() {
			d.ascend(0, yield)
			return
		}
		for e := range d.small.All() {
			if !yield(e.Name, e.Value) {
				return
			}
		}
	}
}

// ascend yields the entries of a big Dict whose hash is not less than from.
func (d *Dict[V]) ascend(from uint64, yield func(string, V) bool) {
	if d.big != nil {
		d.big.ascend(key{hash: from}, yield)
	} else {
		d.flatAscend(from, yield)
	}
}

// ScanPage calls f with the entries of a page, and returns the next cursor or 0 at the end. A small Dict is one page.
func (d *Dict[V]) ScanPage(page scanpage.Page, f func(name string, v V)) (next uint64) {
	if !d.Big() {
		for e := range d.small.All() {
			f(e.Name, e.Value)
		}
		return 0
	}
	d.ascend(page.From(), func(name string, v V) bool {
		if !page.Add(keyOf(name).hash) {
			return false
		}
		f(name, v)
		return true
	})
	return page.Next()
}

// Copy returns an independent Dict with the same entries. Concurrent readers of d may continue as long as only the copy
// is modified.
func (d *Dict[V]) Copy() Dict[V] {
	if d.big != nil {
		return Dict[V]{big: d.big.copy()}
	}
	return Dict[V]{small: d.small.Copy()}
}
