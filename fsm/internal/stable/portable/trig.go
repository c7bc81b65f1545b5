package portable

import (
	"math"
	"math/bits"
)

const angleSteps = 32

// The tables hold the values at multiples of 1/angleSteps, up to 1.
var (
	sines = tabulate(0, angleSteps, angleSteps, func(x pair) pair {
		return series(x, x.mul(x), func(n float64) (float64, float64) { return -1, mul(n+n, n+n+1) })
	})
	cosines = tabulate(0, angleSteps, angleSteps, func(x pair) pair {
		return series(one, x.mul(x), func(n float64) (float64, float64) { return -1, mul(n+n, n+n-1) })
	})
	arcTangents = tabulate(0, angleSteps, angleSteps, func(x pair) pair { // Euler's series
		first := x.div(one.add(x.mul(x)))
		return series(first, first.mul(x), func(n float64) (float64, float64) { return n + n, n + n + 1 })
	})
)

// turnsPerRadian holds the bits of 1/(2π). The point is after the first word.
var turnsPerRadian = [...]uint64{
	0x0000000000000000, 0x28be60db9391054a, 0x7f09d5f47d4d3770, 0x36d8a5664f10e410, 0x7f9458eaf7aef158,
	0x6dc91b8e909374b8, 0x01924bba82746487, 0x3f877ac72c4a69cf, 0xba208d7d4baed121, 0x3a671c09ad17df90,
	0x4e64758e60d4ce7d, 0x272117e2ef7e4a0e, 0xc7fe25fff7816603, 0xfbcbc462d6829b47, 0xdb4d9fb3c9f2c26d,
	0xd3d18fd9a797fa8b, 0x5d49eeb1faf97c5e, 0xcf41ce7de294a4ba, 0x9afed7ec47e35742, 0x1580cc11bf1edaea,
}

// reduce splits a finite x >= 0 into quarter turns and a rest of at most π/4. This is the method of Payne and Hanek: it
// multiplies x by those 192 bits of 1/(2π) that give neither whole turns nor negligible parts of one.
func reduce(x float64) (quarters uint64, rest pair) {
	if x <= math.Pi/4 {
		return 0, pair{hi: x}
	}
	mantissa, exponent := math.Float64bits(x)&(1<<52-1)|1<<52, int(math.Float64bits(x)>>52)-1075
	words, shift := turnsPerRadian[(exponent+64)/64:], uint(exponent+64)%64
	word := func(i int) uint64 { return words[i]<<shift | words[i+1]>>(64-shift) }
	below, _ := bits.Mul64(mantissa, word(2))
	high, low := bits.Mul64(mantissa, word(1))
	low, carry := bits.Add64(low, below, 0)
	high += mantissa*word(0) + carry
	quarters = (high + 1<<61) >> 62
	high -= quarters << 62
	turns := exactSum(mul(float64(int32(high>>32)), 0x1p-32), mul(float64(uint32(high)), 0x1p-64)).
		add(exactSum(mul(float64(low>>32), 0x1p-96), mul(float64(uint32(low)), 0x1p-128)))
	return quarters, turns.mul(pi.scaled(2))
}

// sinCos returns the sine and cosine of a finite x.
func sinCos(x float64) (sin, cos pair) {
	quarters, angle := reduce(math.Abs(x))
	near, i := nearest(angle.hi, angleSteps)
	sinNear, cosNear := sines[max(i, -i)], cosines[max(i, -i)]
	if i < 0 {
		sinNear = sinNear.neg()
	}
	r := exactSum(angle.hi-near, angle.lo)
	square := mul(r.hi, r.hi)
	sinRest := oddSeries(r, -1.0/6, 1.0/120, -1.0/5040, 1.0/362880)
	cosRest := orderedSum(1, mul(square, horner(square, -1.0/2, 1.0/24, -1.0/720, 1.0/40320)))
	sin, cos = sinNear.mul(cosRest).add(cosNear.mul(sinRest)), cosNear.mul(cosRest).sub(sinNear.mul(sinRest))
	for range quarters {
		sin, cos = cos, sin.neg()
	}
	if x < 0 {
		sin = sin.neg()
	}
	return sin, cos
}

// Sin returns the sine of x.
func Sin(x float64) float64 {
	switch {
	case !finite(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	sin, _ := sinCos(x)
	return sin.hi
}

// Cos returns the cosine of x.
func Cos(x float64) float64 {
	if !finite(x) {
		return math.NaN()
	}
	_, cos := sinCos(x)
	return cos.hi
}

// Tan returns the tangent of x.
func Tan(x float64) float64 {
	switch {
	case !finite(x):
		return math.NaN()
	case math.Abs(x) < tiny:
		return x
	}
	sin, cos := sinCos(x)
	return sin.div(cos).hi
}

// direction returns the angle of the point (x, y), for a y >= 0. The point is not the origin.
func direction(y, x pair) pair {
	switch {
	case x.hi < 0:
		return pi.sub(direction(y, x.neg()))
	case y.hi > x.hi:
		return halfPi.sub(direction(x, y))
	}
	slope := y.div(x)
	near, i := nearest(slope.hi, angleSteps)
	rest := exactSum(slope.hi-near, slope.lo).div(one.add(slope.mul(pair{hi: near})))
	return arcTangents[i].add(oddSeries(rest, -1.0/3, 1.0/5, -1.0/7, 1.0/9, -1.0/11))
}

// Atan2 returns the angle of the point (x, y).
func Atan2(y, x float64) float64 {
	if x == 0 || y == 0 || !finite(x) || !finite(y) {
		return math.Atan2(y, x) // Its special cases are constants, and those of C.
	}
	// Only the ratio matters, and beyond 2^±ratioBitsMax not even that, unless it is the result itself.
	const ratioBitsMax = 200
	fractionY, exponentY := math.Frexp(math.Abs(y))
	fractionX, exponentX := math.Frexp(x)
	if exponentY-exponentX < -ratioBitsMax && x > 0 {
		return y / x
	}
	fractionY = math.Ldexp(fractionY, max(-ratioBitsMax, min(exponentY-exponentX, ratioBitsMax)))
	return math.Copysign(direction(pair{hi: float64(fractionY)}, pair{hi: fractionX}).hi, y)
}

// Atan returns the arc tangent of x.
func Atan(x float64) float64 { return Atan2(x, 1) }

// otherLeg returns √(1-x²).
func otherLeg(x float64) pair { return exactSum(1, -x).mul(exactSum(1, x)).sqrt() }

// Asin returns the arc sine of x.
func Asin(x float64) float64 {
	switch size := math.Abs(x); {
	case size < tiny:
		return x
	case size <= 1:
		return math.Copysign(direction(pair{hi: size}, otherLeg(x)).hi, x)
	}
	return math.NaN()
}

// Acos returns the arc cosine of x.
func Acos(x float64) float64 {
	if math.Abs(x) <= 1 {
		return direction(otherLeg(x), pair{hi: x}).hi
	}
	return math.NaN()
}
