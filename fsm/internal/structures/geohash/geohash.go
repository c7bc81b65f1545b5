// Package geohash encodes coordinates as Redis's GEO commands do: longitude and latitude are reduced to 26 bits each
// and interleaved. The result is a sorted set score below 2^52, and a cell of the map is a range of scores. The
// functions are pure and safe for concurrent use.
//
// All nodes must compute identical hashes and distances on any processor. Go may fuse a multiplication and an addition
// into one operation with a single rounding, and does so on arm64 but not on amd64, which also affects package math.
// Every product that feeds a sum therefore goes through mul, and the package has its own trigonometric functions.
// Square roots, remainders and in-range conversions are exact or correctly rounded everywhere.
package geohash

import "math"

// The range of coordinates that can be encoded, which is that of the Web Mercator projection.
const (
	LonMax = 180
	LatMax = 85.05112878
)

// steps is the number of bits per coordinate.
const steps = 26

// mul returns a*b. The explicit conversion stops the compiler from fusing it with a following addition.
func mul(a, b float64) float64 { return float64(a * b) }

// Point is a position in degrees.
type Point struct{ Lon, Lat float64 }

// Valid reports whether p can be encoded.
func (p Point) Valid() bool {
	return p.Lon >= -LonMax && p.Lon <= LonMax && p.Lat >= -LatMax && p.Lat <= LatMax
}

// Encode returns the hash of a valid point.
func Encode(p Point) uint64 { return cellOf(p, steps, LatMax).bits() }

// Decode returns the center of the hash's cell. It returns a valid point for any input.
func Decode(hash uint64) Point {
	lonMin, lonMax, latMin, latMax := cell{squeeze(hash >> 1), squeeze(hash), steps}.bounds()
	return Point{
		Lon: min(max((lonMin+lonMax)/2, -LonMax), LonMax),
		Lat: min(max((latMin+latMax)/2, -LatMax), LatMax),
	}
}

// FromScore converts a score to a hash. The conversion of out-of-range values depends on the processor in both C and
// Go, so this reproduces what C does on amd64.
func FromScore(score float64) uint64 {
	const top = 1 << 63
	switch {
	case score >= -top && score < top:
		return uint64(int64(score))
	case score >= top && score < 2*top:
		return uint64(int64(score-top)) ^ top
	case score < 0:
		return top
	}
	return 0
}

const textBytes = 11

// Text returns the standard base-32 geohash, which uses latitudes from -90 to 90. The 52 bits fill only ten digits, so
// the eleventh is always 0, as in Redis.
func Text(p Point) string {
	const digits = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := cellOf(p, steps, 90).bits()
	var text [textBytes]byte
	for i := range text {
		text[i] = digits[0]
		if i < textBytes-1 {
			text[i] = digits[bits>>(2*steps-5*(i+1))&31]
		}
	}
	return string(text[:])
}

// cell is one rectangle of a 2^step by 2^step grid, counted from the south-west. On the eastern and northern limits,
// lon or lat is 2^step, one past the grid.
type cell struct {
	lon, lat uint32
	step     int
}

func cellOf(p Point, step int, latMax float64) cell {
	size := float64(uint64(1) << step)
	return cell{
		lon:  uint32((p.Lon + LonMax) / (2 * LonMax) * size),
		lat:  uint32((p.Lat + latMax) / (2 * latMax) * size),
		step: step,
	}
}

// bits interleaves the coordinates, beginning with the lowest bit of the latitude.
func (c cell) bits() uint64 { return spread(c.lat) | spread(c.lon)<<1 }

// scores returns the range [from, to) of the scores in a cell.
func (c cell) scores() (from, to float64) {
	shift := 2 * (steps - c.step)
	return float64(c.bits() << shift), float64((c.bits() + 1) << shift)
}

// bounds returns the degrees of a cell's edges.
func (c cell) bounds() (lonMin, lonMax, latMin, latMax float64) {
	share := 1 / float64(uint64(1)<<c.step) // It is a power of two, so multiplying by it is as exact as dividing.
	edge := func(i uint32, limit float64) float64 { return mul(mul(float64(i), share), 2*limit) - limit }
	return edge(c.lon, LonMax), edge(c.lon+1, LonMax), edge(c.lat, LatMax), edge(c.lat+1, LatMax)
}

// neighbor returns the cell at the given offset, wrapping around the grid.
func (c cell) neighbor(east, north int) cell {
	mask := uint32(1)<<c.step - 1
	if east != 0 {
		c.lon = (c.lon + uint32(east)) & mask
	}
	if north != 0 {
		c.lat = (c.lat + uint32(north)) & mask
	}
	return c
}

// spread puts a zero in front of each bit.
func spread(n uint32) uint64 {
	x := uint64(n)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// squeeze takes every other bit, beginning with the lowest: the inverse of spread.
func squeeze(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}

const radiansPerDegree = math.Pi / 180

func radians(degrees float64) float64 { return mul(degrees, radiansPerDegree) }
func degrees(radians float64) float64 { return radians / radiansPerDegree }
