package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Writer writes a file record by record. Each Key must be followed by the method for its type. The first write error is
// sticky, and Close returns it.
type Writer struct {
	// PacksAll makes List pack every element, exactly as Redis 7.0 does, although some newer servers cannot read that.
	PacksAll bool

	dst io.Writer // nil for a payload, which stays in buf
	buf []byte    // not yet flushed
	sum uint64    // checksum of the flushed bytes
	n   int64     // number of flushed bytes
	err error
	// compress enables LZF, as in Redis. It is off for files, where compressing is slower than the disk.
	compress bool
	pack     []byte // the listpack being built
	elements int    // number of elements in pack
	key      string // of the value being written
}

// NewWriter begins a file.
func NewWriter(dst io.Writer) *Writer {
	w := &Writer{dst: dst, buf: make([]byte, 0, 2*bufferBytes)}
	w.buf = fmt.Appendf(w.buf, "REDIS%04d", VersionWritten)
	return w
}

// Aux writes an auxiliary field, which other readers ignore.
func (w *Writer) Aux(name, value string) {
	w.buf = append(w.buf, opAux)
	w.text(name)
	w.text(value)
}

// Database begins a database.
func (w *Writer) Database(db, keys, expires int) {
	w.buf = append(w.buf, opSelectDB)
	w.length(uint64(db))
	w.buf = append(w.buf, opResizeDB)
	w.length(uint64(keys))
	w.length(uint64(expires))
}

// Function writes the source of a library.
func (w *Writer) Function(source string) {
	w.buf = append(w.buf, opFunction)
	w.text(source)
}

// Key starts a key. A deadline of 0 means no expiry.
func (w *Writer) Key(name string, t Type, deadline int64) {
	if deadline != 0 {
		w.buf = append(w.buf, opExpireMillis)
		w.millis(deadline)
	}
	w.buf = append(w.buf, byte(t))
	w.key = name
	w.text(name)
}

// Close finishes the file and returns its size.
func (w *Writer) Close() (int64, error) {
	w.buf = append(w.buf, opEOF)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, CRC64(w.sum, w.buf))
	w.Flush()
	return w.n, w.err
}

// Err returns the first write error, so that the caller can stop early.
func (w *Writer) Err() error { return w.err }

// Flush writes the buffered bytes to the destination.
func (w *Writer) Flush() {
	if w.err == nil {
		w.sum = CRC64(w.sum, w.buf)
		n, err := w.dst.Write(w.buf)
		w.n += int64(n)
		w.err = err
	}
	w.buf = w.buf[:0]
}

// flushIfFull flushes the buffer if it is full.
func (w *Writer) flushIfFull() {
	if len(w.buf) >= bufferBytes && w.dst != nil {
		w.Flush()
	}
}

func (w *Writer) length(n uint64) { w.buf = appendLength(w.buf, n) }

func appendLength(dst []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return append(dst, 0x40|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0x80), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0x81), n)
}

func (w *Writer) millis(at int64) { w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(at)) }

const (
	intTextMax       = 11 // the longest 32-bit integer, "-2147483648"
	compressBytesMin = 21 // Redis does not compress shorter strings.
)

// text writes a string, using the integer encoding if it is a 32-bit integer.
func (w *Writer) text(s string) {
	if len(s) <= intTextMax {
		if n, ok := command.ParseInt(s); ok && n == int64(int32(n)) {
			w.int32(int32(n))
			return
		}
	}
	if !w.compress || len(s) < compressBytesMin || !w.writeCompressed(s) {
		w.length(uint64(len(s)))
		w.raw(s)
	}
}

func (w *Writer) int32(n int32) {
	const encoded = 0xC0
	switch {
	case n == int32(int8(n)):
		w.buf = append(w.buf, encoded+textInt8, byte(n))
	case n == int32(int16(n)):
		w.buf = append(w.buf, encoded+textInt16, byte(n), byte(n>>8))
	default:
		w.buf = binary.LittleEndian.AppendUint32(append(w.buf, encoded+textInt32), uint32(n))
	}
}

// raw writes s in slices, so that the buffer stays small.
func (w *Writer) raw(s string) {
	for w.dst != nil && len(s) > bufferBytes {
		w.buf = append(w.buf, s[:bufferBytes]...)
		s = s[bufferBytes:]
		w.flushIfFull()
	}
	w.buf = append(w.buf, s...)
	w.flushIfFull()
}

// writeCompressed writes s compressed. It returns false and writes nothing if compression does not pay.
func (w *Writer) writeCompressed(s string) bool {
	p := compressors.Get().(*compressor)
	defer compressors.Put(p)
	out, ok := p.compress(s)
	if ok {
		w.compressedHeader(len(out), len(s))
		w.buf = append(w.buf, out...)
	}
	return ok
}

func (w *Writer) compressedHeader(packed, size int) {
	w.buf = append(w.buf, 0xC0|textLZF)
	w.length(uint64(packed))
	w.length(uint64(size))
}

// String writes a string.
func (w *Writer) String(s string) { w.text(s) }

// Int writes n as a string value.
func (w *Writer) Int(n int64) {
	if n == int64(int32(n)) {
		w.int32(int32(n))
		return
	}
	var digits [digitsMax]byte
	s := strconv.AppendInt(digits[:0], n, 10)
	w.buf = append(append(w.buf, byte(len(s))), s...)
}

// Sparse writes a mostly zero string given as parts, each a count of zeros and the bytes after them. It iterates twice.
// Every 264 zeros take 3 bytes of output.
func (w *Writer) Sparse(size int, parts iter.Seq2[int, []byte]) {
	packed := 0
	compressSparse(parts, func(b []byte) { packed += len(b) })
	w.compressedHeader(packed, size)
	compressSparse(parts, func(b []byte) {
		w.buf = append(w.buf, b...)
		w.flushIfFull()
	})
}

// Set writes a value of type Set with n members.
func (w *Writer) Set(n int, members iter.Seq[string]) {
	w.length(uint64(n))
	for m := range members {
		w.text(m)
	}
}

// SetInts writes a value of type SetInts. ints must be sorted.
func (w *Writer) SetInts(ints []int64) {
	width := 2
	for _, n := range ints {
		switch {
		case n != int64(int32(n)):
			width = 8
		case n != int64(int16(n)):
			width = max(width, 4)
		}
	}
	p := binary.LittleEndian.AppendUint32(w.pack[:0], uint32(width))
	p = binary.LittleEndian.AppendUint32(p, uint32(len(ints)))
	for _, n := range ints {
		for i := range width {
			p = append(p, byte(n>>(8*i)))
		}
	}
	w.pack = p
	w.text(view(p))
}

// Hash writes a value of type Hash with n fields.
func (w *Writer) Hash(n int, fields iter.Seq2[string, string]) {
	w.length(uint64(n))
	for name, value := range fields {
		w.text(name)
		w.text(value)
	}
}

// HashPack writes a value of type HashListpack.
func (w *Writer) HashPack(fields iter.Seq2[string, string]) {
	w.beginPack()
	for name, value := range fields {
		w.packText(name)
		w.packText(value)
	}
	w.endPack()
}

// HashFields writes a value of type HashFields, which needs Redis 7.4. deadline returns the expiry time of a field, or
// 0 for none, and first is the earliest of these times.
func (w *Writer) HashFields(n int, first int64, fields iter.Seq2[string, string], deadline func(name string) int64) {
	w.millis(first)
	w.length(uint64(n))
	for name, value := range fields {
		at := deadline(name)
		if at != 0 {
			at += 1 - first
		}
		w.length(uint64(at))
		w.text(name)
		w.text(value)
	}
}

// Zset writes a value of type Zset with n members.
func (w *Writer) Zset(n int, members iter.Seq2[string, float64]) {
	w.length(uint64(n))
	for m, score := range members {
		w.text(m)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(score))
	}
}

// ZsetPack writes a value of type ZsetListpack. members must be in ascending order.
func (w *Writer) ZsetPack(members iter.Seq2[string, float64]) {
	w.beginPack()
	for m, score := range members {
		w.packText(m)
		w.packScore(score)
	}
	w.endPack()
}

// exactMax bounds the scores that Redis keeps as integers.
const exactMax = 1 << 62

func (w *Writer) packScore(f float64) {
	switch n := int64(f); {
	case f >= -exactMax && f <= exactMax && float64(n) == f:
		w.packInt(n)
	case math.IsInf(f, 1):
		w.packText("inf")
	case math.IsInf(f, -1):
		w.packText("-inf")
	default:
		w.packText(strconv.FormatFloat(f, 'g', 17, 64))
	}
}

func (w *Writer) beginPack() { w.pack, w.elements = appendPackHead(w.pack[:0]), 0 }

func (w *Writer) packText(s string) {
	w.pack = appendPackText(w.pack, s)
	w.elements++
}

func (w *Writer) packInt(n int64) {
	w.pack = appendPackInt(w.pack, n)
	w.elements++
}

func (w *Writer) endPack() {
	w.pack = endPack(w.pack, w.elements)
	w.text(view(w.pack))
	if cap(w.pack) > scratchBytesMax {
		w.pack = nil
	}
}

// StringPieces writes a string of size bytes that is given in pieces.
func (w *Writer) StringPieces(size int, pieces iter.Seq[[]byte]) {
	w.length(uint64(size))
	for piece := range pieces {
		w.raw(view(piece))
	}
}
