package store

import (
	"encoding/binary"
	"strings"
	"sync/atomic"
	"unsafe"
)

// Item is a key with its value. Typical datasets have millions of short keys and short strings, so such an item is a
// single piece of memory without pointers: the fields below, directly followed by:
//
//	key  keyBytes
//	value  valueBytes     a string's bytes, 8 bytes of an integer (EncodingInt), or a collection (item_packed.go)
//	deadline  8 bytes     only with formDeadline
//
// In a large database these are records in segments, and move when those are cleaned (keyspace_clean.go). An item that
// needs pointers (for an object, a long string or a collision chain) is a bigItem, which starts with the same fields.
//
// Items must come from the constructors and must never be copied by value. Key and string bytes are immutable, because
// replies and snapshots read them without copying. In an item of the current generation, the version, an integer, an
// already allocated deadline and a big item's object may change in place.
type Item struct {
	// Version is the machine's modification counter when the item was last modified. WATCH compares it.
	Version uint64
	// Gen is the generation in which the item was created. An older item may be shared with a snapshot and must be
	// replaced, not modified.
	Gen uint32
	// Access is this node's LRU and LFU data (fsm/engine/eviction.go). It is 0 before the first access.
	Access               atomic.Uint32
	keyBytes, valueBytes uint16 // lengths of the inline data; 0 in a bigItem
	form                 form
	Enc                  Encoding // see Value.Enc
}

// form describes an item's memory layout, which may differ between nodes.
type form uint8

const (
	formBig      form = 1 << iota // the item is the head of a bigItem
	formDeadline                  // the inline data end with a deadline, which may be 0

	formKindShift = 4 // the upper bits have the Kind of an inline item
)

const (
	// InlineBytesMax limits the combined size of an inline key and value, and so the cost of copying an item on write.
	// Longer strings are allocated separately and shared between copies.
	InlineBytesMax = 1024

	textOffset   = unsafe.Offsetof(Item{}.Enc) + 1 // the inline data also use the struct's padding
	integerBytes = 8
	timeBytes    = 8
	itemWordsMin = (unsafe.Sizeof(Item{}) + 7) / 8
)

// bigItem is an item with pointers.
type bigItem struct {
	Item
	name     string
	deadline int64
	Obj      Object // never nil
	next     *Item  // the next item in the collision chain
	// memUsage is the size last accounted to the keyspace. The object may have changed since.
	memUsage int64
}

// Text is an immutable, separately allocated string.
type Text string

// number is the integer value of a bigItem.
type number int64

func (Text) Kind() Kind   { return KindString }
func (number) Kind() Kind { return KindString }

// NewItem creates an item in generation gen. It copies the key and string bytes but shares an object. A deadline of 0
// means none.
func NewItem(key string, v Value, deadline int64, gen uint32) *Item {
	var l layout
	if !l.init(key, v, deadline) {
		return NewBigItem(key, v, deadline, gen)
	}
	it := newInlineItem(l.words())
	l.write(it, gen)
	return it
}

// layout is the contents of an inline item that is about to be allocated.
type layout struct {
	key, text  string // text is unused for an integer
	number     int64
	deadline   int64
	valueBytes int
	form       form
	enc        Encoding
}

// init reports whether the value can be inline.
func (l *layout) init(key string, v Value, deadline int64) bool {
	l.key = key
	l.deadline = deadline
	if deadline != 0 {
		l.form = formDeadline
	}
	if !v.Inline(len(key)) {
		piece := v.packed(len(key))
		if piece == nil {
			return false
		}
		l.form |= form(v.Kind()) << formKindShift
		v = RawValue(UnsafeString(piece))
	}
	l.enc = v.Enc
	l.valueBytes, _ = v.inlineBytes()
	l.number = v.Num
	if v.Enc != EncodingInt {
		l.text, _ = v.Flat()
	}
	return true
}

func (l *layout) words() int { return inlineWords(len(l.key), l.valueBytes, l.form) }

// write fills in an item of zeros.
func (l *layout) write(it *Item, gen uint32) {
	it.Gen, it.Enc, it.form = gen, l.enc, l.form
	it.keyBytes, it.valueBytes = uint16(len(l.key)), uint16(l.valueBytes)
	copy(it.Bytes(0, len(l.key)), l.key)
	if l.enc == EncodingInt {
		binary.LittleEndian.PutUint64(it.valueText(), uint64(l.number))
	} else {
		copy(it.valueText(), l.text)
	}
	it.SetDeadline(l.deadline)
}

func inlineWords(keyBytes, valueBytes int, f form) int {
	n := int(textOffset) + keyBytes + valueBytes
	if f&formDeadline != 0 {
		n += timeBytes
	}
	return max(int(itemWordsMin), (n+7)/8)
}

// words returns the size of an inline item's allocation.
func (it *Item) words() int { return inlineWords(int(it.keyBytes), int(it.valueBytes), it.form) }

// newInlineItem allocates an object of zeros. uint64 gives the fields their alignment.
func newInlineItem(words int) *Item {
	return (*Item)(unsafe.Pointer(unsafe.SliceData(make([]uint64, words))))
}

// copyTo copies an inline item into an allocation of its size. A reader of a snapshot may be storing Access meanwhile.
func (it *Item) copyTo(to *Item) {
	to.Version, to.Gen, to.Enc, to.form = it.Version, it.Gen, it.Enc, it.form
	to.keyBytes, to.valueBytes = it.keyBytes, it.valueBytes
	*(*uint32)(unsafe.Pointer(&to.Access)) = it.Access.Load() // Nobody sees it yet, and an atomic store is slow.
	n := it.words()*8 - int(textOffset)
	copy(to.Bytes(0, n), it.Bytes(0, n))
}

// Detached returns an equal item that is in no segment. A pointer into a segment keeps all of it alive, so whoever
// keeps many items while others are written must keep these instead.
func (it *Item) Detached() *Item {
	if it.Big() != nil {
		return it
	}
	c := newInlineItem(it.words())
	it.copyTo(c)
	return c
}

// NewBigItem creates an item that points to its value, so that the value can change in place.
func NewBigItem(key string, v Value, deadline int64, gen uint32) *Item {
	b := &bigItem{name: strings.Clone(key), deadline: deadline, Obj: v.boxed()}
	b.Gen, b.Enc, b.form = gen, v.Enc, formBig
	return &b.Item
}

// Big returns the enclosing bigItem, or nil for an inline item.
func (it *Item) Big() *bigItem {
	if it.form&formBig == 0 {
		return nil
	}
	return (*bigItem)(unsafe.Pointer(it))
}

// Bytes returns n bytes of the item's inline data.
func (it *Item) Bytes(from, n int) []byte {
	if n == 0 {
		return nil // from may lie past the allocation
	}
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(it), int(textOffset)+from)), n)
}

// Key returns the key. Like a string value, it stays valid after the item is replaced.
func (it *Item) Key() string {
	if b := it.Big(); b != nil {
		return b.name
	}
	return UnsafeString(it.Bytes(0, int(it.keyBytes)))
}

// Value returns the value. A string or packed collection aliases the item's bytes.
func (it *Item) Value() Value {
	if b := it.Big(); b != nil {
		if n, ok := b.Obj.(number); ok {
			return Value{Num: int64(n), Enc: EncodingInt}
		}
		return Value{Obj: b.Obj, Enc: it.Enc}
	}
	if it.Packed() {
		return Value{Obj: it.unpack(nil)}
	}
	p := it.valueText()
	if it.Enc == EncodingInt {
		return Value{Num: int64(binary.LittleEndian.Uint64(p)), Enc: EncodingInt}
	}
	return Value{Str: UnsafeString(p), Enc: it.Enc}
}

func (it *Item) valueText() []byte { return it.Bytes(int(it.keyBytes), int(it.valueBytes)) }

func (it *Item) Kind() Kind {
	if it.form&formBig != 0 {
		return it.Big().Obj.Kind()
	}
	return it.packedKind()
}

// ExpireAt returns the key's deadline in Unix milliseconds, or 0 if it has none.
func (it *Item) ExpireAt() int64 {
	if it.form&(formBig|formDeadline) == 0 {
		return 0
	}
	if b := it.Big(); b != nil {
		return b.deadline
	}
	return int64(binary.LittleEndian.Uint64(it.deadlineBytes()))
}

func (it *Item) deadlineBytes() []byte {
	return it.Bytes(int(it.keyBytes)+int(it.valueBytes), timeBytes)
}

// Next returns the next item in the collision chain.
func (it *Item) Next() *Item {
	if b := it.Big(); b != nil {
		return b.next
	}
	return nil
}

// Expired reports whether the key, or every field of its hash, has expired at time now.
func (it *Item) Expired(now int64) bool {
	at := it.EffectiveExpireAt()
	return at != 0 && at <= now
}

// EffectiveExpireAt returns when the key disappears: at its own deadline or with the last field of its hash, whichever
// is earlier. It returns 0 for never.
func (it *Item) EffectiveExpireAt() int64 {
	at := it.ExpireAt()
	if h := UnpackedHash(it); h != nil {
		if last := h.lastDeadline(); last != 0 && (at == 0 || last < at) {
			return last
		}
	}
	return at
}

// UnpackedHash returns the item's hash, or nil if it has another type or is packed. Packed hashes have no field
// deadlines. The package comment says why this is not a method.
func UnpackedHash(it *Item) *Hash {
	if b := it.Big(); b != nil {
		h, _ := b.Obj.(*Hash)
		return h
	}
	return nil
}

// IndexedFieldDeadline returns the deadline under which the item is indexed in Keyspace.Fields, or 0.
func (it *Item) IndexedFieldDeadline() int64 {
	if h := UnpackedHash(it); h != nil && h.Deadlines != nil {
		return h.Deadlines.indexedAt
	}
	return 0
}

// Packed reports whether the item holds a collection inline.
func (it *Item) Packed() bool { return it.packedKind() != KindString }

// SetDeadline modifies an item of the current generation in place. It returns false if the item has no space for a
// deadline.
func (it *Item) SetDeadline(at int64) bool {
	if b := it.Big(); b != nil {
		b.deadline = at
		return true
	}
	if it.form&formDeadline == 0 {
		return at == 0
	}
	binary.LittleEndian.PutUint64(it.deadlineBytes(), uint64(at))
	return true
}

// SetValue modifies an item of the current generation in place and reports whether that was possible.
func (it *Item) SetValue(v Value) bool {
	if b := it.Big(); b != nil {
		b.Obj, b.Enc = v.boxed(), v.Enc
		return true
	}
	if it.Enc != EncodingInt || v.Enc != EncodingInt {
		return false
	}
	binary.LittleEndian.PutUint64(it.Bytes(int(it.keyBytes), integerBytes), uint64(v.Num))
	return true
}

// CloneWithDeadline returns an unchained copy with the given deadline and generation.
func (it *Item) CloneWithDeadline(deadline int64, gen uint32) *Item {
	c := NewItem(it.Key(), it.Value(), deadline, gen)
	c.Version = it.Version
	c.Access.Store(it.Access.Load())
	if b, was := c.Big(), it.Big(); b != nil && was != nil {
		b.memUsage = was.memUsage
	}
	return c
}

// Clone returns an unchained copy in generation gen.
func (it *Item) Clone(gen uint32) *Item { return it.CloneWithDeadline(it.ExpireAt(), gen) }

// WithNext chains next after an item of the current generation. It returns the item, or a big copy if it had no space
// for the pointer.
func (it *Item) WithNext(next *Item) *Item {
	b := it.Big()
	if b == nil && next == nil {
		return it
	}
	if b == nil {
		b = NewBigItem(it.Key(), it.Value(), it.ExpireAt(), it.Gen).Big()
		b.memUsage = it.CountedSize()
		b.Version = it.Version
		b.Access.Store(it.Access.Load())
	}
	b.next = next
	return &b.Item
}

// UnsafeString converts without copying. b must not change while the string is in use.
func UnsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// UnsafeBytes converts without copying. The result must not be modified.
func UnsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
