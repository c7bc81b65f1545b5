// Package jsonval holds JSON values, and parses and prints them. Members keep their order, and integers stay apart from
// floats.
//
// A Value is immutable. A change returns a new one that shares all but a few kilobytes with the old, so any goroutine
// may keep and read a Value. Whatever the package reveals depends on the contents alone, never on how they came about
// (ADR 51).
package jsonval

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"unsafe"
)

// A value whose encoding has at most packedBytesMax bytes is packed into one buffer without pointers:
//
//	value:   tagNull | tagFalse | tagTrue | tagSmallInt+n | tagInt varint | tagUint u64 | tagFloat f64
//	         | tagShortString+length bytes | tagString length bytes
//	         | { tagArray | tagObject } count length body
//	body:    { value }* of an array, { length name value }* of an object
//
// Counts and lengths are uvarints. A larger container is a tree of such bodies, in which tagRef stands for a child that
// is large too. The encoding exists only in memory, but its sizes decide what the memory budget refuses, so changing
// them needs a new cluster level.
const (
	tagNull = iota
	tagFalse
	tagTrue
	tagInt
	tagUint // above math.MaxInt64
	tagFloat
	tagString
	tagArray
	tagObject
	tagRef
	tagShortString = 0x40
	tagSmallInt    = 0x80

	// packedBytesMax leaves room for a key in store.InlineBytesMax.
	packedBytesMax = 896
)

// The limits of a document.
const (
	// DepthMax is how many arrays and objects may lie within each other.
	DepthMax = 128
	// BytesMax limits Size. A value's text is at most six times that, and so fits into a string of an RDB file.
	BytesMax = 80 << 20
)

// Kind is the type of a value.
type Kind uint8

// None is the kind of the zero Value, which stands for an absent one.
const (
	None Kind = iota
	Null
	Bool
	Int
	Float
	String
	Array
	Object
)

var kindNames = [...]string{"none", "null", "boolean", "integer", "number", "string", "array", "object"}

// String returns the reply of JSON.TYPE.
func (k Kind) String() string { return kindNames[k] }

// Value is a JSON value.
type Value struct {
	enc string // only the tag if big is set
	big *large
}

var kindOfTag = [...]Kind{Null, Bool, Bool, Int, Int, Float, String, Array, Object}

// Kind returns the type of the value.
func (v Value) Kind() Kind {
	switch {
	case v.enc == "":
		return None
	case v.enc[0] >= tagSmallInt:
		return Int
	case v.enc[0] >= tagShortString:
		return String
	}
	return kindOfTag[v.enc[0]]
}

// IsNumber reports whether the value is an Int or a Float.
func (v Value) IsNumber() bool { return v.Kind() == Int || v.Kind() == Float }

// IsContainer reports whether the value is an Array or an Object.
func (v Value) IsContainer() bool { return v.Kind() >= Array }

// The values without parts.
var (
	NullValue   = Value{enc: string([]byte{tagNull})}
	EmptyArray  = Value{enc: string([]byte{tagArray, 0, 0})}
	EmptyObject = Value{enc: string([]byte{tagObject, 0, 0})}
)

// NewBool returns true or false.
func NewBool(b bool) Value {
	if b {
		return Value{enc: string([]byte{tagTrue})}
	}
	return Value{enc: string([]byte{tagFalse})}
}

// NewInt returns an integer.
func NewInt(n int64) Value { return packed(appendInt(nil, n)) }

// NewUint returns an integer.
func NewUint(n uint64) Value { return packed(appendUint(nil, n)) }

// NewFloat returns a float, which must be finite.
func NewFloat(f float64) Value { return packed(appendFloat(nil, f)) }

// NewString returns the concatenation of the parts.
func NewString(parts ...string) Value {
	n := 0
	for _, s := range parts {
		n += len(s)
	}
	b := appendStringHead(make([]byte, 0, 1+uvarintBytes(n)+n), n)
	for _, s := range parts {
		b = append(b, s...)
	}
	return packed(b)
}

// packed takes over b.
func packed(b []byte) Value { return Value{enc: view(b)} }

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func appendInt(dst []byte, n int64) []byte {
	if 0 <= n && n < tagSmallInt {
		return append(dst, tagSmallInt+byte(n))
	}
	return binary.AppendVarint(append(dst, tagInt), n)
}

func appendUint(dst []byte, n uint64) []byte {
	if n <= math.MaxInt64 {
		return appendInt(dst, int64(n))
	}
	return binary.LittleEndian.AppendUint64(append(dst, tagUint), n)
}

func appendFloat(dst []byte, f float64) []byte {
	return binary.LittleEndian.AppendUint64(append(dst, tagFloat), math.Float64bits(f))
}

func appendStringHead(dst []byte, n int) []byte {
	if n < tagSmallInt-tagShortString {
		return append(dst, tagShortString+byte(n))
	}
	return binary.AppendUvarint(append(dst, tagString), uint64(n))
}

func appendContainerHead(dst []byte, tag byte, count, body int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, tag), uint64(count)), uint64(body))
}

func containerBytes(count, body int) int { return 1 + uvarintBytes(count) + uvarintBytes(body) + body }

func uvarintBytes(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// cutUvarint splits a number off well-formed input.
func cutUvarint(s string) (n uint64, rest string) {
	for i := 0; ; i++ {
		n |= uint64(s[i]&0x7f) << (7 * i)
		if s[i] < 0x80 {
			return n, s[i+1:]
		}
	}
}

// encodedBytes returns the length of the value at the start of s.
func encodedBytes(s string) int {
	switch tag := s[0]; {
	case tag >= tagSmallInt, tag <= tagTrue, tag == tagRef:
		return 1
	case tag >= tagShortString:
		return 1 + int(tag-tagShortString)
	case tag == tagFloat, tag == tagUint:
		return 1 + 8
	}
	n, rest := cutUvarint(s[1:])
	switch s[0] {
	case tagInt:
		n = 0
	case tagArray, tagObject:
		n, rest = cutUvarint(rest)
	}
	return len(s) - len(rest) + int(n)
}

// Bool returns the value of a Bool.
func (v Value) Bool() bool { return v.enc[0] == tagTrue }

// Int returns the value of an Int. ok is false for one above math.MaxInt64, which Uint returns.
func (v Value) Int() (n int64, ok bool) {
	switch tag := v.enc[0]; {
	case tag >= tagSmallInt:
		return int64(tag - tagSmallInt), true
	case tag == tagInt:
		zigzag, _ := cutUvarint(v.enc[1:])
		return int64(zigzag>>1) ^ -int64(zigzag&1), true
	}
	return 0, false
}

// Uint returns the value of an Int above math.MaxInt64.
func (v Value) Uint() uint64 { return binary.LittleEndian.Uint64([]byte(v.enc[1:9])) }

// Float returns the value of a Float or an Int.
func (v Value) Float() float64 {
	switch v.enc[0] {
	case tagFloat:
		return math.Float64frombits(v.Uint())
	case tagUint:
		return float64(v.Uint())
	}
	n, _ := v.Int()
	return float64(n)
}

// Str returns the value of a String. It keeps the memory of the values around it alive.
func (v Value) Str() string {
	if v.enc[0] != tagString {
		return v.enc[1:]
	}
	_, s := cutUvarint(v.enc[1:])
	return s
}

// Len returns the number of elements of an Array or members of an Object, and otherwise 0.
func (v Value) Len() int {
	switch {
	case v.big != nil:
		return v.big.items.count
	case !v.IsContainer():
		return 0
	}
	n, _ := cutUvarint(v.enc[1:])
	return int(n)
}

// Size returns the length that the value would have if it were packed.
func (v Value) Size() int {
	if v.big != nil {
		return containerBytes(v.Len(), v.big.body)
	}
	return len(v.enc)
}

// Memory estimates the bytes that the value takes.
func (v Value) Memory() int { return v.Size() + v.overhead() }

// Small reports whether the value is packed.
func (v Value) Small() bool { return v.big == nil && len(v.enc) <= packedBytesMax }

// Packed returns the encoding of a Small value, which must not be modified, or nil.
func (v Value) Packed() []byte {
	if !v.Small() {
		return nil
	}
	return unsafe.Slice(unsafe.StringData(v.enc), len(v.enc))
}

// FromPacked reverses Packed. The value aliases b.
func FromPacked(b []byte) Value { return packed(b) }

// children returns a cursor over a packed container.
func (v Value) children() cursor {
	_, rest := cutUvarint(v.enc[1:])
	_, body := cutUvarint(rest)
	return cursor{enc: body, keyed: v.enc[0] == tagObject}
}

// At returns an element or member by its rank, which must be below Len. An element has no name.
func (v Value) At(rank int) (name string, child Value) {
	if v.big != nil {
		key, child := v.big.items.at(rank)
		return nameOf(key), child
	}
	c := v.children()
	c.skip(rank)
	return c.next()
}

// Member finds a member of an Object. child is of kind None if there is none, or if v is no object.
func (v Value) Member(name string) (child Value, rank int) {
	switch {
	case v.Kind() != Object:
		return Value{}, 0
	case v.big != nil:
		return v.big.member(name)
	}
	return v.children().find(name)
}

// All yields the elements of an Array, with empty names, or the members of an Object. Other values have none.
func (v Value) All() iter.Seq2[string, Value] { return v.From(0) }

// From is like All, but starts at a rank, which must be at most Len.
func (v Value) From(rank int) iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) { v.each(rank, yield) }
}

func (v Value) each(from int, yield func(string, Value) bool) {
	if v.big != nil {
		v.big.items.each(from, func(key string, child Value) bool { return yield(nameOf(key), child) })
	} else if v.IsContainer() {
		c := v.children()
		for c.skip(from); c.more() && yield(c.next()); {
		}
	}
}

// Depth returns how many containers lie within each other in v. It visits all of them.
func (v Value) Depth() (depth int) {
	if !v.IsContainer() {
		return 0
	}
	for _, child := range v.All() {
		depth = max(depth, child.Depth())
	}
	return depth + 1
}

// Equal reports whether two values have the same kind and contents. The order of members does not matter. It visits no
// more than the smaller of the two.
func Equal(a, b Value) bool {
	switch {
	case a.Kind() != b.Kind() || a.Size() != b.Size() || a.Len() != b.Len():
		return false
	case a.Kind() == Float:
		return a.Float() == b.Float()
	case a == b:
		return true
	}
	rank := 0
	for name, child := range a.All() {
		other, _ := b.Member(name)
		if a.Kind() == Array {
			_, other = b.At(rank)
		}
		rank++
		if !Equal(child, other) {
			return false
		}
	}
	return a.IsContainer()
}
