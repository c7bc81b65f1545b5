package hll

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestHash checks against the output of PFDEBUG DECODE on redis-server 7.0 after PFADD of x, y and z.
func TestHash(t *testing.T) {
	s := New()
	for _, c := range []struct {
		element     string
		index, rank int
	}{
		{"x", 16374, 2}, {"y", 14932, 3}, {"z", 8581, 1},
	} {
		index, rank := hashElement([]byte(c.element))
		if index != c.index || int(rank) != c.rank {
			t.Errorf("%s: register %d, %d, want %d, %d", c.element, index, rank, c.index, c.rank)
		}
		s.Add([][]byte{[]byte(c.element)})
	}
	if got, _ := Describe(s.Bytes()); got != "Z:8581 v:1,1 Z:6350 v:3,1 Z:1441 v:2,1 z:9" {
		t.Error(got)
	}
}

// TestSketch compares randomly modified sketches with plain registers. The string passed to Open must not change.
func TestSketch(t *testing.T) {
	for seed := range testenv.Size[uint64](12, 40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var plain Set
		s := New()
		for range 60 {
			was := bytes.Clone(s.Bytes())
			opened, ok := Open(s.Bytes())
			if !ok {
				t.Fatalf("seed %d: a sketch is corrupt", seed)
			}
			before := plain
			changeBoth(rng, opened, &plain, seed%4 == 0)
			if !bytes.Equal(was, s.Bytes()) {
				t.Fatalf("seed %d: the string that was opened has changed", seed)
			}
			if before != plain && !opened.Changed() {
				t.Fatalf("seed %d: a change is not told", seed)
			}
			var got Set
			if s = opened; !Is(s.Bytes()) || !got.Merge(s.Bytes()) || got != plain {
				t.Fatalf("seed %d: the registers differ", seed)
			}
			if n, ok := Count(s.Bytes()); !ok || n != plain.Count() {
				t.Fatalf("seed %d: estimated as %d, the registers as %d", seed, n, plain.Count())
			}
			for range 2 { // The first call finds the key's former value in the memo.
				if n, ok := CountOfKey([]byte("key"), bytes.Clone(s.Bytes())); !ok || n != plain.Count() {
					t.Fatalf("seed %d: remembered as %d, the registers as %d", seed, n, plain.Count())
				}
			}
			if !Dense(s.Bytes()) && len(s.Bytes()) > SparseBytesMax {
				t.Fatalf("seed %d: a sparse string of %d bytes", seed, len(s.Bytes()))
			}
		}
	}
}

// changeBoth applies one random operation to both s and plain. With narrow it uses few registers, so that runs form.
func changeBoth(rng *rand.Rand, s *Sketch, plain *Set, narrow bool) {
	switch rng.IntN(8) {
	case 0:
		var more Set
		for range rng.IntN(50) {
			more[rng.IntN(Registers)] = uint8(rng.IntN(4))
		}
		s.Merge(&more)
		for i := range plain {
			plain[i] = max(plain[i], more[i])
		}
	case 1:
		s.InvalidateCache()
	default:
		var elements [][]byte
		for range rng.IntN(2 * unpackBatchMin) {
			elements = append(elements, strconv.AppendUint(nil, rng.Uint64(), 36))
		}
		s.Add(elements)
		for _, e := range elements {
			index, rank := hashElement(e)
			plain[index] = max(plain[index], rank)
		}
		for range rng.IntN(20) {
			index, rank := rng.IntN(Registers), uint8(1+rng.IntN(2))
			if narrow {
				index %= 100
			}
			s.raise(index, rank)
			plain[index] = max(plain[index], rank)
		}
	}
}

// TestLimits covers a rank too high for the sparse encoding, the last register, and an oversized sparse string.
func TestLimits(t *testing.T) {
	s := New()
	s.raise(5, sparseRankMax)
	if Dense(s.Bytes()) {
		t.Error("the largest sparse register makes it dense")
	}
	s.raise(5, sparseRankMax+1)
	s.raise(Registers-1, rankMax)
	var got, want Set
	want[5], want[Registers-1] = sparseRankMax+1, rankMax
	if !Dense(s.Bytes()) || !got.Merge(s.Bytes()) || got != want {
		t.Error("a register over the largest sparse one is lost")
	}

	long := append(New().Bytes()[:headerBytes], bytes.Repeat([]byte{opXZero, 0}, Registers)...)
	if len(long) != BytesMax {
		t.Fatal(len(long))
	}
	s, ok := Open(long)
	if !ok {
		t.Fatal("the longest sparse string is not read")
	}
	s.Add([][]byte{[]byte("x")})
	if !Dense(s.Bytes()) {
		t.Error("a string over the limit stays sparse")
	}
}

func TestCorrupt(t *testing.T) {
	head := string(New().Bytes()[:headerBytes])
	for _, runs := range []string{
		"", "\x00", "\x7f\xfe", "\x7f\xff\x00", "\x7f\xff\x7f\xff", "\x7f", "\x7f\xfe\x40", "\x80", "\x7f\xff\x80",
		strings.Repeat("\x00", Registers+1), strings.Repeat("\x83", Registers/4+1),
	} {
		p := []byte(head + runs)
		if _, ok := Open(p); ok || !Is(p) {
			t.Errorf("%.10q is opened", runs)
		}
		if _, ok := Count(p); ok {
			t.Errorf("%.10q is counted", runs)
		}
		if new(Set).Merge(p) {
			t.Errorf("%.10q is merged", runs)
		}
	}
	for _, p := range []string{"", "HYLL", head[:headerBytes-1], "hYLL" + head[4:], head[:4] + "\x02" + head[5:], head[:4] + "\x00" + head[5:]} {
		if Is([]byte(p)) {
			t.Errorf("%q counts as a HyperLogLog", p)
		}
	}
}

func TestSelfTest(t *testing.T) {
	if err := SelfTest(); err != nil {
		t.Error(err)
	}
}

func BenchmarkAddSparse(b *testing.B) {
	s := New()
	for i := range 1200 {
		s.Add([][]byte{strconv.AppendInt(nil, int64(i), 10)})
	}
	for i := 0; b.Loop(); i++ {
		o, _ := Open(s.Bytes())
		o.Add([][]byte{strconv.AppendInt(nil, int64(i), 10)})
	}
}

func BenchmarkCountDense(b *testing.B) {
	s := New()
	s.MakeDense()
	for b.Loop() {
		Count(s.Bytes())
	}
}

func TestMergeKeepsTheGreaterOfAnyTwoRanks(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var into, want Set
	s := New()
	for i := range Registers {
		rank := uint8(rng.IntN(registerMax + 1))
		s.raise(i, rank)
		into[i] = uint8(rng.IntN(registerMax + 1))
		want[i] = max(into[i], rank)
	}
	if !Dense(s.Bytes()) || !into.Merge(s.Bytes()) || into != want {
		t.Error("the registers differ")
	}
}
