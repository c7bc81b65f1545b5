package link

// Cursor is where a routing proxy's SCAN goes on. As a number it has at most 14 digits, which Lua prints in full:
//
//	by slot:   0  order 12 bits  slot 14 bits  hash 20 bits
//	otherwise: 1  000  order 12 bits  hash 31 bits
//
// The zero value is the start of a scan.
type Cursor struct {
	// BySlot is set if the shard goes through its slots one by one. All keys below Slot have then been returned.
	BySlot bool
	Slot   int
	// Order is a result of ScanOrder. Hash is a position in that order, of which only the leading bits are kept.
	Order, Hash uint64
}

const (
	orderBits     = 12
	slotBits      = 14
	slotHashBits  = 20
	wholeHashBits = 31
	wholeMark     = 1 << (orderBits + slotBits + slotHashBits)
)

// ScanOrder names the order of a shard's keys. Each shard has its own, and a slot's next owner has a higher epoch.
func ScanOrder(epoch uint64) uint64 { return epoch%(1<<orderBits-1) + 1 }

// ParseCursor decodes a cursor. Any other number, such as a cursor from before the shards, gives the zero Cursor.
func ParseCursor(n uint64) Cursor {
	const orderShift = slotBits + slotHashBits
	switch {
	case n < 1<<orderShift, n >= wholeMark+1<<(orderBits+wholeHashBits):
		return Cursor{}
	case n >= wholeMark:
		return Cursor{Order: (n - wholeMark) >> wholeHashBits, Hash: n << (64 - wholeHashBits)}
	}
	slot := (n >> slotHashBits) % (1 << slotBits)
	return Cursor{BySlot: true, Slot: int(slot), Order: n >> orderShift, Hash: n << (64 - slotHashBits)}
}

// Number encodes the cursor.
func (c Cursor) Number() uint64 {
	if c.BySlot {
		return (c.Order<<slotBits|uint64(c.Slot))<<slotHashBits | c.Hash>>(64-slotHashBits)
	}
	return wholeMark | c.Order<<wholeHashBits | c.Hash>>(64-wholeHashBits)
}
