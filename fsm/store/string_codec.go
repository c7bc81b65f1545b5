package store

import (
	"iter"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// StringType is the type of strings. They are no Collection, and Value has their methods.
var StringType = &Type{Kind: KindString, Name: "string", ReadRDB: readString}

var zeroText = strings.Repeat("\x00", ChunkBytes)

// WriteString writes a string value. In one longer than BlobBytesMin, holes (aligned chunks of zeros) are compressed,
// so that a sparse string stays small in a snapshot. The output depends only on the bytes, not on their representation.
func (v Value) WriteString(w *rdb.Writer) {
	switch s, flat := v.Flat(); {
	case v.Enc == EncodingInt:
		w.Int(v.Num)
	case v.hasHole():
		w.Sparse(v.Len(), v.runs)
	case flat:
		w.String(s)
	default:
		b := v.Obj.(*Blob)
		w.StringPieces(b.Size, func(yield func([]byte) bool) {
			for at := 0; at < b.Size && yield(UnsafeBytes(b.slice(at, v.chunkEnd(at)))); at = v.chunkEnd(at) {
			}
		})
	}
}

// runs yields each non-zero chunk with the number of zeros that precede it.
func (v Value) runs(yield func(zeros int, chunk []byte) bool) {
	hole := 0
	var chunk []byte
	for at := 0; at < v.Len(); at = v.chunkEnd(at) {
		if v.zeroChunk(at) {
			hole += v.chunkEnd(at) - at
			continue
		}
		chunk = v.AppendRange(chunk[:0], at, v.chunkEnd(at))
		if !yield(hole, chunk) {
			return
		}
		hole = 0
	}
	if hole > 0 {
		yield(hole, nil)
	}
}

// hasHole reports whether a string is written with holes.
func (v Value) hasHole() bool {
	if v.Kind() != KindString || v.Len() <= BlobBytesMin {
		return false
	}
	for at := 0; at < v.Len(); at = v.chunkEnd(at) {
		if v.zeroChunk(at) {
			return true
		}
	}
	return false
}

// chunkEnd returns the end of the chunk that starts at offset at.
func (v Value) chunkEnd(at int) int { return min(at+ChunkBytes, v.Len()) }

// zeroChunk reports whether the chunk that begins at at is all zeros.
func (v Value) zeroChunk(at int) bool {
	if s, ok := v.Flat(); ok {
		end := v.chunkEnd(at)
		return s[at:end] == zeroText[:end-at]
	}
	data := v.Obj.(*Blob).Chunks[at/ChunkBytes].Data
	return data == nil || *data == zeros // bytes past the end are zero
}

// flatBytesMax is the longest string that is loaded into one piece, for which it is in memory twice for a moment.
const flatBytesMax = 32 << 20

// readString returns a value that may alias the reader's buffer until the next read.
func readString(r *rdb.Reader, _ uint32, _ SizeRule) Value {
	whole, size, pieces := r.String()
	if pieces == nil {
		return StringValue(whole)
	}
	return readPieces(r, size, pieces)
}

// readPieces is separate from readString because its loops make variables escape to the heap.
func readPieces(r *rdb.Reader, size int, pieces iter.Seq[[]byte]) Value {
	if size <= BlobBytesMin {
		whole := make([]byte, 0, size)
		for piece := range pieces {
			whole = append(whole, piece...)
		}
		return StringValue(whole)
	}
	b := &Blob{Gen: genFrozen}
	b.Grow(size)
	at := 0
	for piece := range pieces {
		b.fill(at, piece)
		at += len(piece)
	}
	v := Value{Obj: b, Enc: EncodingRaw}
	if r.Err() == nil && size <= flatBytesMax && !v.hasHole() {
		return Value{Obj: Text(v.Text()), Enc: EncodingRaw}
	}
	return v
}

// fill writes p into a zero region of an unshared blob, without allocating chunks that stay zero.
func (b *Blob) fill(off int, p []byte) {
	for len(p) > 0 {
		n := min(len(p), ChunkBytes-off%ChunkBytes)
		if b.Chunks[off/ChunkBytes].Data != nil || UnsafeString(p[:n]) != zeroText[:n] {
			b.WriteAt(off, UnsafeString(p[:n]), b.Gen)
		}
		p, off = p[n:], off+n
	}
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

func (r PartReader) readString(enc Encoding) Value {
	v := Value{Enc: enc}
	if enc == EncodingInt {
		v.Num = int64(r.Uvarint())
	} else {
		v.Str = UnsafeString(r.Bytes())
	}
	r.Require(r.before == nil && !r.More() && len(v.Str) <= wholeBytesMax)
	return v
}

func (r PartReader) readChunks() (v Value) {
	size := r.Small()
	if !r.Require(size > BlobBytesMin && size <= StringBytesMax) {
		return v
	}
	if r.before == nil {
		v = v.Overwrite(size, nil, r.gen)
	} else {
		v = r.before.Value()
		r.Require(v.Kind() == KindString && v.Len() == size)
	}
	for r.More() {
		if at, chunk := r.Small(), r.Bytes(); r.Require(at <= size-len(chunk)) {
			v = v.Overwrite(at, chunk, r.gen)
		}
	}
	return v
}

// stringHint returns the encoding plus one, or 0 if that is the one which SET would choose.
func (v Value) stringHint() byte {
	chosen := EncodingRaw
	if v.Enc != EncodingInt && v.Len() <= EmbstrBytesMax {
		chosen = StringValue(UnsafeBytes(v.Text())).Enc
	}
	if v.Enc == EncodingInt || v.Enc == chosen {
		return 0
	}
	return byte(v.Enc) + 1
}

func (v Value) withStringHint(hint byte) (Value, bool) {
	if v.Enc == EncodingInt {
		v = Value{Str: strconv.FormatInt(v.Num, 10)}
	}
	v.Enc = Encoding(hint - 1)
	return v, v.Enc == EncodingRaw || v.Enc == EncodingEmbstr
}
