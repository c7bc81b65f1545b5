package geohash

import (
	"math"
)

// Polygon returns the area within vertices, whose edges are straight in longitude and latitude. As in Valkey, distances
// are measured from the mean of the vertices on the sphere.
func Polygon(vertices []Point) Area {
	var x, y, z float64
	for _, v := range vertices {
		lon, lat := radians(v.Lon), radians(v.Lat)
		x += mul(cos(lat), cos(lon))
		y += mul(cos(lat), sin(lon))
		z += sin(lat)
	}
	const inset = 1e-12 // degrees: the eastern and the northern edge of the map belong to no cell
	lon, lat := degrees(atan2(y, x)), degrees(atan2(z, hypot(x, y)))
	a := Area{Vertices: vertices, Center: Point{min(max(lon, -LonMax), LonMax-inset), min(max(lat, -LatMax), LatMax-inset)}}
	b := boundsOf(vertices)
	for _, corner := range []Point{{b.lonMin, b.latMin}, {b.lonMin, b.latMax}, {b.lonMax, b.latMin}, {b.lonMax, b.latMax}} {
		a.Radius = max(a.Radius, Distance(a.Center, corner))
	}
	return a
}

func boundsOf(vertices []Point) box {
	b := box{math.Inf(1), math.Inf(-1), math.Inf(1), math.Inf(-1)}
	for _, v := range vertices {
		b = box{min(b.lonMin, v.Lon), max(b.lonMax, v.Lon), min(b.latMin, v.Lat), max(b.latMax, v.Lat)}
	}
	return b
}

// spans reports whether c and its neighbors contain b without wrapping around, since polygons never wrap. The center of
// a wide polygon can be far from the middle of its bounding box.
func (c cell) spans(b box) bool {
	west, east, south, north := c.bounds()
	width, height := east-west, north-south
	return west-width <= b.lonMin && b.lonMax <= east+width && south-height <= b.latMin && b.latMax <= north+height
}

// encloses reports whether a ray from p to the east crosses an odd number of edges.
func encloses(vertices []Point, p Point) (inside bool) {
	a := vertices[len(vertices)-1]
	for _, b := range vertices {
		if (a.Lat > p.Lat) != (b.Lat > p.Lat) && p.Lon < b.Lon+mul(a.Lon-b.Lon, p.Lat-b.Lat)/(a.Lat-b.Lat) {
			inside = !inside
		}
		a = b
	}
	return inside
}

func hypot(x, y float64) float64 { return math.Sqrt(mul(x, x) + mul(y, y)) }

// atan2 gives the same bits on every processor, which that of package math does not promise.
func atan2(y, x float64) float64 {
	r := hypot(x, y)
	if r == 0 {
		return 0
	}
	angle := asin(min(math.Abs(x), math.Abs(y), r) / r)
	if math.Abs(y) > math.Abs(x) {
		angle = math.Pi/2 - angle
	}
	if x < 0 {
		angle = math.Pi - angle
	}
	return math.Copysign(angle, y)
}
