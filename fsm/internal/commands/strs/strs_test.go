package strs

import (
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// randomString returns a random sparse string of n bytes, both as a value (flat or chunked) and as plain bytes.
func randomString(rng *rand.Rand, n int) (v store.Value, p []byte) {
	p = make([]byte, n)
	v = store.RawValue("").Overwrite(n, nil, 1)
	for range rng.IntN(6) {
		at := rng.IntN(n)
		piece := make([]byte, 1+rng.IntN(min(n-at, 3*store.ChunkBytes)))
		fill := byte(rng.IntN(3) - 1) // 0, 1 or 255
		for i := range piece {
			piece[i] = fill
			if rng.IntN(50) == 0 {
				piece[i] = byte(rng.Uint32())
			}
		}
		copy(p[at:], piece)
		v = v.Overwrite(at, piece, 1)
	}
	return v, p
}

func randomLength(rng *rand.Rand) int {
	return []int{1, 7, 9, 100, store.ChunkBytes, store.ChunkBytes + 1, store.BlobBytesMin, store.BlobBytesMin + 1, 5*store.ChunkBytes - 1}[rng.IntN(9)]
}

// CountBits and FindBit must agree with a bit-by-bit scan.
func TestBitsMatchAByteSlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		v, p := randomString(rng, randomLength(rng))
		bits := len(p) * 8
		from := rng.IntN(bits)
		to := from + rng.IntN(bits-from+1)
		count, found := 0, [2]int{-1, -1}
		for i := from; i < to; i++ {
			bit := int(p[i/8] >> (7 - i%8) & 1)
			count += bit
			if found[bit] < 0 {
				found[bit] = i
			}
		}
		if got := v.CountBits(from, to); got != count {
			t.Fatalf("%d bytes, [%d, %d): %d bits, want %d", len(p), from, to, got, count)
		}
		for bit, want := range found {
			if got := v.FindBit(byte(bit), from, to); got != want {
				t.Fatalf("%d bytes, [%d, %d): the first %d is at %d, want %d", len(p), from, to, bit, got, want)
			}
		}
	}
}

func TestBitopMatchesByteSlices(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 1))
	for range 400 {
		s := &engine.State{Data: engine.NewData(1)}
		s.Eviction.Store(&engine.Eviction{})
		tx := &engine.Tx{}
		tx.Begin(s, 1)
		tx.SelectDB(0)
		var sources [][]byte
		call := []string{"BITOP", "", "to"}
		for i := range 1 + rng.IntN(4) {
			v, p := randomString(rng, randomLength(rng))
			key := strconv.Itoa(i)
			tx.Set([]byte(key), v, 0)
			for range 1 + rng.IntN(2) {
				call, sources = append(call, key), append(sources, p)
			}
		}
		op := bitOperation(rng.IntN(3))
		if len(sources) == 1 && rng.IntN(2) == 0 {
			op = bitNot
		}
		if len(sources) > 1 && rng.IntN(2) == 0 {
			op = []bitOperation{bitDiff, bitDiff1, bitAndOr, bitOne}[rng.IntN(4)]
		}
		call[1] = bitOperations[op]
		want := naiveBitop(op, sources)
		c := command.Call{Spec: &command.Spec{Name: "bitop"}}
		for _, arg := range call {
			c.Args = append(c.Args, []byte(arg))
		}
		bitop(tx, &c, command.Discard)
		v := tx.Lookup([]byte("to")).Value()
		if got := v.AppendTo(nil); !bytes.Equal(got, want) {
			t.Fatalf("%q of %d strings: another result than bit by bit", call[1], len(sources))
		}
		if b, ok := v.Obj.(*store.Blob); ok != (len(want) > store.BlobBytesMin) || ok && !zeroTail(b) {
			t.Fatalf("%q: a string of %d bytes is kept wrong", call[1], len(want))
		}
	}
}

// zeroTail reports whether the bytes after a blob's end are zero, as they must be.
func zeroTail(b *store.Blob) bool {
	last := b.Chunks[len(b.Chunks)-1].Data
	return last == nil || b.Size%store.ChunkBytes == 0 || !slices.ContainsFunc(last[b.Size%store.ChunkBytes:], func(c byte) bool { return c != 0 })
}

func naiveBitop(op bitOperation, sources [][]byte) []byte {
	n := 0
	for _, p := range sources {
		n = max(n, len(p))
	}
	out := make([]byte, n)
	if op > bitNot {
		for i := range n * 8 {
			if newerBit(op, sources, i) {
				out[i/8] |= 1 << (i % 8)
			}
		}
		return out
	}
	for i := range out {
		for j, p := range sources {
			b := byte(0)
			if i < len(p) {
				b = p[i]
			}
			switch {
			case op == bitNot:
				out[i] = ^b
			case j == 0:
				out[i] = b
			default:
				out[i] = byte(op.apply(uint64(out[i]), uint64(b)))
			}
		}
	}
	return out
}

// newerBit computes bit i of the result of DIFF, DIFF1, ANDOR or ONE.
func newerBit(op bitOperation, sources [][]byte, i int) bool {
	first, others, all := false, false, 0
	for j, p := range sources {
		if i/8 >= len(p) || p[i/8]>>(i%8)&1 == 0 {
			continue
		}
		all++
		first, others = first || j == 0, others || j > 0
	}
	switch op {
	case bitDiff:
		return first && !others
	case bitDiff1:
		return others && !first
	case bitAndOr:
		return first && others
	}
	return all == 1
}

// INCRBY must agree with arbitrary-precision arithmetic for every width and overflow mode.
func TestFieldsMatchBigIntegers(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 1))
	for range 20000 {
		f := field{signed: rng.IntN(2) == 0}
		f.width = 1 + rng.IntN(63)
		if f.signed && rng.IntN(4) == 0 {
			f.width = 64
		}
		least, most := f.limits()
		old := f.number(rng.Uint64() >> rng.IntN(64))
		n := int64(rng.Uint64()) >> rng.IntN(64)
		sum := new(big.Int).Add(big.NewInt(old), big.NewInt(n))
		over, under := sum.Cmp(big.NewInt(most)) > 0, sum.Cmp(big.NewInt(least)) < 0
		for how := overflowWrap; how <= overflowFail; how++ {
			want, fits := sum, true
			switch {
			case !over && !under:
			case how == overflowFail:
				want, fits = new(big.Int), false
			case how == overflowSaturate && over:
				want = big.NewInt(most)
			case how == overflowSaturate:
				want = big.NewInt(least)
			default:
				want = wrapped(sum, f)
			}
			if got, ok := f.add(old, n, how); ok != fits || want.Cmp(big.NewInt(got)) != 0 {
				t.Fatalf("%+v: %d + %d, overflow %d: %d, %t, want %s", f, old, n, how, got, ok, want)
			}
		}
	}
}

func wrapped(n *big.Int, f field) *big.Int {
	size := new(big.Int).Lsh(big.NewInt(1), uint(f.width))
	n = new(big.Int).Mod(n, size)
	if f.signed && n.Bit(f.width-1) == 1 {
		n.Sub(n, size)
	}
	return n
}

// Writing a field must not disturb its neighbors, in flat and in chunked strings.
func TestFieldWritesKeepNeighbors(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 1))
	for _, n := range []int{40, 3 * store.ChunkBytes} {
		s := newBitString(store.RawValue(""), n, 1)
		bits := make([]byte, n*8)
		for range 3000 {
			width := 1 + rng.IntN(64)
			at := (n*8/2 - 150) + rng.IntN(300-width)
			x := rng.Uint64()
			s.write(at, width, x)
			for i := range width {
				bits[at+i] = byte(x >> (width - 1 - i) & 1)
			}
			read := uint64(0)
			for i := range width {
				read = read<<1 | uint64(bits[at+i])
			}
			if got := s.read(at, width); got != read {
				t.Fatalf("%d bytes: %d bits at %d are %x, want %x", n, width, at, got, read)
			}
		}
		for i, want := range bits {
			if got := s.v.Bit(i); got != int64(want) {
				t.Fatalf("%d bytes: bit %d is %d", n, i, got)
			}
		}
	}
}

// The digest depends only on the bytes of a string, not on its representation.
func TestDigestOfAnyString(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 4))
	for range 200 {
		v, p := randomString(rng, randomLength(rng))
		if got, want := digestOf(v), fmt.Sprintf("%016x", xxh3.Hash(p)); got != want {
			t.Fatalf("%d bytes: %s, want %s", len(p), got, want)
		}
	}
}
