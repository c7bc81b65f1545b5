package geohash

import "math"

// Sieve recognizes most of the points that are outside an area, without trigonometry. The zero Sieve excludes nothing.
//
// Suppose that a point is within some reach of the center. The shortest way to the point then stays within that reach
// too, so nowhere on the way is a degree of longitude shorter than at the reach's edge towards the pole. A flat map
// with degrees of that length therefore never overstates the point's distance.
type Sieve struct {
	center       Point
	lonScale     float64 // the length of a degree of longitude on the flat map, in degrees of latitude
	reachSquared float64 // in degrees of latitude
}

// Sieve returns the sieve of a circle or a box.
func (a *Area) Sieve() Sieve {
	meters := a.Radius
	if a.Box {
		meters = (a.Width + a.Height) / 2 // along the center's meridian, and then east or west
	}
	// The margins of a thousandth and of a meter are far more than the rounding errors here and in Distance.
	reach := degrees((mul(meters, 1.001) + 1) / earthRadius)
	edge := math.Abs(a.Center.Lat) + reach
	if awayFromPoles := edge < 89; !awayFromPoles || a.Vertices != nil {
		return Sieve{}
	}
	return Sieve{a.Center, cos(radians(edge)), mul(reach, reach)}
}

// Excludes reports whether p is certainly outside the area.
func (s *Sieve) Excludes(p Point) bool {
	lon := math.Abs(p.Lon - s.center.Lon)
	if lon > LonMax {
		lon = 2*LonMax - lon
	}
	x, y := mul(lon, s.lonScale), p.Lat-s.center.Lat
	return s.reachSquared > 0 && mul(x, x)+mul(y, y) > s.reachSquared
}
