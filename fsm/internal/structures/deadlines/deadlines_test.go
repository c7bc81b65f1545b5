package deadlines

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func compare(a, b Entry) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Hash, b.Hash)) }

func mustHold(t *testing.T, x *Index, entries []Entry, rng *rand.Rand) {
	t.Helper()
	want := slices.SortedFunc(slices.Values(entries), compare)
	var got []Entry
	x.Ascend(Entry{At: math.MinInt64}, func(e Entry) bool { got = append(got, e); return true })
	if !slices.Equal(got, want) || x.Len() != len(want) {
		t.Fatalf("the index yields %d entries and counts %d, want %d, or their order differs", len(got), x.Len(), len(want))
	}
	if e, ok := x.At(len(want)); ok {
		t.Fatalf("%v follows the last entry", e)
	}
	for range min(len(want), 200) {
		rank := rng.IntN(len(want))
		if e, _ := x.At(rank); e != want[rank] {
			t.Fatalf("entry %d is %v, want %v", rank, e, want[rank])
		}
		from := Entry{want[rank].At, want[rank].Hash + rng.Uint64N(2)}
		before, _ := slices.BinarySearchFunc(want, from, compare)
		got = got[:0]
		x.Ascend(from, func(e Entry) bool { got = append(got, e); return len(got) < 100 })
		if x.Rank(from) != before || !slices.Equal(got, want[before:min(before+100, len(want))]) {
			t.Fatalf("%v has rank %d, want %d, or other successors", from, x.Rank(from), before)
		}
	}
}

// TestAgainstModel fills and drains an index, while a copy must stay as it was.
func TestAgainstModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	clock := int64(0)
	for name, draw := range map[string]func() Entry{
		"varied":       func() Entry { return Entry{rng.Int64N(1e6) - 1000, rng.Uint64()} },
		"one deadline": func() Entry { return Entry{7, rng.Uint64()} },
		"rising":       func() Entry { clock++; return Entry{clock / 3, rng.Uint64()} },
		"equal":        func() Entry { return Entry{greatest.At - rng.Int64N(5), greatest.Hash - rng.Uint64N(5)} },
	} {
		t.Run(name, func(t *testing.T) {
			steps := testenv.Size(60_000, 400_000)
			x, held := new(Index), new(Index)
			var model, heldModel []Entry
			for step := 0; step < steps || len(model) > 0; step++ {
				grows := rng.IntN(10) > 0 == (step < steps)
				switch {
				case grows || len(model) == 0:
					model = append(model, draw())
					x.Add(model[len(model)-1])
				case step/5000%2 == 0:
					x.Remove(model[0])
					model = model[1:]
				default:
					i := rng.IntN(len(model))
					x.Remove(model[i])
					model[i] = model[0]
					model = model[1:]
				}
				if step%(steps/3+1) == 0 {
					mustHold(t, x, model, rng)
					mustHold(t, held, heldModel, rng)
					held = x.Copy()
					heldModel = slices.Clone(model)
				}
			}
			mustHold(t, x, nil, rng)
			mustHold(t, held, heldModel, rng)
		})
	}
}

func TestSparseLeavesMerge(t *testing.T) {
	const entries, keepOneIn = 20_000, 20
	var x Index
	for at := range int64(entries) {
		x.Add(Entry{At: at})
	}
	for at := range int64(entries) {
		if at%keepOneIn != 0 {
			x.Remove(Entry{At: at})
		}
	}
	if n := leaves(x.settled()); n > x.Len()/16 {
		t.Errorf("%d entries take %d leaves", x.Len(), n)
	}
}

func leaves(t *subtree) (n int) {
	if t.leaf != nil {
		return 1
	}
	for i := range t.size() + 1 {
		n += leaves(&t.inner.children[i])
	}
	return n
}

func TestReadersShareTheQueue(t *testing.T) {
	var x Index
	for at := range int64(500) {
		x.Add(Entry{At: at})
		var readers sync.WaitGroup
		readers.Go(func() { x.Copy() })
		for range 3 {
			readers.Go(func() {
				if e, ok := x.At(int(at)); !ok || e.At != at {
					t.Errorf("the last entry is %v, want %d", e, at)
				}
			})
		}
		readers.Wait()
	}
}

// BenchmarkMove gives one of two million keys another deadline.
func BenchmarkMove(b *testing.B) {
	var x Index
	entries := make([]Entry, 2_000_000)
	for i := range entries {
		entries[i] = Entry{rand.Int64N(1e7), rand.Uint64()}
		x.Add(entries[i])
	}
	for i := 0; b.Loop(); i++ {
		e := &entries[i%len(entries)]
		x.Remove(*e)
		e.At = rand.Int64N(1e7)
		x.Add(*e)
	}
}
