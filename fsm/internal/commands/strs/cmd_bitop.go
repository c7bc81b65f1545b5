package strs

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
)

type bitOperation uint8

const (
	bitAnd bitOperation = iota
	bitOr
	bitXor
	bitNot
	// Redis 8.2 added the following operations.
	bitDiff  // in the first, and in no other
	bitDiff1 // in any other, and not in the first
	bitAndOr // in the first, and in any other
	bitOne   // in exactly one
)

var bitOperations = []string{
	bitAnd: "and", bitOr: "or", bitXor: "xor", bitNot: "not", bitDiff: "diff", bitDiff1: "diff1", bitAndOr: "andor", bitOne: "one",
}

// firstIsSpecial reports whether the operation combines the first source with the union of the others.
func (op bitOperation) firstIsSpecial() bool {
	return op == bitDiff || op == bitDiff1 || op == bitAndOr
}

func bitop(tx *engine.Tx, c *command.Call, r command.Reply) {
	op := slices.IndexFunc(bitOperations, func(name string) bool { return engine.IsOption(c.Args[1], name) })
	switch {
	case op < 0:
		r.Error(command.ErrSyntax)
		return
	case bitOperation(op) == bitNot && len(c.Args) != 4:
		r.Error("ERR BITOP NOT must be called with a single source key.")
		return
	case bitOperation(op).firstIsSpecial() && len(c.Args) < 5:
		r.Error("ERR BITOP " + unicode15.ToUpper(bitOperations[op]) + " must be called with at least two source keys.")
		return
	}
	o, ok := newBitop(tx, bitOperation(op), c.Args[3:], r)
	if !ok || !tx.Charge(o.steps()+cmdutil.KeySteps*len(c.Args[3:])) || !tx.Reserve(o.n, r) {
		return
	}
	key := c.Args[2]
	if o.n > 0 {
		tx.Set(key, o.result(tx.State.Gen, o.discardedBlob(tx, key)), 0)
		tx.Event(command.EventString, "set", key)
	} else if it := tx.Lookup(key); it != nil {
		tx.DeleteAndNotify(key, it)
	}
	r.Int(int64(o.n))
}

// bitopRun holds the sources of one BITOP, sorted longest first.
type bitopRun struct {
	op      bitOperation
	first   store.Value // set only if op.firstIsSpecial(), and then not included below
	sources []store.Value
	n       int // length of the result, in bytes
}

// newBitop looks up the sources. It drops repetitions that cannot affect the result, so the work is bounded by the size
// of the data and not by how often a key is named.
func newBitop(tx *engine.Tx, op bitOperation, keys [][]byte, r command.Reply) (o *bitopRun, ok bool) {
	o = &bitopRun{op: op}
	if op.firstIsSpecial() {
		if o.first, ok = bitopString(tx, keys[0], r); !ok {
			return nil, false
		}
		o.n, keys = o.first.Len(), keys[1:]
	}
	named := make(map[string]int, len(keys)) // occurrences of each key not yet added
	for _, key := range keys {
		named[string(key)]++
	}
	for _, key := range keys {
		v, ok := bitopString(tx, key, r)
		if !ok {
			return nil, false
		}
		o.n = max(o.n, v.Len())
		for range op.effectiveCopies(named[string(key)]) {
			o.sources = append(o.sources, v)
		}
		delete(named, string(key))
	}
	slices.SortStableFunc(o.sources, func(a, b store.Value) int { return b.Len() - a.Len() })
	return o, true
}

// steps returns the work of reading the sources and writing the result. Holes count, because nodes may differ in them.
func (o *bitopRun) steps() int {
	bytes := o.n + o.first.Len()
	for _, v := range o.sources {
		bytes += v.Len()
	}
	return 2 * bytes / cmdutil.StringUnitBytes
}

// effectiveCopies returns the fewest copies of a source that have the same effect as n copies.
func (op bitOperation) effectiveCopies(n int) int {
	switch op {
	case bitXor:
		return n % 2
	case bitOne:
		return min(n, 2)
	}
	return min(n, 1)
}

// bitopString looks up a source and converts an integer encoding to bytes.
func bitopString(tx *engine.Tx, key []byte, r command.Reply) (v store.Value, ok bool) {
	defer tx.AsRead()()
	it, ok := lookupString(tx, key, r)
	if !ok {
		return v, false
	}
	if v = stringOf(it); v.Enc == store.EncodingInt {
		v = store.RawValue(v.Text())
	}
	return v, true
}

// discardedBlob returns the blob that the result will replace, unless that is a source or a rollback may need it.
func (o *bitopRun) discardedBlob(tx *engine.Tx, key []byte) *store.Blob {
	it := tx.Keyspace.Get(tx.HashOf(key), key)
	if it == nil || it.Kind() != store.KindString || tx.State.Undo.On {
		return nil
	}
	b, _ := it.Value().Obj.(*store.Blob)
	holdsBlob := func(v store.Value) bool { return v.Obj == b }
	if holdsBlob(o.first) || slices.ContainsFunc(o.sources, holdsBlob) {
		return nil
	}
	return b
}

// result computes the result. It may overwrite the chunks of discarded, which may be nil.
func (o *bitopRun) result(gen uint32, discarded *store.Blob) store.Value {
	if o.n <= store.BlobBytesMin {
		p := make([]byte, o.n)
		for at := 0; at < o.n; at += store.ChunkBytes {
			if piece := p[at:min(at+store.ChunkBytes, o.n)]; !o.chunk(piece, at) {
				clear(piece)
			}
		}
		return rawBytes(p)
	}
	return store.Value{Obj: store.BuildBlob(o.n, gen, discarded, o.chunk), Enc: store.EncodingRaw}
}

// chunk computes into p the chunk of the result that starts at offset at. It may instead return false to indicate that
// the chunk is all zeros, which leaves p undefined.
func (o *bitopRun) chunk(p []byte, at int) bool {
	switch {
	case o.op == bitOne:
		return o.chunkOfOne(p, at)
	case o.op.firstIsSpecial():
		return o.chunkAgainstFirst(p, at)
	}
	written := o.merge(o.op, p, at)
	if o.op != bitNot {
		return written
	}
	if !written {
		clear(p)
	}
	for i := range p {
		p[i] = ^p[i]
	}
	return true
}

// merge folds one chunk of all sources into p. If it returns false, the chunk is all zeros and p is undefined.
func (o *bitopRun) merge(op bitOperation, p []byte, at int) (written bool) {
	for _, v := range o.sources {
		if at >= v.Len() { // the remaining sources are no longer than this one
			return written && op != bitAnd
		}
		part := v.ChunkAt(at)
		switch {
		case part == nil && op == bitAnd:
			return false
		case part == nil:
		case !written:
			clear(p[copy(p, part):])
			written = true
		default:
			op.combine(p, part)
		}
	}
	return written
}

// chunkAgainstFirst computes a chunk of DIFF, DIFF1 or ANDOR.
func (o *bitopRun) chunkAgainstFirst(p []byte, at int) bool {
	var part []byte
	if at < o.first.Len() {
		part = o.first.ChunkAt(at)
	}
	written := o.merge(bitOr, p, at)
	switch {
	case part == nil:
		return written && o.op == bitDiff1
	case written:
		o.op.combine(p, part)
	case o.op == bitDiff:
		clear(p[copy(p, part):])
	default:
		return false
	}
	return true
}

// chunkOfOne computes a chunk of BITOP ONE.
func (o *bitopRun) chunkOfOne(p []byte, at int) (written bool) {
	var more [store.ChunkBytes]byte // bits set in more than one source
	clear(p)
	for _, v := range o.sources {
		if at >= v.Len() {
			break
		}
		for i, b := range v.ChunkAt(at) {
			more[i] |= p[i] & b
			p[i] |= b
			written = true
		}
	}
	for i := range p {
		p[i] &^= more[i]
	}
	return written
}

// combine applies the operation to p and the zero-padded q, and stores the result in p.
func (op bitOperation) combine(p, q []byte) {
	i := op.combineBlocks(p, q)
	for ; i < len(q); i++ {
		p[i] = byte(op.apply(uint64(p[i]), uint64(q[i])))
	}
	if op == bitAnd || op == bitAndOr || op == bitDiff {
		clear(p[len(q):])
	}
}

// combineBlocks is combine for the whole blocks of 32 bytes that q has, and returns their length. Choosing an operation
// takes longer than applying it, so every operation is written as (a^flipA)&(b^flipB)^flip, apart from XOR.
func (op bitOperation) combineBlocks(p, q []byte) (done int) {
	const ones = ^uint64(0)
	var flipA, flipB, flip uint64
	switch op {
	case bitAnd, bitAndOr:
	case bitOr:
		flipA, flipB, flip = ones, ones, ones
	case bitDiff:
		flipA = ones
	case bitDiff1:
		flipB = ones
	default:
		return subtle.XORBytes(p, p[:len(q)], q)
	}
	word := func(a, b []byte) {
		binary.LittleEndian.PutUint64(a, (binary.LittleEndian.Uint64(a)^flipA)&(binary.LittleEndian.Uint64(b)^flipB)^flip)
	}
	for ; done+32 <= len(q); done += 32 {
		a, b := (*[32]byte)(p[done:]), (*[32]byte)(q[done:])
		word(a[:], b[:])
		word(a[8:], b[8:])
		word(a[16:], b[16:])
		word(a[24:], b[24:])
	}
	return done
}

func (op bitOperation) apply(a, b uint64) uint64 {
	switch op {
	case bitAnd, bitAndOr:
		return a & b
	case bitDiff:
		return b &^ a
	case bitDiff1:
		return a &^ b
	case bitOr:
		return a | b
	}
	return a ^ b
}
