package sets

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// tx measures no work, like the Tx of an entry.
var tx = &engine.Tx{}

// naiveAlgebra is the reference implementation. It decides for each member separately whether to keep it.
func naiveAlgebra(sets []*store.Set, keep func(in []bool) bool) []string {
	all := map[string]bool{}
	for _, s := range sets {
		if s != nil {
			for m := range s.Elements() {
				all[m] = true
			}
		}
	}
	var out []string
	for m := range all {
		in := make([]bool, len(sets))
		for i, s := range sets {
			in[i] = s.Has(m)
		}
		if keep(in) {
			out = append(out, m)
		}
	}
	slices.Sort(out)
	return out
}

func TestSetAlgebra(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 9))
	for range 500 {
		known := []*store.Set{nil}
		for range 4 {
			s := store.NewSet(0)
			for range 1 + rng.IntN(1<<rng.IntN(10)) {
				s.Add([]string{"", "x"}[rng.IntN(2)] + strconv.Itoa(rng.IntN(300)))
			}
			known = append(known, s)
		}
		var sets []*store.Set
		for range 1 + rng.IntN(5) {
			sets = append(sets, known[rng.IntN(len(known))])
		}
		inAll := func(in []bool) bool { return !slices.Contains(in, false) }
		inAny := func(in []bool) bool { return slices.Contains(in, true) }
		inFirst := func(in []bool) bool { return in[0] && !slices.Contains(in[1:], true) }
		for what, pair := range map[string][2][]string{
			"intersection": {slices.Collect(intersectSets(tx, sets)), naiveAlgebra(sets, inAll)},
			"union":        {slices.Collect(unionSets(tx, sets)), naiveAlgebra(sets, inAny)},
			"difference":   {slices.Collect(diffSets(tx, sets)), naiveAlgebra(sets, inFirst)},
		} {
			slices.Sort(pair[0])
			if !slices.Equal(pair[0], pair[1]) {
				t.Fatalf("%s of %d sets: %q, want %q", what, len(sets), pair[0], pair[1])
			}
		}
	}
}

// A repeated operand must not be iterated again. Otherwise this test would take minutes.
func TestSetAlgebraWithRepeatedKey(t *testing.T) {
	var members []string
	for i := range 20_000 {
		members = append(members, "m"+strconv.Itoa(i))
	}
	big, one := store.NewSetOf(0, members), store.NewSetOf(0, members[:1])
	sets := slices.Repeat([]*store.Set{big, nil}, 50_000)
	if n := len(slices.Collect(unionSets(tx, sets))); n != len(members) {
		t.Errorf("union: %d", n)
	}
	if n := len(slices.Collect(diffSets(tx, append([]*store.Set{big}, slices.Repeat([]*store.Set{one}, 50_000)...)))); n != len(members)-1 {
		t.Errorf("difference: %d", n)
	}
	if n := len(slices.Collect(intersectSets(tx, slices.Repeat([]*store.Set{big}, 50_000)))); n != len(members) {
		t.Errorf("intersection: %d", n)
	}
}
