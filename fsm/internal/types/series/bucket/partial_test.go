package bucket

import (
	"math"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

func TestPartialsEqualASummary(t *testing.T) {
	for _, scale := range []float64{1, 2e307} { // The second makes sums overflow.
		run := []samples.Sample{{Value: 4 * scale}, {Value: 8 * scale}, {Value: scale}, {Value: 7 * scale}}
		for _, f := range []Func{Min, Max, Sum, Avg, Count, Range, StdP, StdS, VarP, VarS} {
			whole := NewSummary(f, samples.Span{})
			whole.Add(run)
			for cut := range len(run) + 1 {
				first, second := Partial{}.Add(f, run[:cut]), Partial{}.Add(f, run[cut:])
				for _, p := range []Partial{first.Add(f, run[cut:]), first.Join(f, second)} {
					got, want := p.Result(f), whole.Result()
					if isNear := math.Abs(got/want-1) < 1e-14; !isNear && math.Float64bits(got) != math.Float64bits(want) {
						t.Errorf("%s of %v, cut at %d: %g, want %g", f, run, cut, got, want)
					}
				}
			}
		}
	}
}
