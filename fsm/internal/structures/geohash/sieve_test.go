package geohash

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Each area is made just large enough for a point, because a sieve would err at the edge first.
func TestSieveKeepsEveryPointOfTheArea(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	within := func(limit float64) float64 { return (2*random.Float64() - 1) * limit }
	for range 200_000 {
		center := Point{within(LonMax), within(LatMax)}
		if random.IntN(4) == 0 {
			center.Lon = LonMax
		}
		offset := func() float64 { return within(math.Pow(10, 2.5-12*random.Float64())) }
		p := Point{math.Remainder(center.Lon+offset(), 2*LonMax), min(max(center.Lat+offset(), -LatMax), LatMax)}
		width, height := 2*Distance(p, Point{center.Lon, p.Lat}), 2*latDistance(p.Lat, center.Lat)
		for _, area := range []Area{
			{Center: center, Radius: Distance(center, p)},
			{Center: center, Radius: math.Inf(1)},
			{Center: center, Box: true, Width: width, Height: height},
		} {
			sieve := area.Sieve()
			if _, inside := area.Distance(p); !inside || sieve.Excludes(p) {
				t.Fatalf("%+v has %v: %t, but the sieve excludes it: %t", area, p, inside, sieve.Excludes(p))
			}
		}
	}
}

func TestSieveExcludesPointsJustOutsideACircle(t *testing.T) {
	area := Area{Center: Point{179.99, 52}, Radius: 3000}
	sieve := area.Sieve()
	for _, p := range []Point{{179.99, 52.028}, {179.945, 52}, {-179.965, 52}, {179.958, 51.98}} {
		if !sieve.Excludes(p) {
			t.Errorf("%v is kept, at %.0f m", p, Distance(area.Center, p))
		}
	}
}
