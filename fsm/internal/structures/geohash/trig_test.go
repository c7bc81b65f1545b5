package geohash

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestAsinSeriesAgreesWithAllTerms(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500_000 {
		z := math.Ldexp(random.Float64(), -2-random.IntN(40))
		if got, want := asinSeries(z), horner(asinTerms, z); got != want {
			t.Fatalf("%x: got %x, want %x", z, got, want)
		}
	}
}
