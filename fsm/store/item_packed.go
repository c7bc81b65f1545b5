package store

import (
	"github.com/redoubtdb/redoubt/fsm/internal/dict"
	"github.com/redoubtdb/redoubt/fsm/internal/zset"
)

// A small hash or sorted set is packed: its listpack is stored inline in the item, like a string. That saves three of
// four allocations and all pointers. Executors get a Hash or ZSet that aliases those bytes. Modifying it leaves them
// intact, and storing it creates a new item. Whether a value is packed may differ between nodes.

// packedBytesMax is the longest listpack that is packed. Beyond it the saving is small, and each change copies more.
const packedBytesMax = 512

// packed returns the listpack of a value that fits inline with a key of keyBytes. Otherwise f is 0.
func (v Value) packed(keyBytes int) (piece []byte, f form) {
	switch o := v.Obj.(type) {
	case *Hash:
		if o.Deadlines == nil {
			piece, f = o.Fields.Buffer(), formHash
		}
	case *ZSet:
		piece, f = o.Members.Buffer(), formZSet
	}
	if len(piece) == 0 || len(piece) > packedBytesMax || keyBytes+len(piece) > InlineBytesMax {
		return nil, 0
	}
	return piece, f
}

// Packs reports whether NewItem packs the value, and so keeps no pointer to it.
func (v Value) Packs(keyBytes int) bool {
	_, f := v.packed(keyBytes)
	return f != 0
}

func hashView(it *Item) Hash {
	return Hash{generation: generation{it.Gen}, Fields: dict.FromBuffer[string](it.valueText())}
}
func zsetView(it *Item) ZSet { return ZSet{generation{it.Gen}, zset.FromBuffer(it.valueText())} }

// PackedHeader is reusable storage for the header of a packed collection, so that a lookup does not allocate.
type PackedHeader struct{ hash, zset Collection }

// reuse overwrites the header in a slot of a PackedHeader, and allocates it on first use.
func reuse[T any, P interface {
	*T
	Collection
}](slot *Collection, header T) P {
	p, ok := (*slot).(P)
	if !ok {
		p = new(T)
		*slot = p
	}
	*p = header
	return p
}

// Of returns the item's object, or nil for an inline string. For a packed item it is valid until the next call.
func (v *PackedHeader) Of(it *Item) Object {
	switch {
	case it.form&formBig != 0:
		return it.Big().Obj
	case it.form&formHash != 0:
		return reuse(&v.hash, hashView(it))
	case it.form&formZSet != 0:
		return reuse(&v.zset, zsetView(it))
	}
	return nil
}

// Holds reports whether c points into the header, in which case it must not be retained.
func (v *PackedHeader) Holds(c Collection) bool { return c == v.hash || c == v.zset }
