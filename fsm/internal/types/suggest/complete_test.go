package suggest

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
)

// The search jumps over parts of the tree and keeps only some candidates. It must find what comparing all would.
func TestSearchEqualsComparingAll(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func(most int) (s string) {
		for range 1 + random.IntN(most) {
			s += []string{"a", "b", "B", "c", "é", "É", "中", "\xff"}[random.IntN(8)]
		}
		return s
	}
	d := newDictionary(0)
	for range 1000 {
		d.put(newEntry(word(6), "", float32(random.IntN(4)-1)))
	}
	for range 100 {
		s := search{prefix: text.Fold(word(4)), edits: random.IntN(2), keep: 1 + random.IntN(40)}
		s.afford = func(int) bool { return true }
		got := s.run(d)
		var want []completion
		for e := range d.entries.Scan {
			if edits := leastEdits(s.prefix, e.folded(), s.edits); edits <= s.edits {
				want = append(want, completion{e, s.rank(e, edits)})
			}
		}
		slices.SortStableFunc(want, func(a, b completion) int { return cmp.Compare(b.rank, a.rank) })
		if want = want[:min(len(want), s.keep)]; !slices.Equal(got, want) {
			t.Fatalf("%q with %d edits: got %v, want %v", s.prefix, s.edits, got, want)
		}
	}
}

func leastEdits(prefix, folded string, most int) int {
	runes := []rune(folded)
	for edits := range most + 1 {
		for n := range len(runes) + 1 {
			if text.Near([]rune(prefix), string(runes[:n]), edits) {
				return edits
			}
		}
	}
	return most + 1
}
