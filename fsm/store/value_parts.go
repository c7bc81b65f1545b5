package store

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/quicklist"
	"github.com/redoubtdb/redoubt/fsm/internal/zset"
)

// A value moves between shards in parts. Together they are as exact as a snapshot, but unlike RDB they can end after
// any element, and the parts read so far always form a value that a snapshot can hold:
//
//	part: layout u8  header  { element type u8  element }*  0
//
// docs/FORMATS.md lists the headers and elements. These numbers are stored in logs and must never change.
const (
	layoutRaw = iota
	layoutInt
	layoutEmbstr
	layoutChunks
	layoutList
	layoutSet
	layoutZSet
	layoutHash
	layoutStream
)

// The element types. Only streams have more than one.
const (
	elementNone = iota // ends a part
	elementPlain
	elementGroup
	elementConsumer
	elementPending
	elementReleased
	elementMessage
)

const (
	// wholeBytesMax is the longest string that is sent in one part. A longer one arrives as a Blob.
	wholeBytesMax = 1 << 20
	// elementCost is the work of inserting an element, expressed in bytes. It keeps batches of tiny elements short.
	elementCost = 32
)

// PartWriter collects records in a buffer, and splits a value that does not fit into several records.
type PartWriter struct {
	Buf []byte
	// Goal is the size in bytes at which the buffer is full.
	Goal int
	// Work counts towards Goal too. It is the effort of applying Buf beyond that of its bytes.
	Work int
	// Emit receives the buffer, which it must not retain, and returns false to stop the writing.
	Emit func(records []byte) bool

	prefix  []byte // starts each further part of the current value
	written int    // offset in Buf of the current part's first new element
	stopped bool
}

// Full reports whether the buffer has reached its goal.
func (w *PartWriter) Full() bool { return len(w.Buf)+w.Work >= w.Goal }

// Flush emits the buffer, even if it is empty, and reports whether the writing may continue.
func (w *PartWriter) Flush() bool {
	w.stopped = w.stopped || !w.Emit(w.Buf)
	w.Buf, w.Work = w.Buf[:0], 0
	return !w.stopped
}

// Reserve makes room for the work of n more elements, and reports whether the writing may continue.
func (w *PartWriter) Reserve(n int) bool {
	if w.Full() {
		w.Flush()
	}
	w.Work += n * elementCost
	return !w.stopped
}

// WriteValue writes the parts of v, each preceded by head. A value from a snapshot needs no lock.
func (w *PartWriter) WriteValue(head []byte, v Value) {
	w.prefix = append(w.prefix[:0], head...)
	switch c := v.Obj.(type) {
	case *List:
		writeListParts(w, c)
	case *Set:
		writeSetParts(w, c)
	case *ZSet:
		writeZSetParts(w, c)
	case *Hash:
		writeHashParts(w, c)
	case *Stream:
		writeStreamParts(w, c)
	default:
		w.writeString(v)
	}
	w.Buf = append(w.Buf, elementNone)
}

// begin adds numbers to the prefix and starts a part.
func (w *PartWriter) begin(header ...uint64) {
	w.prefix = AppendNumbers(w.prefix, header...)
	w.Buf = append(w.Buf, w.prefix...)
	w.written = len(w.Buf)
}

// element starts an element, in a new part if the buffer is full. A part's elements take at least as many bytes as its
// prefix, so no part is empty, and repeating a huge key at most doubles the data.
func (w *PartWriter) element(kind byte) bool {
	if w.Full() && len(w.Buf)-w.written >= len(w.prefix) {
		w.Buf = append(w.Buf, elementNone)
		w.Flush()
		w.begin()
	}
	w.Buf = append(w.Buf, kind)
	w.Work += elementCost
	return !w.stopped
}

// AppendNumbers appends uvarints.
func AppendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func boolNumber(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func (w *PartWriter) writeString(v Value) {
	switch {
	case v.Enc == EncodingInt:
		w.begin(layoutInt, uint64(v.Num))
	case v.Len() <= wholeBytesMax && !v.hasHole():
		w.begin(uint64(v.Enc), uint64(v.Len()))
		w.Buf = v.AppendTo(w.Buf)
	default:
		w.begin(layoutChunks, uint64(v.Len()))
		for at := 0; at < v.Len() && !w.stopped; at += ChunkBytes {
			if v.zeroChunk(at) {
				w.Work += elementCost // A hole still takes a place in the table of chunks.
			} else if w.element(elementPlain) {
				w.Buf = AppendString(AppendNumbers(w.Buf, uint64(at)), UnsafeString(v.ChunkAt(at)))
			}
		}
	}
}

func writeListParts(w *PartWriter, l *List) {
	w.begin(layoutList)
	for _, elem := range l.Elems.From(0) {
		if !w.element(elementPlain) {
			return
		}
		w.Buf = AppendString(w.Buf, UnsafeString(elem))
	}
}

func writeSetParts(w *PartWriter, s *Set) {
	w.begin(layoutSet, boolNumber(s.Members.Big()), boolNumber(s.Hashed))
	for member := range s.Elements() {
		if !w.element(elementPlain) {
			return
		}
		w.Buf = AppendString(w.Buf, member)
	}
}

func writeZSetParts(w *PartWriter, z *ZSet) {
	w.begin(layoutZSet, boolNumber(z.Members.Big()))
	for e := range z.Entries() {
		if !w.element(elementPlain) {
			return
		}
		w.Buf = AppendNumbers(AppendString(w.Buf, e.Member), math.Float64bits(e.Score))
	}
}

func writeHashParts(w *PartWriter, h *Hash) {
	w.begin(layoutHash, boolNumber(h.Fields.Big()), boolNumber(h.Deadlines != nil))
	for field, val := range h.Fields.All() {
		if !w.element(elementPlain) {
			return
		}
		w.Buf = AppendNumbers(AppendString(AppendString(w.Buf, field), val), uint64(h.Deadline(field)))
	}
}

// ReadPart returns the value of before, which holds the earlier parts or is nil, with the next part added. A string may
// alias the input. If d.Bad is set afterwards, before may be half modified and must be removed.
func ReadPart(d *Decoder, before *Item, gen uint32) Value {
	r := partReader{d, before, gen}
	var c Collection
	switch layout := d.Byte(); layout {
	case layoutRaw, layoutInt, layoutEmbstr:
		return r.readString(Encoding(layout))
	case layoutChunks:
		return r.readChunks()
	case layoutList:
		c = r.readList()
	case layoutSet:
		c = r.readSet()
	case layoutZSet:
		c = r.readZSet()
	case layoutHash:
		c = r.readHash()
	case layoutStream:
		return Value{Obj: r.readStream()}
	}
	r.require(c != nil && c.Size() > 0)
	return Value{Obj: c}
}

type partReader struct {
	*Decoder
	before *Item
	gen    uint32
}

// require marks the input as malformed unless ok is set, and reports whether it is still well-formed.
func (r partReader) require(ok bool) bool {
	r.Bad = r.Bad || !ok
	return !r.Bad
}

// more reports whether a plain element follows.
func (r partReader) more() bool {
	kind := r.Byte()
	return r.require(kind <= elementPlain) && kind == elementPlain
}

func (r partReader) flag() bool { return r.Byte() != 0 }

// resume returns a writable collection with the earlier parts.
func resume[T Collection](r partReader, create func(gen uint32) T) T {
	if r.before == nil {
		return create(r.gen)
	}
	c, ok := r.before.Value().Obj.(T)
	switch {
	case !r.require(ok):
		return create(r.gen)
	case c.Generation() != r.gen || r.before.Packed():
		return c.Clone(r.gen).(T)
	}
	return c
}

func (r partReader) readString(enc Encoding) Value {
	v := Value{Enc: enc}
	if enc == EncodingInt {
		v.Num = int64(r.Uvarint())
	} else {
		v.Str = UnsafeString(r.Bytes())
	}
	r.require(r.before == nil && !r.more() && len(v.Str) <= wholeBytesMax)
	return v
}

func (r partReader) readChunks() (v Value) {
	size := r.Small()
	if !r.require(size > BlobBytesMin && size <= StringBytesMax) {
		return v
	}
	if r.before == nil {
		v = v.Overwrite(size, nil, r.gen)
	} else {
		v = r.before.Value()
		r.require(v.Kind() == KindString && v.Len() == size)
	}
	for r.more() {
		if at, chunk := r.Small(), r.Bytes(); r.require(at <= size-len(chunk)) {
			v = v.Overwrite(at, chunk, r.gen)
		}
	}
	return v
}

func (r partReader) readList() *List {
	l := resume(r, NewList)
	for r.more() {
		l.Elems.Push(quicklist.Back, r.Bytes())
	}
	return l
}

func (r partReader) readSet() *Set {
	s := resume(r, NewSet)
	big, hashed := r.flag(), r.flag()
	if big {
		s.Members.Grow()
	}
	if big || hashed {
		s.Hash()
	}
	for r.more() {
		if member := UnsafeString(r.Bytes()); s.Hashed {
			r.require(s.load(member))
		} else {
			r.require(s.Add(member))
		}
	}
	return s
}

func (r partReader) readZSet() *ZSet {
	z := resume(r, NewZSet)
	if r.flag() {
		z.Members.Grow()
	}
	for r.more() {
		e := zset.Entry{Member: UnsafeString(r.Bytes()), Score: math.Float64frombits(r.Uvarint())}
		r.require(!math.IsNaN(e.Score) && z.Members.Add(e))
	}
	return z
}

func (r partReader) readHash() *Hash {
	h := resume(r, NewHash)
	if r.flag() {
		h.Grow()
	}
	if r.flag() {
		h.EnableDeadlines()
	}
	for r.more() {
		field, val, at := UnsafeString(r.Bytes()), UnsafeString(r.Bytes()), r.Uvarint()
		if r.require(at <= FieldDeadlineMax && h.load(field, val)) && at != 0 {
			h.SetDeadline(field, int64(at))
		}
	}
	return h
}
