package listpack

import (
	"encoding/binary"
	"slices"
	"sync"
)

// An edit is a series of changes during which the caller keeps no string of the list. They are made in place, in a
// buffer that is used again and again, so they leave no garbage.

// scratch holds any list that an item packs. A longer one moves to the heap, where it is still edited in place.
type scratch [4 << 10]byte

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// BeginEdit starts an edit. Until EndEdit or Discard, strings of the list are valid only up to its next change.
func (l *List[V]) BeginEdit() {
	l.scratch = scratches.Get().(*scratch)
	if l.buf == nil {
		l.buf = binary.LittleEndian.AppendUint32(l.scratch[:0], 0)
	} else {
		l.buf = append(l.scratch[:0], l.buf...)
	}
}

// EndEdit moves the list to memory of its own, if it is being edited.
func (l *List[V]) EndEdit() {
	if l.scratch == nil {
		return
	}
	var own []byte
	if l.header() != 0 {
		own = slices.Clone(l.buf)
	}
	l.Discard()
	l.buf = own
}

// Discard makes the list a zero List, and ends an edit without the copy that EndEdit makes.
func (l *List[V]) Discard() {
	if l.scratch != nil {
		scratches.Put(l.scratch)
	}
	*l = List[V]{}
}

// setInPlace is Set during an edit.
func (l *List[V]) setInPlace(e Entry[V], v V) {
	tail, end := l.buf[e.to:], e.from+EncodedBytes(e.Name, v)
	size := end + len(tail)
	l.buf = slices.Grow(l.buf, max(size-len(l.buf), 0))[:size]
	copy(l.buf[end:], tail)
	Encode(l.buf[:e.from], e.Name, v)
}
