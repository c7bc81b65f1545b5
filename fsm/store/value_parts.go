package store

import "encoding/binary"

// A value moves between shards in parts. Together they are as exact as a snapshot, but unlike RDB they can end after
// any element, and the parts read so far always form a value that a snapshot can hold:
//
//	part: layout u8  header  { element type u8  element }*  0
//
// docs/internals/FORMATS.md lists the headers and elements. These numbers are stored in logs and must never change.
const (
	layoutRaw = iota
	layoutInt
	layoutEmbstr
	layoutChunks
	// The layout of a collection is layoutChunks plus its Kind.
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
	elementActive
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
	if c, ok := v.Obj.(Collection); ok {
		c.WriteParts(w)
	} else {
		w.writeString(v)
	}
	w.Buf = append(w.Buf, elementNone)
}

// Begin starts the parts of a collection. Each of them repeats the header.
func (w *PartWriter) Begin(k Kind, header ...uint64) {
	w.prefix = AppendNumbers(w.prefix, layoutChunks+uint64(k))
	w.begin(header...)
}

// Element starts an element, which the caller appends to Buf. It reports whether the writing may continue.
func (w *PartWriter) Element() bool { return w.element(elementPlain) }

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

// ReadPart returns the value of before, which holds the earlier parts or is nil, with the next part added. A string may
// alias the input. If d.Bad is set afterwards, before may be half modified and must be removed.
func ReadPart(d *Decoder, before *Item, gen uint32) Value {
	r, layout := PartReader{d, before, gen}, d.Byte()
	switch {
	case layout < layoutChunks:
		return r.readString(Encoding(layout))
	case layout == layoutChunks:
		return r.readChunks()
	}
	t := Kind(layout - layoutChunks).Type()
	if !r.Require(t != nil) {
		return Value{}
	}
	v := t.ReadPart(r)
	_, stays := v.Obj.(KeepEmpty)
	r.Require(stays || v.Obj.(Collection).Size() > 0)
	return v
}

// PartReader decodes one part of a value, from its header on.
type PartReader struct {
	*Decoder
	before *Item
	gen    uint32
}

// Require marks the input as malformed unless ok is set, and reports whether it is still well-formed.
func (r PartReader) Require(ok bool) bool {
	r.Bad = r.Bad || !ok
	return !r.Bad
}

// More reports whether a plain element follows.
func (r PartReader) More() bool {
	kind := r.Byte()
	return r.Require(kind <= elementPlain) && kind == elementPlain
}

func (r PartReader) flag() bool { return r.Byte() != 0 }

// ResumeParts returns a writable collection with the earlier parts.
func ResumeParts[T Collection](r PartReader, create func(gen uint32) T) T {
	if r.before == nil {
		return create(r.gen)
	}
	c, ok := r.before.Value().Obj.(T)
	switch {
	case !r.Require(ok):
		return create(r.gen)
	case c.Generation() != r.gen || r.before.Packed():
		return c.Clone(r.gen).(T)
	}
	return c
}
