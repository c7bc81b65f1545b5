package topn

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestStableAgreesWithAStableSort(t *testing.T) {
	type item struct{ key, id int }
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		items := make([]item, random.IntN(80))
		keys := 1 + random.IntN(40)
		for i := range items {
			items[i] = item{random.IntN(keys), i}
		}
		n, want := random.IntN(30), slices.Clone(items)
		slices.SortStableFunc(want, func(a, b item) int { return a.key - b.key })
		got := Stable(items, n, func(a, b *item) int { return a.key - b.key })
		if want = want[:min(n, len(want))]; !slices.Equal(got, want) {
			t.Fatalf("the first %d of %v: got %v, want %v", n, items, got, want)
		}
	}
}
