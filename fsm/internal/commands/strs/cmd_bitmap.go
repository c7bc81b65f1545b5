package strs

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Bitmaps are strings. Bit 0 is the most significant bit of the first byte.
var bitmapCommands = []engine.Command{
	bitmapGroup.Write("setbit key offset value:integer",
		4, "2.2.0", command.DenyOOM, command.Access|command.Update, setbit,
		"Sets or clears a bit of the string value of a key.", "O(1)").WithPropagation(engine.Verbatim).Amplifying(),
	bitmapGroup.Read("getbit key offset", 3, "2.2.0", command.Fast, command.Access, getbit,
		"Returns a bit of the string value of a key.", "O(1)"),
	bitmapGroup.Read("bitcount key index[start:integer end:integer index_unit[BYTE | BIT]@7.0.0]",
		-2, "2.6.0", 0, command.Access, bitcount,
		"Counts the bits that are set in a string or a part of it.", "O(N) for N bytes").
		WithCostMax(cmdutil.PerElement(1)),
	bitmapGroup.Read("bitpos key bit index[start:integer end_index[end:integer index_unit[BYTE | BIT]@7.0.0]]",
		-3, "2.8.7", 0, command.Access, bitpos,
		"Finds the first bit that is set, or clear, in a string or a part of it.", "O(N) for N bytes").
		WithCostMax(cmdutil.PerElement(1)),
	{Spec: command.Spec{
		Syntax: "bitop operation(AND | OR | XOR | NOT | DIFF@8.2.0 | DIFF1@8.2.0 | ANDOR@8.2.0 | ONE@8.2.0) " +
			"destkey key...",
		Arity: -4, Flags: command.Write | command.DenyOOM, Group: "bitmap", Since: "2.6.0",
		Keys: []command.KeySpec{engine.KeyAt(2, command.OW|command.Update),
			{Flags: command.RO | command.Access, Index: 3, Last: -1, Step: 1}},
		Summary: "Stores the bitwise AND, OR, XOR or NOT of strings.", Complexity: "O(N) for N bytes of all strings",
	}, Run: bitop, CostMax: cmdutil.PerElement(2), Amplifies: true},
	bitmapGroup.Write("bitfield key operation[GET encoding offset | "+
		"write([OVERFLOW (WRAP | SAT | FAIL)] write_operation(SET encoding offset value:integer | "+
		"INCRBY encoding offset increment:integer))]...",
		-2, "3.2.0", command.DenyOOM, command.Access|command.Update|command.VariableFlags, bitfield,
		"Reads, sets and increments integers of any width in a string.", "O(1) for each operation").
		WithPropagation(engine.Verbatim).Amplifying(),
	bitmapGroup.Read("bitfield_ro key [GET encoding offset]...",
		-2, "6.0.0", command.Fast, command.Access, bitfieldReadOnly,
		"Reads integers of any width in a string.", "O(1) for each operation"),
}

const (
	errBitOffset = "ERR bit offset is not an integer or out of range"

	// bitsMax is the number of bits of the longest string.
	bitsMax = store.StringBytesMax * 8
)

func bitOffsetArg(arg []byte, r command.Reply) (at int, ok bool) {
	n, ok := command.ParseInt(arg)
	if !ok || n < 0 || n >= bitsMax {
		r.Error(errBitOffset)
		return 0, false
	}
	return int(n), true
}

func setbit(tx *engine.Tx, c *command.Call, r command.Reply) {
	at, ok := bitOffsetArg(c.Args[2], r)
	if !ok {
		return
	}
	on, ok := command.ParseInt(c.Args[3])
	if !ok || on&^1 != 0 {
		r.Error("ERR bit is not an integer or out of range")
		return
	}
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	v := stringOf(it)
	if !reserveLength(tx, v, at/8+1, r) {
		return
	}
	was := v.Bit(at)
	r.Int(was)
	if was == on && at/8 < v.Len() {
		makeRaw(tx, it)
		return
	}
	mask := byte(0x80) >> (at % 8)
	b := v.ByteAt(at/8) &^ mask
	if on == 1 {
		b |= mask
	}
	tx.Patch(c.Args[1]).Bytes(at/8, at/8+1)
	setKeepTTL(tx, c.Args[1], it, writable(tx, it, v).Overwrite(at/8, []byte{b}, tx.State.Gen))
	tx.Event(command.EventString, "setbit", c.Args[1])
}

// stringOf returns the value of an item, or the empty string for nil.
func stringOf(it *store.Item) store.Value {
	if it == nil {
		return store.RawValue("")
	}
	return it.Value()
}

// makeRaw converts a string to the raw encoding, as Redis does even for a write that turns out to change nothing. The
// key keeps its version, so WATCH is not triggered.
func makeRaw(tx *engine.Tx, it *store.Item) {
	v := it.Value()
	if v.Enc == store.EncodingRaw {
		return
	}
	raw := store.NewItem(it.Key(), store.RawValue(v.Text()), it.ExpireAt(), tx.State.Gen)
	raw.Version = it.Version
	raw.Access.Store(it.Access.Load())
	hash := tx.HashOf(store.UnsafeBytes(it.Key()))
	tx.BeforeChange(hash, it.Key(), it)
	tx.Keyspace.Put(hash, raw)
}

// rawBytes wraps p in a raw string value without copying it.
func rawBytes(p []byte) store.Value {
	return store.Value{Obj: store.Text(store.UnsafeString(p)), Enc: store.EncodingRaw}
}

func getbit(tx *engine.Tx, c *command.Call, r command.Reply) {
	at, ok := bitOffsetArg(c.Args[2], r)
	if !ok {
		return
	}
	if it, ok := lookupString(tx, c.Args[1], r); ok {
		r.Int(stringOf(it).Bit(at))
	}
}

// bitUnit parses the optional BYTE or BIT argument of BITCOUNT and BITPOS.
func bitUnit(args [][]byte, r command.Reply) (bitsEach int, ok bool) {
	switch {
	case len(args) == 0, len(args) == 1 && engine.IsOption(args[0], "byte"):
		return 8, true
	case len(args) == 1 && engine.IsOption(args[0], "bit"):
		return 1, true
	}
	r.Error(command.ErrSyntax)
	return 0, false
}

func bitcount(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it == nil { // as in Redis, the range is not validated for a missing key
		r.Int(0)
		return
	}
	v := it.Value()
	from, to := 0, v.Len()*8
	if len(c.Args) > 2 {
		if from, to, ok = bitcountRange(c.Args[2:], v.Len(), r); !ok {
			return
		}
	}
	if affordBits(tx, to-from) {
		r.Int(int64(v.CountBits(from, to)))
	}
}

// affordBits announces a scan of n bits to the meter of a read, and charges a script for it.
func affordBits(tx *engine.Tx, n int) bool {
	bytes := max(n, 0) / 8
	return tx.AffordBytes(bytes) && tx.Charge(bytes/cmdutil.StringUnitBytes)
}

// bitcountRange parses the range of BITCOUNT in a string of n bytes, as bits [from, to).
func bitcountRange(args [][]byte, n int, r command.Reply) (from, to int, ok bool) {
	if len(args) == 1 {
		r.Error(command.ErrSyntax)
		return 0, 0, false
	}
	start, end, ok := cmdutil.IntPair(args[0], args[1], r)
	if !ok {
		return 0, 0, false
	}
	unit, ok := bitUnit(args[2:], r)
	if !ok {
		return 0, 0, false
	}
	from, to = byteRange(start, end, n*8/unit)
	return from * unit, to * unit, true
}

func bitpos(tx *engine.Tx, c *command.Call, r command.Reply) {
	bit, ok := engine.IntArg(c.Args[2], r)
	if !ok {
		return
	}
	if bit&^1 != 0 {
		r.Error("ERR The bit argument must be 1 or 0.")
		return
	}
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it == nil { // as in Redis, the range is not validated for a missing key
		r.Int(-bit)
		return
	}
	v := it.Value()
	from, to, ok := bitposRange(c.Args[3:], v.Len(), r)
	if !ok {
		return
	}
	const portionBits = 8 * 4096 // The search is paid for in portions, because it may end at any bit.
	at := -1
	for start := from; start < to && at < 0; start += portionBits {
		end := min(start+portionBits, to)
		if !affordBits(tx, end-start) {
			return
		}
		at = v.FindBit(byte(bit), start, end)
	}
	if at < 0 && bit == 0 && from < to && len(c.Args) < 5 {
		at = to // without an explicit end, the string counts as zero-padded
	}
	r.Int(int64(at))
}

// bitposRange parses the range of BITPOS in a string of n bytes, as bits [from, to). Unlike in BITCOUNT, two positions
// before the start of the string select its first byte or bit even if they are reversed.
func bitposRange(args [][]byte, n int, r command.Reply) (from, to int, ok bool) {
	start, end, unit := int64(0), int64(-1), 8
	if len(args) > 0 {
		if start, ok = engine.IntArg(args[0], r); !ok {
			return 0, 0, false
		}
	}
	if len(args) > 1 {
		if unit, ok = bitUnit(args[2:], r); !ok {
			return 0, 0, false
		}
		if end, ok = engine.IntArg(args[1], r); !ok {
			return 0, 0, false
		}
	}
	from, to = clampRange(start, end, n*8/unit)
	return from * unit, to * unit, true
}
