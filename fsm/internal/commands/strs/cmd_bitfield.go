package strs

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// fieldOp is one operation of BITFIELD.
type fieldOp struct {
	field
	kind     fieldOpKind
	overflow overflowMode
	at       int   // the field's first bit
	n        int64 // the value or increment
}

type fieldOpKind uint8

const (
	fieldGet fieldOpKind = iota
	fieldSet
	fieldAdd
)

// overflowMode is the argument of OVERFLOW.
type overflowMode uint8

const (
	overflowWrap     overflowMode = iota // keep the low bits
	overflowSaturate                     // clamp to the field's range
	overflowFail                         // leave the field unchanged
)

// field is an integer type of BITFIELD: i1 to i64, or u1 to u63.
type field struct {
	signed bool
	width  int // bits
}

// limits returns the minimum and maximum values of the type.
func (f field) limits() (least, most int64) {
	if f.signed {
		most = math.MaxInt64 >> (64 - f.width)
		return ^most, most
	}
	return 0, 1<<f.width - 1
}

// number truncates b to the field's width, and sign-extends it if the type is signed.
func (f field) number(b uint64) int64 {
	if f.signed {
		return int64(b<<(64-f.width)) >> (64 - f.width)
	}
	return int64(b & (math.MaxUint64 >> (64 - f.width)))
}

// add returns old+n. ok is false if the sum overflows in FAIL mode.
func (f field) add(old, n int64, how overflowMode) (sum int64, ok bool) {
	least, most := f.limits()
	over := n > 0 && uint64(most)-uint64(old) < uint64(n)
	under := n < 0 && uint64(old)-uint64(least) < -uint64(n)
	return f.fit(old+n, over, under, how)
}

// set fits n into the field. For an unsigned type, a negative n counts as too large. ok is false if n overflows in FAIL
// mode.
func (f field) set(n int64, how overflowMode) (fits int64, ok bool) {
	least, most := f.limits()
	under := f.signed && n < least
	return f.fit(n, n > most || n < least && !under, under, how)
}

func (f field) fit(n int64, over, under bool, how overflowMode) (fits int64, ok bool) {
	least, most := f.limits()
	switch {
	case !over && !under:
		return n, true
	case how == overflowFail:
		return 0, false
	case how == overflowSaturate && over:
		return most, true
	case how == overflowSaturate:
		return least, true
	}
	return f.number(uint64(n)), true
}

func bitfield(tx *engine.Tx, c *command.Call, r command.Reply) {
	ops, last, ok := parseBitfield(c.Args[2:], r)
	if !ok {
		return
	}
	if last < 0 {
		defer tx.AsRead()()
	}
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	v := stringOf(it)
	if last < 0 { // only GET operations
		runBitfield(&bitString{v: v}, ops, r)
		return
	}
	if !reserveLength(tx, v, last/8+1, r) {
		return
	}
	grown := last/8 >= v.Len()
	s := newBitString(writable(tx, it, v), max(last/8+1, v.Len()), tx.State.Gen)
	changed := runBitfield(s, ops, r)
	if !changed && !grown {
		makeRaw(tx, it)
		return
	}
	p := tx.Patch(c.Args[1])
	for _, o := range ops {
		if o.kind != fieldGet {
			p.Bytes(o.at/8, (o.at+o.width+7)/8)
		}
	}
	setKeepTTL(tx, c.Args[1], it, s.v)
	if changed {
		tx.Event(command.EventString, "setbit", c.Args[1])
	}
}

func bitfieldReadOnly(tx *engine.Tx, c *command.Call, r command.Reply) {
	ops, last, ok := parseBitfield(c.Args[2:], r)
	if !ok {
		return
	}
	if last >= 0 {
		r.Error("ERR BITFIELD_RO only supports the GET subcommand")
		return
	}
	if it, ok := lookupString(tx, c.Args[1], r); ok {
		runBitfield(&bitString{v: stringOf(it)}, ops, r)
	}
}

// parseBitfield parses the operations. last is the highest bit that they may write, or -1 if they only read.
func parseBitfield(args [][]byte, r command.Reply) (ops []fieldOp, last int, ok bool) {
	last = -1
	overflow := overflowWrap
	for len(args) > 0 {
		if engine.IsOption(args[0], "overflow") && len(args) > 1 {
			if overflow, ok = overflowArg(args[1], r); !ok {
				return nil, 0, false
			}
			args = args[2:]
			continue
		}
		o, n := nextFieldOp(args)
		if n == 0 {
			r.Error(command.ErrSyntax)
			return nil, 0, false
		}
		if !o.parse(args[1:n], r) {
			return nil, 0, false
		}
		if o.kind != fieldGet {
			last = max(last, o.at+o.width-1)
		}
		o.overflow = overflow
		ops, args = append(ops, o), args[n:]
	}
	return ops, last, true
}

// nextFieldOp identifies the next operation. n is its argument count, or 0 if it is unknown or incomplete.
func nextFieldOp(args [][]byte) (o fieldOp, n int) {
	switch {
	case engine.IsOption(args[0], "get") && len(args) >= 3:
		return fieldOp{kind: fieldGet}, 3
	case engine.IsOption(args[0], "set") && len(args) >= 4:
		return fieldOp{kind: fieldSet}, 4
	case engine.IsOption(args[0], "incrby") && len(args) >= 4:
		return fieldOp{kind: fieldAdd}, 4
	}
	return fieldOp{}, 0
}

// parse parses an operation's type, offset and number.
func (o *fieldOp) parse(args [][]byte, r command.Reply) (ok bool) {
	if o.field, ok = parseField(args[0]); !ok {
		r.Error("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
		return false
	}
	if o.at, ok = o.offsetArg(args[1], o.kind != fieldGet, r); !ok {
		return false
	}
	if len(args) > 2 {
		o.n, ok = engine.IntArg(args[2], r)
	}
	return ok
}

func parseField(arg []byte) (f field, ok bool) {
	if len(arg) < 2 || arg[0] != 'i' && arg[0] != 'u' {
		return field{}, false
	}
	f.signed = arg[0] == 'i'
	n, ok := command.ParseInt(arg[1:])
	if !ok || n < 1 || n > 64 || n == 64 && !f.signed {
		return field{}, false
	}
	f.width = int(n)
	return f, true
}

// offsetArg parses an offset in bits or, with a "#" prefix, in field widths. Unlike in Redis, a field that is written
// must end within the maximum string length.
func (f field) offsetArg(arg []byte, written bool, r command.Reply) (at int, ok bool) {
	unit := 1
	if len(arg) > 0 && arg[0] == '#' {
		arg, unit = arg[1:], f.width
	}
	most := bitsMax - 1
	if written {
		most = bitsMax - f.width
	}
	n, ok := command.ParseInt(arg)
	if !ok || n < 0 || n > int64(most/unit) {
		r.Error(errBitOffset)
		return 0, false
	}
	return int(n) * unit, true
}

func overflowArg(arg []byte, r command.Reply) (how overflowMode, ok bool) {
	switch {
	case engine.IsOption(arg, "wrap"):
		return overflowWrap, true
	case engine.IsOption(arg, "sat"):
		return overflowSaturate, true
	case engine.IsOption(arg, "fail"):
		return overflowFail, true
	}
	r.Error("ERR Invalid OVERFLOW type specified")
	return 0, false
}

// runBitfield executes the operations, replies with their results, and reports whether any of them wrote.
func runBitfield(s *bitString, ops []fieldOp, r command.Reply) (wrote bool) {
	r.Array(len(ops))
	for i := range ops {
		o := &ops[i]
		old := o.number(s.read(o.at, o.width))
		if o.kind == fieldGet {
			r.Int(old)
			continue
		}
		n, ok := o.apply(old)
		switch {
		case !ok:
			r.Null()
			continue
		case o.kind == fieldSet:
			r.Int(old)
		default:
			r.Int(n)
		}
		s.write(o.at, o.width, uint64(n))
		wrote = true
	}
	return wrote
}

func (o *fieldOp) apply(old int64) (n int64, ok bool) {
	if o.kind == fieldSet {
		return o.set(o.n, o.overflow)
	}
	return o.add(old, o.n, o.overflow)
}

// bitString gives access to the bit fields of a string. It is writable only if it comes from newBitString.
type bitString struct {
	v   store.Value
	p   []byte // backs v if the string is short, so that it is copied once instead of per operation
	gen uint32
}

// newBitString returns a writable version of v, zero-padded to n bytes.
func newBitString(v store.Value, n int, gen uint32) *bitString {
	s := &bitString{gen: gen}
	if n > store.BlobBytesMin {
		s.v = v.Overwrite(n, nil, gen)
		return s
	}
	s.p = make([]byte, n)
	v.AppendTo(s.p[:0])
	s.v = rawBytes(s.p)
	return s
}

// fieldBytesMax is how many bytes a field of 64 bits can touch.
const fieldBytesMax = 9

// window returns the bytes starting at offset at, zero-padded past the end of the string.
func (s *bitString) window(at int) (w [fieldBytesMax]byte) {
	if n := s.v.Len(); at < n {
		s.v.AppendRange(w[:0], at, min(at+fieldBytesMax, n))
	}
	return w
}

// read returns a field of width bits.
func (s *bitString) read(at, width int) uint64 {
	w, shift := s.window(at/8), at%8
	high := binary.BigEndian.Uint64(w[:])<<shift | uint64(w[8])>>(8-shift)
	return high >> (64 - width)
}

// write sets a field to the lowest bits of n.
func (s *bitString) write(at, width int, n uint64) {
	w, shift := s.window(at/8), at%8
	mask := uint64(math.MaxUint64) << (64 - width)
	n = n << (64 - width) & mask
	high := binary.BigEndian.Uint64(w[:])&^(mask>>shift) | n>>shift
	binary.BigEndian.PutUint64(w[:], high)
	w[8] = w[8]&^byte(mask<<(8-shift)) | byte(n<<(8-shift))
	touched := w[:(shift+width+7)/8]
	if s.p != nil {
		copy(s.p[at/8:], touched)
		return
	}
	s.v = s.v.Overwrite(at/8, touched, s.gen)
}
