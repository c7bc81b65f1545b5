package dict

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
)

// TestFlatEqualsTree changes a Dict that starts flat and one that starts as a tree alike. The first one often moves to
// a buffer that it must not modify, as it does in a packed item.
func TestFlatEqualsTree(t *testing.T) {
	defer func(was uint64) { hashMask = was }(hashMask)
	flatSteps, trees := 0, 0
	for _, hashMask = range []uint64{hashMask, 0xc000000000000001} {
		for seed := range uint64(20) {
			rng := rand.New(rand.NewPCG(seed, 1))
			var flat, tree Dict[string]
			flat.Grow()
			tree.makeTree()
			names, bytesMax := 2+rng.IntN(2*flatEntriesMax), 1+rng.IntN(300)
			for range 150 {
				lent := flat.Buffer()
				was := bytes.Clone(lent)
				if lent != nil {
					flat = FromBuffer[string](lent)
					flatSteps++
				}
				name, val := strconv.Itoa(rng.IntN(names)), strings.Repeat("v", rng.IntN(bytesMax))
				change := func(d *Dict[string]) (string, bool) { return d.Put(name, val) }
				if rng.IntN(3) == 0 {
					change = func(d *Dict[string]) (string, bool) { return d.Delete(name) }
				}
				want, exists := change(&tree)
				if lent != nil && rng.IntN(2) == 0 {
					flat.BeginEdit()
					change(&flat)
					flat.EndEdit()
				} else if got, ok := change(&flat); got != want || ok != exists {
					t.Fatalf("seed %d: %s had %q, want %q", seed, name, got, want)
				}
				if !bytes.Equal(lent, was) {
					t.Fatalf("seed %d: the buffer has changed", seed)
				}
				compare(t, &flat, &tree)
			}
			if flat.big != nil {
				trees++
			}
		}
	}
	if flatSteps < 1000 || trees < 5 {
		t.Errorf("only %d steps were flat, and %d runs ended as a tree", flatSteps, trees)
	}
}

func compare(t *testing.T, got, want *Dict[string]) {
	var texts Texts
	rank := 0
	for name, val := range want.All() {
		if gotName, gotVal := got.At(rank); gotName != name || gotVal != val {
			t.Fatalf("rank %d has %q: %q, want %q: %q", rank, gotName, gotVal, name, val)
		}
		texts.NameBytes += len(name)
		texts.Allocated += (len(name)+15)/16*16 + (len(val)+15)/16*16
		rank++
	}
	if !got.Big() || got.Len() != rank || got.Texts() != texts || want.Texts() != texts {
		t.Fatalf("%d entries of %v and %v, want %d of %v", got.Len(), got.Texts(), want.Texts(), rank, texts)
	}
	if !slices.Equal(pages(got), pages(want)) || len(got.Buffer()) > FlatBytesMax {
		t.Fatalf("a buffer of %d bytes with the pages %q, want %q", len(got.Buffer()), pages(got), pages(want))
	}
}

// pages returns the names and cursors of a whole scan.
func pages(d *Dict[string]) (out []string) {
	for cursor := uint64(0); len(out) == 0 || cursor != 0; {
		cursor = d.ScanPage(scanpage.Long(cursor, 5), func(name, _ string) { out = append(out, name) })
		out = append(out, strconv.FormatUint(cursor, 16))
	}
	return out
}

// TestVectorsStandAlone checks that vectors get the aligned memory that search indexes share, and other values do not.
func TestVectorsStandAlone(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	of := func(element func() uint32) string {
		var b []byte
		for range 96 {
			b = binary.LittleEndian.AppendUint32(b, element())
		}
		return string(b)
	}
	for _, c := range []struct {
		name, val string
		vector    bool
	}{
		{"embedding", of(func() uint32 { return math.Float32bits(float32(rng.NormFloat64()) / 20) }), true},
		{"counts", of(func() uint32 { return math.Float32bits(float32(rng.IntN(3))) }), true},
		{"JSON", strings.Repeat(`{"to":"a@b.cd"},`, 24), false},
		{"digits", strings.Repeat("0123", 96), false},
		{"compressed", of(rng.Uint32), false},
	} {
		var d Dict[string]
		d.Grow()
		d.Put("v", c.val)
		got, _ := d.Get("v")
		alone := d.Buffer() == nil && uintptr(unsafe.Pointer(unsafe.StringData(got)))%4 == 0
		if alone != c.vector {
			t.Errorf("%s: in memory of its own: %t", c.name, alone)
		}
	}
}

func TestForDrawsAgreesWithAt(t *testing.T) {
	var small Dict[string]
	for n := range 2 * flatEntriesMax {
		small.Put(strconv.Itoa(n), strings.Repeat("v", n))
		big := small.Copy()
		big.Grow()
		for _, d := range []*Dict[string]{&small, &big} {
			at := d.ForDraws(-100)
			for rank := range d.Len() {
				name, val := at(rank)
				if wantName, wantVal := d.At(rank); name != wantName || val != wantVal {
					t.Fatalf("rank %d of %d is %q, want %q", rank, d.Len(), name, wantName)
				}
			}
		}
	}
}

func TestLoadFindsEachDuplicate(t *testing.T) {
	var d Dict[string]
	var loaded Loaded
	for i := range 600 {
		if i == 512 {
			d.Grow()
		}
		if !d.Load(&loaded, strconv.Itoa(i), "v") || d.Load(&loaded, strconv.Itoa(i/2), "v") || d.Len() != i+1 {
			t.Fatalf("name %d leaves %d entries", i, d.Len())
		}
	}
}
