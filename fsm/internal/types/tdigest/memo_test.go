package tdigest

import (
	"cmp"
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

func sameBits(a, b centroid) bool {
	return math.Float64bits(a.mean) == math.Float64bits(b.mean) && a.weight == b.weight
}

// Nodes remember different things, and a script can store an estimate.
func TestSummaryDoesNotDependOnWhatIsRemembered(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draws := []func() centroid{
		func() centroid { return centroid{random.NormFloat64(), 1} },
		func() centroid { return centroid{math.Copysign(float64(random.IntN(3)), random.NormFloat64()), 1} },
		func() centroid { return centroid{float64(random.IntN(9)), float64(1 + random.IntN(3))} },
	}
	for _, draw := range draws {
		d := emptyDigest(30)
		for range 600 {
			next, batch := d, make([]centroid, 1+random.IntN(1+random.IntN(50)))
			for i := range batch {
				batch[i] = draw()
			}
			next.add(batch)
			if random.IntN(3) > 0 {
				all := next.all()
				slices.SortStableFunc(all, func(a, b centroid) int { return cmp.Compare(a.mean, b.mean) })
				want, got := next.join(nil, all), next.summary(next.remembered())
				if !slices.EqualFunc(got.centroids, want, sameBits) || got.total != next.weight() ||
					!slices.EqualFunc(next.compressed().merged, want, sameBits) {
					t.Fatalf("got %v and %v, want %v", got.centroids, next.compressed().merged, want)
				}
			}
			if random.IntN(4) > 0 { // The other writes are rolled back.
				d = next
			}
		}
	}
}

func TestSummaryIsRememberedUntilTheNextCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	d := emptyDigest(100)
	d.add([]centroid{{2, 1}, {1, 1}})
	if d.summary(nil) != d.summary(d.remembered()) {
		t.Error("the second read has computed the summary again")
	}
	d.add([]centroid{{3, 1}})
	if known := d.remembered(); known == nil || known.covers(&d) {
		t.Errorf("after a write, %v is remembered", known)
	}
	runtime.GC()
	if d.remembered() != nil {
		t.Error("the digest holds memory that is not counted")
	}
}
