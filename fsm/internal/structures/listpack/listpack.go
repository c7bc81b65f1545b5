// Package listpack packs a few name-value entries into one buffer, so that a million small hashes take little more
// memory than their strings. It has the role of Redis's listpack but a different layout.
//
// Encoded entries are immutable. Strings returned by a List point into the buffer, stay valid whatever happens to the
// List, and keep the buffer alive. Every change therefore allocates a new buffer, except an append that fits the spare
// capacity. An edit (edit.go) suspends these rules. Lookups are linear, so a List suits a few hundred entries.
//
// A List allows one writer or several readers.
package listpack

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// Value lists the supported value types.
type Value interface {
	struct{} | string | int | int64 | float64
}

// List holds entries in an order that the caller chooses. The zero List is empty.
type List[V Value] struct {
	// buf holds a 4-byte count, whose highest bit is the mark, followed by the entries. Each is a length-prefixed name
	// and a value. String values are length-prefixed too. It is nil in the zero List.
	buf     []byte
	scratch *scratch // nil except during an edit
}

// Entry is a decoded entry.
type Entry[V Value] struct {
	Name  string
	Value V

	from, to int // byte range in the buffer
}

const (
	countBytes = 4
	markBit    = 1 << 31
)

func (l *List[V]) header() uint32 {
	if l.buf == nil {
		return 0
	}
	return binary.LittleEndian.Uint32(l.buf)
}

// Len returns the number of entries.
func (l *List[V]) Len() int { return int(l.header() &^ markBit) }

// Mark permanently sets a bit whose meaning the caller chooses. It is kept in the buffer, so FromBuffer restores it.
func (l *List[V]) Mark() {
	if l.scratch == nil {
		own := make([]byte, max(len(l.buf), countBytes))
		copy(own, l.buf)
		l.buf = own
	}
	binary.LittleEndian.PutUint32(l.buf, l.header()|markBit)
}

// Marked reports whether Mark was called.
func (l *List[V]) Marked() bool { return l.header()&markBit != 0 }

// Bytes returns the encoded size, which depends only on the entries.
func (l *List[V]) Bytes() int { return len(l.buf) }

// Buffer returns the buffer, which must not be modified.
func (l *List[V]) Buffer() []byte { return l.buf }

// FromBuffer returns a List backed by an encoded buffer. The capacity is clipped, so changes never write to that
// buffer.
func FromBuffer[V Value](buf []byte) List[V] { return List[V]{buf: slices.Clip(buf)} }

func (l *List[V]) at(from int) Entry[V] { return Decode[V](l.buf, from) }

// Encoded returns the bytes of the entry at an offset.
func Encoded[V Value](b []byte, from int) []byte {
	n, name := readLength(b, from)
	return b[from:skipValue(b, name+n, width[V]())]
}

// Decode reads the entry at an offset. Its strings point into b.
func Decode[V Value](b []byte, from int) (e Entry[V]) {
	name, end := readString(b, from)
	e.from, e.Name = from, view(name)
	switch v := any(&e.Value).(type) {
	case *string:
		name, end = readString(b, end)
		*v = view(name)
	case *int:
		*v = int(binary.LittleEndian.Uint64(b[end:]))
	case *int64:
		*v = int64(binary.LittleEndian.Uint64(b[end:]))
	case *float64:
		*v = math.Float64frombits(binary.LittleEndian.Uint64(b[end:]))
	}
	e.to = end + max(width[V](), 0)
	return e
}

// readString decodes a length-prefixed string.
func readString(b []byte, at int) (s []byte, end int) {
	n, at := readLength(b, at)
	return b[at : at+n], at + n
}

func readLength(b []byte, at int) (n, next int) {
	if n = int(b[at]); n < 0x80 {
		return n, at + 1
	}
	long, size := binary.Uvarint(b[at:])
	return int(long), at + size
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// width returns the encoded size of a V in bytes, or -1 for strings.
func width[V Value]() int {
	var v V
	switch any(v).(type) {
	case string:
		return -1
	case struct{}:
		return 0
	}
	return 8
}

// skipValue returns the offset after the value that starts at at.
func skipValue(b []byte, at, width int) int {
	if width >= 0 {
		return at + width
	}
	n, at := readLength(b, at)
	return at + n
}

// offset returns the offset of the entry at rank, or the end of the buffer if rank >= Len.
func (l *List[V]) offset(rank int) int {
	at, width := countBytes, width[V]()
	for ; rank > 0 && at < len(l.buf); rank-- {
		n, name := readLength(l.buf, at)
		at = skipValue(l.buf, name+n, width)
	}
	return at
}

// EncodedBytes returns the size of an entry.
func EncodedBytes[V Value](name string, v V) int {
	if s, isString := any(v).(string); isString {
		return stringBytes(name) + stringBytes(s)
	}
	return stringBytes(name) + width[V]()
}

func stringBytes(s string) int { return (bits.Len(uint(len(s))|1)+6)/7 + len(s) }

// Encode appends an entry to b.
func Encode[V Value](b []byte, name string, v V) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	switch v := any(v).(type) {
	case string:
		b = append(binary.AppendUvarint(b, uint64(len(v))), v...)
	case int:
		b = binary.LittleEndian.AppendUint64(b, uint64(v))
	case int64:
		b = binary.LittleEndian.AppendUint64(b, uint64(v))
	case float64:
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
	}
	return b
}

// All iterates over the entries. The list must not be modified during the iteration.
func (l *List[V]) All() iter.Seq[Entry[V]] { return l.From(0) }

// Names iterates over the names, each with the offset of its entry in the buffer.
func (l *List[V]) Names() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for at, width := countBytes, width[V](); at < len(l.buf); {
			name, end := readString(l.buf, at)
			if !yield(at, view(name)) {
				return
			}
			at = skipValue(l.buf, end, width)
		}
	}
}

// From iterates forward, starting at rank.
func (l *List[V]) From(rank int) iter.Seq[Entry[V]] {
	return func(yield func(Entry[V]) bool) {
		for at := l.offset(rank); at < len(l.buf); {
			e := l.at(at)
			if !yield(e) {
				return
			}
			at = e.to
		}
	}
}

// Backward iterates backward, starting at rank, -1 <= rank < Len.
func (l *List[V]) Backward(rank int) iter.Seq[Entry[V]] {
	return func(yield func(Entry[V]) bool) {
		offsets := make([]int, 0, 128)
		for at, width := countBytes, width[V](); len(offsets) <= rank; {
			offsets = append(offsets, at)
			n, name := readLength(l.buf, at)
			at = skipValue(l.buf, name+n, width)
		}
		for _, at := range slices.Backward(offsets) {
			if !yield(l.at(at)) {
				return
			}
		}
	}
}

// At returns the entry of a rank, 0 <= rank < Len.
func (l *List[V]) At(rank int) Entry[V] { return l.at(l.offset(rank)) }

// Find returns the entry for name and its rank, which is -1 if there is none.
func (l *List[V]) Find(name string) (e Entry[V], rank int) {
	b, width := l.buf, width[V]()
	for at := countBytes; at < len(b); rank++ {
		n, from := readLength(b, at)
		// Names of equal length usually differ in the last byte, and comparing it first avoids a call.
		if n == len(name) && (n == 0 || b[from+n-1] == name[n-1]) && string(b[from:from+n]) == name {
			return l.at(at), rank
		}
		at = skipValue(b, from+n, width)
	}
	return e, -1
}

// UpperBound returns the rank of the first entry that sorts after (score, name), or Len. The list must be sorted by
// score and then by name.
func UpperBound(l *List[float64], name string, score float64) (rank int) {
	for at := countBytes; at < len(l.buf); rank++ {
		n, from := readLength(l.buf, at)
		other := math.Float64frombits(binary.LittleEndian.Uint64(l.buf[from+n:]))
		if score < other || score == other && name < view(l.buf[from:from+n]) {
			break
		}
		at = from + n + 8
	}
	return rank
}

// LastScore returns the value of the last entry, without a search. The list must not be empty.
func LastScore(l *List[float64]) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(l.buf[len(l.buf)-8:]))
}

// Reserve preallocates an empty list for the given number of entries and total length of their strings.
func (l *List[V]) Reserve(entries, bytes int) {
	if l.Len() == 0 && l.scratch == nil {
		room := slices.Grow([]byte(nil), countBytes+(1+max(width[V](), 1))*entries+bytes)
		l.buf = binary.LittleEndian.AppendUint32(room, l.header())
	}
}

// Append copies an entry to the end of the list.
func (l *List[V]) Append(name string, v V) {
	more := EncodedBytes(name, v)
	if l.buf == nil {
		l.Reserve(0, more)
	}
	if need := len(l.buf) + more; need > cap(l.buf) {
		// Leave some spare capacity, since more appends are likely.
		l.buf = append(slices.Grow([]byte(nil), need+need/8), l.buf...)
	}
	l.buf = Encode(l.buf, name, v)
	l.addCount(1)
}

// Insert adds an entry before the one at rank, or at the end if rank >= Len.
func (l *List[V]) Insert(rank int, name string, v V) {
	at := l.offset(rank)
	if at >= len(l.buf) {
		l.Append(name, v)
		return
	}
	var scratch [128]byte
	l.splice(at, Encode(scratch[:0], name, v), at, at)
	l.addCount(1)
}

// Set replaces the value of e, which must have been read since the last change to the list.
func (l *List[V]) Set(e Entry[V], v V) {
	if e.Value == v {
		return
	}
	if l.scratch != nil {
		l.setInPlace(e, v)
		return
	}
	head, tail := l.buf[:e.from], l.buf[e.to:]
	b := slices.Grow([]byte(nil), len(head)+EncodedBytes(e.Name, v)+len(tail))
	l.buf = append(Encode(append(b, head...), e.Name, v), tail...)
}

// Move replaces the value of e and moves it before the entry now at rank, or to the end if rank >= Len.
func (l *List[V]) Move(e Entry[V], rank int, v V) {
	var scratch [128]byte
	l.splice(l.offset(rank), Encode(scratch[:0], e.Name, v), e.from, e.to)
}

// Delete removes the entries of ranks [from, to), 0 <= from <= to <= Len.
func (l *List[V]) Delete(from, to int) {
	switch {
	case from == to:
	case to-from == l.Len() && !l.Marked() && l.scratch == nil: // An edit relies on the header until it ends.
		l.buf = nil
	default:
		at := l.offset(from)
		l.splice(at, nil, at, l.offset(to))
		l.addCount(from - to)
	}
}

// splice builds a new buffer with [from, to) removed and more inserted at an offset outside that range.
func (l *List[V]) splice(at int, more []byte, from, to int) {
	old := l.buf
	b := slices.Grow([]byte(nil), len(old)-(to-from)+len(more))
	if at <= from {
		b = append(append(append(append(b, old[:at]...), more...), old[at:from]...), old[to:]...)
	} else {
		b = append(append(append(append(b, old[:from]...), old[to:at]...), more...), old[at:]...)
	}
	l.buf = b
}

// addCount adjusts the entry count in place, which is safe because no returned string overlaps it.
func (l *List[V]) addCount(by int) {
	binary.LittleEndian.PutUint32(l.buf, l.header()+uint32(by))
}

// Copy returns a deep copy.
func (l *List[V]) Copy() List[V] { return List[V]{buf: slices.Clone(l.buf)} }
