package cow

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCopiesKeepTheirContents(t *testing.T) {
	type state struct {
		set   Set
		array Array[int]
		model map[uint32]int
	}
	const span = 6000
	rnd, gen, now := rand.New(rand.NewPCG(1, 2)), Gen(1), state{model: map[uint32]int{}}
	var copies []state
	for step := 1; step <= 40_000; step++ {
		id := rnd.Uint32N(span)
		if step < 2000 {
			id = uint32(2 * step)
		}
		if step < 2000 || rnd.IntN(40_000) > step {
			now.set.Add(gen, id)
			*now.array.Edit(gen, id), now.model[id] = step, step
		} else if now.set.Remove(gen, id) {
			*now.array.Edit(gen, id) = 0
			delete(now.model, id)
		}
		if step%2500 == 0 {
			copies = append(copies, state{now.set, now.array, maps.Clone(now.model)})
			gen++
		}
	}
	for i, c := range copies {
		if !slices.Equal(slices.Collect(c.set.All), slices.Sorted(maps.Keys(c.model))) || c.set.Len() != len(c.model) {
			t.Fatalf("copy %d: the set has changed", i)
		}
		for id := range uint32(2 * span) {
			if c.array.Get(id) != c.model[id] || c.set.Has(id) != (c.model[id] != 0) {
				t.Fatalf("copy %d: element %d has changed", i, id)
			}
		}
	}
}
