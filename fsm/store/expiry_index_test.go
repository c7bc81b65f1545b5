package store

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestExpiryIndexAgainstTree compares the index with a B-tree of whole deadlines. Many keys share a hash, and many of
// those a deadline too.
func TestExpiryIndexAgainstTree(t *testing.T) {
	for seed := range uint64(testenv.Size(4, 40)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ks, model, gen := NewKeyspace(&Usage{}), tree.New(deadlineLess), uint32(0)
		held, heldModel := ks.Copy(), model.Copy()
		draw := func() Deadline {
			n := rng.Uint64N(600)
			return Deadline{At: rng.Int64N(5), Hash: n % (1 + 130*(seed%4)) * 0x9e3779b97f4a7c15, Key: fmt.Sprint(n)}
		}
		for step := range testenv.Size(800, 2000) {
			d := draw()
			it := ks.Get(d.Hash, []byte(d.Key))
			if it != nil {
				model.Delete(Deadline{it.ExpireAt(), d.Hash, d.Key})
			}
			switch op := rng.IntN(4); {
			case op == 0:
				ks.Remove(d.Hash, d.Key, gen)
				d.At = 0
			case op == 1 && it != nil:
				ks.SetDeadline(d.Hash, it, d.At, gen)
			default:
				ks.Put(d.Hash, NewItem(d.Key, RawValue("v"), d.At, gen))
			}
			if d.At != 0 {
				model.Set(d)
			}
			if step%400 == 399 {
				compareIndex(t, ks.Deadlines, model, draw())
				compareIndex(t, held.Deadlines, heldModel, draw())
				held, heldModel = ks.Copy(), model.Copy()
				gen++
			}
		}
	}
}

func compareIndex(t *testing.T, x *ExpiryIndex, model *tree.Tree[Deadline], probe Deadline) {
	t.Helper()
	same := func(what string, got, want []Deadline) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Fatalf("%s with %v: %v, want %v", what, probe, got, want)
		}
	}
	from := func(walk func(Deadline, func(Deadline) bool)) []Deadline {
		return slices.Collect(func(yield func(Deadline) bool) { walk(probe, yield) })
	}
	all := model.Items()
	same("Ascend", from(x.Ascend), from(model.Ascend))
	same("all", deadlinesOf(x), all)
	var ranked []Deadline
	for rank := range x.Len() {
		d, _ := x.GetAt(rank)
		ranked = append(ranked, d)
	}
	same("GetAt", ranked, all)
	due := slices.DeleteFunc(all, func(d Deadline) bool { return d.At > probe.At })
	same("Due", slices.Collect(x.Due(probe.At)), due)
	if n := x.CountDue(probe.At, 150); n != min(len(due), 150) {
		t.Fatalf("CountDue is %d of %d", n, len(due))
	}
}

func deadlineLess(a, b Deadline) bool {
	return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Hash, b.Hash), cmp.Compare(a.Key, b.Key)) < 0
}

func deadlinesOf(x *ExpiryIndex) []Deadline {
	return slices.Collect(func(yield func(Deadline) bool) { x.Ascend(Deadline{At: math.MinInt64}, yield) })
}
