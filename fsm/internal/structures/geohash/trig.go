package geohash

import "slices"

import "math"

// These functions use only sums, products and square roots in a fixed order, so every processor computes the same bits.
// The error is below one ulp.

// π/2 in two parts: halfPiLow is the rounding error of halfPi.
const (
	halfPi    = math.Pi / 2
	halfPiLow = 6.123233995736766e-17
)

// reduceModMin is the magnitude above which an angle is first reduced with math.Mod, which is exact.
const reduceModMin = 32

// reduce reduces x to q*halfPi + y + rest, with |y| <= π/4 and q taken modulo 4.
func reduce(x float64) (q int, y, rest float64) {
	if math.Abs(x) > reduceModMin {
		x = math.Mod(x, 2*math.Pi)
	}
	n := math.Floor(mul(x, 2/math.Pi) + 0.5)
	near := x - mul(n, halfPi)
	low := mul(n, halfPiLow)
	y = near - low
	return int(n) & 3, y, near - y - low
}

func sin(x float64) float64 { return sinShifted(x, 0) }
func cos(x float64) float64 { return sinShifted(x, 1) }

// sinShifted returns sin(x + quadrants*π/2).
func sinShifted(x float64, quadrants int) float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return math.NaN()
	}
	switch q, y, rest := reduce(x); (q + quadrants) & 3 {
	case 0:
		return sinKernel(y, rest)
	case 1:
		return cosKernel(y, rest)
	case 2:
		return -sinKernel(y, rest)
	default:
		return -cosKernel(y, rest)
	}
}

// The Taylor coefficients of sine and cosine in y*y, without the leading terms. Further terms are negligible for |y| <=
// π/4.
var (
	sinTerms = []float64{
		1.0 / 120, -1.0 / 5040, 1.0 / 362880, -1.0 / 39916800, 1.0 / 6227020800, -1.0 / 1307674368000,
		1.0 / 355687428096000,
	}
	cosTerms = []float64{
		1.0 / 24, -1.0 / 720, 1.0 / 40320, -1.0 / 3628800, 1.0 / 479001600, -1.0 / 87178291200, 1.0 / 20922789888000,
		-1.0 / 6402373705728000,
	}
)

// horner is terms[0] + terms[1]*z + terms[2]*z*z...
func horner(terms []float64, z float64) float64 {
	sum := 0.0
	for _, term := range slices.Backward(terms) {
		sum = mul(sum, z) + term
	}
	return sum
}

// sinKernel returns sin(y+rest) for |y| <= π/4 and a much smaller rest.
func sinKernel(y, rest float64) float64 {
	z := mul(y, y)
	cube := mul(y, z)
	return y + (mul(cube, mul(z, horner(sinTerms, z))-1.0/6) + mul(rest, 1-mul(z, 0.5)))
}

// cosKernel returns cos(y+rest). The rounding error of 1-z/2 is added back with the small terms.
func cosKernel(y, rest float64) float64 {
	z := mul(y, y)
	half := mul(z, 0.5)
	most := 1 - half
	return most + ((1 - most - half) + (mul(mul(z, z), horner(cosTerms, z)) - mul(y, rest)))
}

// asinTerms holds the coefficients of the arc sine in x*x, without the leading term. They suffice for x <= 0.5.
var asinTerms = func() []float64 {
	terms := make([]float64, 26)
	part := 1.0
	for i := range terms {
		n := float64(i + 1)
		part = mul(part, (2*n-1)/(2*n))
		terms[i] = part / (2*n + 1)
	}
	return terms
}()

// asinSeries is horner(asinTerms, z) for 0 <= z <= 0.25, to the last bit.
//
// The terms after the first few add up to something between 0 and 1, and a greater sum of those never gives a smaller
// result, in spite of rounding. So if 0 and 1 give the same result, as for most distances within a city, that is the
// result of all terms too.
func asinSeries(z float64) float64 {
	low, high := 0.0, 1.0
	for i := 3; i >= 0; i-- {
		low, high = mul(low, z)+asinTerms[i], mul(high, z)+asinTerms[i]
	}
	if low == high {
		return low
	}
	return horner(asinTerms, z)
}

// asin requires 0 <= x <= 1.
func asin(x float64) float64 {
	if x <= 0.5 {
		z := mul(x, x)
		return x + mul(x, mul(z, asinSeries(z)))
	}
	z := mul(1-x, 0.5)
	root := math.Sqrt(z)
	half := root + mul(root, mul(z, horner(asinTerms, z)))
	return halfPi - (mul(2, half) - halfPiLow)
}
