package geohash

import (
	"math"
	"slices"
)

// earthRadius is the radius in meters that Redis uses.
const earthRadius = 6372797.560856

// Distance returns the haversine distance between two points in meters.
func Distance(a, b Point) float64 {
	v := sin(mul(radians(b.Lon)-radians(a.Lon), 0.5))
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	latA, latB := radians(a.Lat), radians(b.Lat)
	u := sin(mul(latB-latA, 0.5))
	h := mul(u, u) + mul(mul(mul(cos(latA), cos(latB)), v), v)
	return 2 * earthRadius * asin(min(math.Sqrt(h), 1))
}

func latDistance(a, b float64) float64 {
	return earthRadius * math.Abs(radians(b)-radians(a))
}

// Area is the part of the earth that a search asks for: a circle, a box or a polygon. Lengths are in meters.
type Area struct {
	Center        Point
	Radius        float64
	Box           bool
	Width, Height float64
	Vertices      []Point // see Polygon
}

// Distance returns the distance in meters from the center to p, and whether p is inside the area.
func (a *Area) Distance(p Point) (meters float64, within bool) {
	if a.Vertices != nil {
		if !encloses(a.Vertices, p) {
			return 0, false
		}
		return Distance(a.Center, p), true
	}
	if !a.Box {
		meters = Distance(a.Center, p)
		return meters, meters <= a.Radius
	}
	// The width is measured at the latitude of p.
	if latDistance(p.Lat, a.Center.Lat) > a.Height/2 ||
		Distance(p, Point{a.Center.Lon, p.Lat}) > a.Width/2 {
		return 0, false
	}
	return Distance(a.Center, p), true
}

// Range is a range [From, To) of scores.
type Range struct{ From, To float64 }

// Scores returns the score ranges that cover the area: the center's cell and the neighbors that the area overlaps. They
// are in Redis's order, which determines the order of unsorted replies.
func (a *Area) Scores() []Range {
	b := a.bounds()
	step := a.step()
	c := cellOf(a.Center, step, LatMax)
	if step > 1 && !c.covers(b) {
		step--
		c = cellOf(a.Center, step, LatMax)
	}
	for a.Vertices != nil && step > 1 && !c.spans(b) {
		step--
		c = cellOf(a.Center, step, LatMax)
	}
	var cells []cell
	for _, d := range [...]struct{ east, north int }{
		{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1},
	} {
		// At the coarsest step the same cell is the neighbor on both sides, so it cannot be skipped.
		if step >= 2 && !c.reaches(b, d.east, d.north) {
			continue
		}
		if n := c.neighbor(d.east, d.north); !slices.Contains(cells, n) {
			cells = append(cells, n)
		}
	}
	ranges := make([]Range, len(cells))
	for i, n := range cells {
		ranges[i].From, ranges[i].To = n.scores()
	}
	return ranges
}

// box is a bounding box in degrees.
type box struct{ lonMin, lonMax, latMin, latMax float64 }

// bounds returns the bounding box. Its width in degrees is taken at the edge nearer to a pole, where it is greatest.
func (a *Area) bounds() box {
	if a.Vertices != nil {
		return boundsOf(a.Vertices)
	}
	width, height := a.Radius, a.Radius
	if a.Box {
		width, height = a.Width/2, a.Height/2
	}
	lat := degrees(height / earthRadius)
	side := a.Center.Lat + lat
	if a.Center.Lat < 0 {
		side = a.Center.Lat - lat
	}
	lon := degrees(width / earthRadius / cos(radians(side)))
	return box{a.Center.Lon - lon, a.Center.Lon + lon, a.Center.Lat - lat, a.Center.Lat + lat}
}

// step estimates the finest precision at which nine cells cover the area.
func (a *Area) step() int {
	const halfEquator = 20037726.37 // meters, in the Web Mercator projection
	reach := a.Radius
	if a.Box {
		reach = math.Sqrt(mul(a.Width/2, a.Width/2) + mul(a.Height/2, a.Height/2))
	}
	if reach == 0 {
		return steps
	}
	n := 1
	for ; reach < halfEquator; reach *= 2 {
		n++
	}
	n -= 2
	// Towards the poles cells become narrower.
	if lat := math.Abs(a.Center.Lat); lat > 80 {
		n -= 2
	} else if lat > 66 {
		n--
	}
	return min(max(n, 1), steps)
}

// covers reports whether c and its neighbors contain b.
func (c cell) covers(b box) bool {
	_, _, _, north := c.neighbor(0, 1).bounds()
	_, _, south, _ := c.neighbor(0, -1).bounds()
	_, east, _, _ := c.neighbor(1, 0).bounds()
	west, _, _, _ := c.neighbor(-1, 0).bounds()
	return !(north < b.latMax) && !(south > b.latMin) && !(east < b.lonMax) && !(west > b.lonMin)
}

// reaches reports whether the box goes beyond the cell's edges in a direction.
func (c cell) reaches(b box, east, north int) bool {
	lonMin, lonMax, latMin, latMax := c.bounds()
	return !(north < 0 && latMin < b.latMin) && !(north > 0 && latMax > b.latMax) &&
		!(east < 0 && lonMin < b.lonMin) && !(east > 0 && lonMax > b.lonMax)
}
