package store

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// Each rank must lead to its own key, so that draws are even, and to the same key however the table was built.
func TestSampleStartsAtItsRank(t *testing.T) {
	for name, keep := range map[string]func(i int, hash uint64) bool{
		"all":             func(int, uint64) bool { return true },
		"the end":         func(_ int, hash uint64) bool { return hash>>54 == 1<<10-1 },
		"stripes":         func(_ int, hash uint64) bool { return hash>>50%64 == 0 },
		"dense and loose": func(i int, hash uint64) bool { return hash>>57 == 77 || i%200 == 0 },
		"one":             func(i int, _ uint64) bool { return i == 5 },
	} {
		// The first keyspace has records and objects, and keeps the pages of the keys that it has lost.
		applied, restored := NewSegmentedKeyspace(new(Usage)), NewKeyspace(new(Usage))
		rng, hashes := rand.New(rand.NewPCG(1, 2)), make([]uint64, 70000)
		for i := range hashes {
			hashes[i] = rng.Uint64()
			applied.PutNew(hashes[i], strconv.Itoa(i), IntValue(1), 0, 0)
		}
		if tables := itemsOf(applied); tables.records.Len() == 0 {
			t.Fatal("no key is a record")
		}
		for i, hash := range hashes {
			if keep(i, hash) {
				restored.PutNew(hash, strconv.Itoa(i), IntValue(1), 0, 0)
			} else {
				applied.Remove(hash, strconv.Itoa(i), 0)
			}
		}
		want := slices.Collect(restored.Each)
		for _, ks := range []*Keyspace{applied, restored, applied.Copy()} {
			for rank := 0; rank < len(want); rank += 1 + len(want)/3000 {
				var got string
				ks.Sample(uint64(rank), func(it *Item) bool {
					got = it.Key()
					return false
				})
				if got != want[rank].Key() {
					t.Fatalf("%s: rank %d of %d gives %q, want %q", name, rank, len(want), got, want[rank].Key())
				}
			}
		}
	}
}

func BenchmarkSampler(b *testing.B) {
	ks, rng := NewSegmentedKeyspace(new(Usage)), rand.New(rand.NewPCG(1, 2))
	for i := range 4 << 20 {
		ks.PutNew(rng.Uint64(), strconv.Itoa(i), IntValue(1), 0, 0)
	}
	for name, even := range map[string]bool{"by position": false, "by rank": true} {
		b.Run(name, func(b *testing.B) {
			s := Sampler{Keyspace: ks, Even: even}
			for b.Loop() {
				s.Pick(rng.Uint64, func(it *Item) bool { return it.ExpireAt() == 0 })
			}
		})
	}
}
