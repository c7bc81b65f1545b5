package store

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// Value is a key's value as executors pass it around: an integer (if Enc is EncodingInt), an object or a string. It is
// transient. Str may alias a call's arguments or an item, and NewItem copies it.
type Value struct {
	Str string
	Num int64
	Obj Object // a Collection, or a Text, appendedText or Blob for a string
	// Enc is the OBJECT ENCODING of a string. It is replicated state, because it depends on the value's history: "12"
	// is int after SET but raw after APPEND.
	Enc Encoding
}

// Object is a value that an item points to. Text, appendedText and number are immutable. The others record their
// generation, as items do, and are copied on write if a snapshot may share them.
type Object interface {
	Kind() Kind
}

// Kind is the Redis type of a value.
type Kind uint8

// The kinds of Redis's own types. The numbers are stored in logs and must never change.
const (
	KindString Kind = iota
	KindList
	KindSet
	KindZSet
	kindHash
	KindStream
)

// Encoding is the encoding that Redis would use for a string.
type Encoding uint8

// These numbers are stored in snapshots and must never change.
const (
	EncodingRaw Encoding = iota
	EncodingInt
	EncodingEmbstr
)

func (e Encoding) String() string {
	switch e {
	case EncodingInt:
		return "int"
	case EncodingEmbstr:
		return "embstr"
	}
	return "raw"
}

func (v Value) Kind() Kind {
	if v.Obj == nil {
		return KindString
	}
	return v.Obj.Kind()
}

// StringBytesMax is the longest string value, Redis's proto-max-bulk-len.
const StringBytesMax = 512 << 20

// EmbstrBytesMax is the longest string that Redis encodes as embstr.
const EmbstrBytesMax = 44 // Redis 7.0: OBJ_ENCODING_EMBSTR_SIZE_LIMIT

const integerBytesMax = 20 // the longest 64-bit integer, "-9223372036854775808"

// StringValue returns s with the encoding that SET chooses in Redis 7.0. The result aliases s.
func StringValue(s []byte) Value {
	if len(s) <= integerBytesMax {
		if n, ok := command.ParseInt(s); ok {
			return IntValue(n)
		}
	}
	return TextValue(UnsafeString(s))
}

// TextValue returns a string that is never encoded as an integer, as INCRBYFLOAT stores it.
func TextValue(s string) Value {
	if len(s) <= EmbstrBytesMax {
		return Value{Str: s, Enc: EncodingEmbstr}
	}
	return RawValue(s)
}

// RawValue returns a string with the raw encoding, as APPEND and SETRANGE leave it.
func RawValue(s string) Value { return Value{Str: s, Enc: EncodingRaw} }

// IntValue returns a string that is stored as an integer.
func IntValue(n int64) Value { return Value{Num: n, Enc: EncodingInt} }

// Inline reports whether the value fits inside an item with a key of keyBytes.
func (v Value) Inline(keyBytes int) bool {
	n, ok := v.inlineBytes()
	return ok && keyBytes+n <= InlineBytesMax
}

// inlineBytes returns the inline size of the value. ok is false for a blob or collection.
func (v Value) inlineBytes() (n int, ok bool) {
	if v.Enc == EncodingInt {
		return integerBytes, true
	}
	if s, ok := textOf(v.Obj); ok {
		return len(s), true
	}
	return len(v.Str), v.Obj == nil
}

// boxed returns the value as an object that an item may retain.
func (v Value) boxed() Object {
	switch {
	case v.Enc == EncodingInt:
		return number(v.Num)
	case v.Obj != nil:
		return v.Obj
	}
	return Text(piecewise.String(v.Str))
}

// EncodingName returns the reply of OBJECT ENCODING.
func (v Value) EncodingName() string {
	if c, ok := v.Obj.(Collection); ok {
		return c.Encoding()
	}
	return v.Enc.String()
}

// The methods below are for values of KindString.

// Flat returns the string if it is contiguous. ok is false for a blob.
func (v Value) Flat() (s string, ok bool) {
	if v.Enc == EncodingInt {
		return strconv.FormatInt(v.Num, 10), true
	}
	if v.Obj == nil {
		return v.Str, true
	}
	return textOf(v.Obj)
}

// Len is the length of a string in bytes.
func (v Value) Len() int {
	if v.Enc == EncodingInt {
		var digits [integerBytesMax]byte
		return len(strconv.AppendInt(digits[:0], v.Num, 10))
	}
	if b, ok := v.Obj.(*Blob); ok {
		return b.Size
	}
	s, _ := v.Flat()
	return len(s)
}

// Slice returns bytes [from, to) of a string, 0 <= from <= to <= Len.
func (v Value) Slice(from, to int) string {
	if s, ok := v.Flat(); ok {
		return s[from:to]
	}
	return v.Obj.(*Blob).slice(from, to)
}

// Text returns a whole string.
func (v Value) Text() string { return v.Slice(0, v.Len()) }

// AppendTo appends the whole string to dst. If v comes from a snapshot, it may run concurrently with writes.
func (v Value) AppendTo(dst []byte) []byte {
	if v.Enc == EncodingInt {
		return strconv.AppendInt(dst, v.Num, 10)
	}
	return v.AppendRange(dst, 0, v.Len())
}

// AppendRange appends bytes [from, to) of a string to dst.
func (v Value) AppendRange(dst []byte, from, to int) []byte {
	if s, ok := v.Flat(); ok {
		return piecewise.Append(dst, s[from:to])
	}
	v.Obj.(*Blob).Each(from, to, func(p []byte) { dst = append(dst, p...) })
	return dst
}

// Integer reads a string as a counter.
func (v Value) Integer() (int64, bool) {
	if v.Enc == EncodingInt {
		return v.Num, true
	}
	s, ok := v.Flat() // a blob is far longer than any integer
	if !ok {
		return 0, false
	}
	return command.ParseInt(s)
}

// Overwrite returns the string with a copy of s at offset off, padded with zeros if needed. A blob of generation gen is
// modified in place, at a cost proportional to s and not to the blob.
func (v Value) Overwrite(off int, s []byte, gen uint32) Value {
	n := max(v.Len(), off+len(s))
	b, ok := v.Obj.(*Blob)
	switch {
	case ok:
		b = b.writable(gen)
	case n > BlobBytesMin:
		b = NewBlob(v.Text(), gen)
	case n > InlineBytesMax && off == v.Len():
		return v.appended(s)
	default:
		return v.spliced(off, s, n)
	}
	b.Grow(n)
	b.WriteAt(off, UnsafeString(s), gen)
	return Value{Obj: b, Enc: EncodingRaw}
}

// spliced returns a new short string of n bytes with s at offset off.
func (v Value) spliced(off int, s []byte, n int) Value {
	p := make([]byte, n)
	v.AppendTo(p[:0])
	copy(p[off:], s)
	if n <= InlineBytesMax {
		return RawValue(UnsafeString(p))
	}
	return Value{Obj: Text(UnsafeString(p)), Enc: EncodingRaw}
}

// Share returns an independent copy-on-write copy of the value, for another key.
func (v Value) Share(gen uint32) Value {
	switch o := v.Obj.(type) {
	case *Blob:
		v.Obj = o.Share(gen)
	case Collection:
		v.Obj = o.Clone(gen)
	}
	return v
}
