package store

import "github.com/redoubtdb/redoubt/fsm/internal/structures/dict"

// A small collection is packed: its bytes are stored inline in the item, like a string. That saves three of four
// allocations and all pointers. Executors get a collection that aliases those bytes. Modifying it leaves them intact,
// and storing it creates a new item. Whether a value is packed may differ between nodes.

// Packer is a collection that can be packed, as sets and lists can too. Type.Unpack reverses that.
type Packer interface {
	Collection
	// Packed returns the whole collection in one buffer, or nil if it is not held in one.
	Packed() []byte
}

// A change copies a packed collection twice, out of its item and into the next one. These limits bound that cost.
const (
	packedBytesMax = 512
	// packedHashBytesMax is higher, because hashes hold records: there are many, and each changes seldom.
	packedHashBytesMax = dict.FlatBytesMax
	packedItemBytesMax = packedHashBytesMax + 256 // with the key
)

// upTo returns b, or nil if it is longer than limit.
func upTo(limit int, b []byte) []byte {
	if len(b) > limit {
		return nil
	}
	return b
}

// packed returns the bytes of a collection that fits inline with a key of keyBytes, or nil.
func (v Value) packed(keyBytes int) []byte {
	var piece []byte
	switch c := v.Obj.(type) {
	case *Set:
		if c.intsPack(keyBytes) {
			return c.packInts(keyBytes)
		}
		piece = upTo(packedBytesMax, c.Members.Buffer())
	case *List:
		piece = upTo(packedBytesMax, c.Elems.Buffer())
	case Packer:
		piece = c.Packed()
	}
	if len(piece) == 0 {
		return nil
	}
	return upTo(packedItemBytesMax-keyBytes, piece)
}

// Packs reports whether NewItem packs the value, and so keeps no pointer to it.
func (v Value) Packs(keyBytes int) bool {
	if s, isSet := v.Obj.(*Set); isSet && !s.Hashed {
		return s.intsPack(keyBytes)
	}
	return v.packed(keyBytes) != nil
}

// packedMemUsage returns the MemUsage of a packed item's collection, without allocating it.
func (it *Item) packedMemUsage() int {
	switch it.packedKind() {
	case kindHash:
		h := Hash{Fields: dict.FromBuffer[string](it.valueText())}
		return h.MemUsage()
	case KindSet:
		s := packedSet(it.valueText(), it.Gen)
		return s.MemUsage()
	}
	return types[it.packedKind()].HeaderBytes + withSlack(int(it.valueBytes))
}

// packedKind returns the kind of an inline item.
func (it *Item) packedKind() Kind { return Kind(it.form >> formKindShift) }

// unpack returns the collection of a packed item. old is nil, or an earlier result of the same kind.
func (it *Item) unpack(old Collection) Collection {
	return types[it.packedKind()].Unpack(old, it.valueText(), it.Gen)
}

// PackedHeader is reusable storage for the header of a packed collection, so that a lookup does not allocate.
type PackedHeader struct{ byKind *[kindsMax]Collection }

// Reuse overwrites old with header, or allocates a collection if old is nil.
func Reuse[T any, P interface {
	*T
	Collection
}](old Collection, header T) P {
	p, ok := old.(P)
	if !ok {
		p = new(T)
	}
	*p = header
	return p
}

// Of returns the item's object, or nil for an inline string. For a packed item it is valid until the next call.
func (v *PackedHeader) Of(it *Item) Object {
	switch {
	case it.form&formBig != 0:
		return it.Big().Obj
	case !it.Packed():
		return nil
	case v.byKind == nil:
		v.byKind = new([kindsMax]Collection)
	}
	slot := &v.byKind[it.packedKind()]
	*slot = it.unpack(*slot)
	return *slot
}

// Holds reports whether c points into the header, in which case it must not be retained.
func (v *PackedHeader) Holds(c Collection) bool { return v.byKind != nil && v.byKind[c.Kind()] == c }
