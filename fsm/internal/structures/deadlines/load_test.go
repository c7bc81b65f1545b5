package deadlines

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func checkEntries(t *testing.T, x *Index, want []Entry) {
	t.Helper()
	want = slices.SortedFunc(slices.Values(want), compare)
	got := slices.Collect(func(yield func(Entry) bool) { x.Ascend(Entry{At: math.MinInt64}, yield) })
	if x.Len() != len(want) || !slices.Equal(got, want) {
		t.Fatalf("%d entries and a length of %d, want %d in order", len(got), x.Len(), len(want))
	}
	for rank := 0; rank < len(want); rank += 97 {
		first, _ := slices.BinarySearchFunc(want, want[rank], compare)
		if e, _ := x.At(rank); e != want[rank] || x.Rank(e) != first {
			t.Fatalf("%v is at %d, and has the rank %d", e, rank, x.Rank(e))
		}
	}
}

func TestLoadedIndexIsLikeAnyOther(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, entry := range map[string]func(i uint64) Entry{
		"ascending hashes": func(i uint64) Entry { return Entry{rng.Int64N(1e5), i} },
		"equal entries":    func(uint64) Entry { return Entry{rng.Int64N(3), rng.Uint64N(100)} },
		"any deadlines":    func(uint64) Entry { return Entry{int64(rng.Uint64()), rng.Uint64()} },
	} {
		t.Run(name, func(t *testing.T) {
			for _, n := range []uint64{0, 1, builtSize, builtSize + 1, builtSize*builtSize + 1, 2*batchEntriesMax + 1} {
				var x Index
				var entries []Entry
				x.BeginLoad()
				for i := range n {
					entries = append(entries, entry(i))
					x.Add(entries[i])
				}
				x.EndLoad()
				loaded, before := slices.Clone(entries), x.Copy()
				for i := range n / 2 {
					x.Remove(entries[i])
					entries[i] = entry(i)
					x.Add(entries[i])
				}
				checkEntries(t, &x, entries)
				checkEntries(t, before, loaded)
			}
		})
	}
}

// A file may have a key twice.
func TestRemoveDuringALoad(t *testing.T) {
	var x Index
	x.BeginLoad()
	x.Add(Entry{2, 1})
	x.Add(Entry{3, 2})
	x.Remove(Entry{2, 1})
	x.Add(Entry{1, 1})
	x.BeginLoad()
	x.Add(Entry{4, 3})
	x.EndLoad()
	checkEntries(t, &x, []Entry{{1, 1}, {3, 2}, {4, 3}})
}

func BenchmarkLoad(b *testing.B) {
	var x Index
	x.BeginLoad()
	for hash := range uint64(b.N) {
		x.Add(Entry{rand.Int64N(1e8), hash})
	}
	x.EndLoad()
}
