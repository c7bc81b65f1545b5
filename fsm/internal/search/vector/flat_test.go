package vector

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestFlatSearchPaysFirstAndAsksOnlyAboutNearDocuments(t *testing.T) {
	const docs, k = 2001, 10
	random, p := rand.New(rand.NewPCG(1, 2)), &Params{Dim: 40}
	draw := func() *Vector {
		elements := make([]float32, p.Dim)
		for i := range elements {
			elements[i] = random.Float32()
		}
		return p.New(elements)
	}
	f, q := NewField(p), draw()
	var want []Hit
	for doc := range uint32(docs) {
		vectors := []*Vector{draw(), draw()}[:1+doc%2]
		f.Set(1, doc, vectors)
		if doc%3 > 0 {
			want = append(want, f.hit(q, doc, vectors))
		}
	}
	slices.SortFunc(want, func(a, b Hit) int { return cmp.Compare(a.Distance, b.Distance) })
	for _, selective := range []bool{false, true} {
		var steps, asked, advance int
		s := searchFor(q, func(doc uint32) bool {
			asked, advance = asked+1, cmp.Or(advance, steps)
			return doc%3 > 0
		}, &steps)
		s.Selective = selective
		if got := f.Nearest(s, k); !slices.Equal(got, want[:k]) {
			t.Errorf("got %v, want %v", got, want[:k])
		}
		if advance < docs*p.exactSteps() || !selective && asked > docs/5 {
			t.Errorf("paid %d steps in advance, and asked about %d documents", advance, asked)
		}
		got := f.Within(s, float64(want[99].Distance))
		slices.SortFunc(got, s.order)
		if !slices.Equal(got, want[:100]) {
			t.Errorf("%d within the distance of the hundredth", len(got))
		}
	}
}
