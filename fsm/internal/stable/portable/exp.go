package portable

import "math"

const (
	expSteps = 64
	logSteps = 128
	logFirst = 90 // just below logSteps / √2
	// expMax is an argument beyond which exp, and half of it, is 0 or infinite as a float.
	expMax = 750
	// tiny is the size below which x² is lost in a sum with 1.
	tiny = 0x1p-27
)

// powersOf2 holds 2^(i/expSteps).
var powersOf2 = tabulate(0, expSteps-1, expSteps, func(x pair) pair {
	return series(one, x.mul(logOf2), func(n float64) (float64, float64) { return 1, n })
})

// logarithms holds log((logFirst+i) / logSteps), from the same series as logSeries.
var logarithms = tabulate(logFirst, 2*logFirst+1, logSteps, func(x pair) pair {
	s := x.sub(one).div(x.add(one))
	return series(s.scaled(2), s.mul(s), func(n float64) (float64, float64) { return n + n - 1, n + n + 1 })
})

// expParts returns e^x as fraction * 2^exponent. An x beyond expMax counts as expMax.
func expParts(x pair) (fraction pair, exponent int) {
	if math.Abs(x.hi) > expMax {
		x = pair{hi: math.Copysign(expMax, x.hi)}
	}
	multiple, n := nearest(mul(x.hi, math.Log2E), expSteps)
	r := x.sub(logOf2.mul(pair{hi: multiple}))
	tail := mul(mul(r.hi, r.hi), horner(r.hi, 1.0/2, 1.0/6, 1.0/24, 1.0/120, 1.0/720, 1.0/5040))
	i := n & (expSteps - 1)
	return powersOf2[i].add(powersOf2[i].mul(orderedSum(r.hi, r.lo+tail))), (n - i) / expSteps
}

// expPair returns e^x for an x that is far from overflow.
func expPair(x float64) pair {
	fraction, exponent := expParts(pair{hi: x})
	return fraction.scaled(math.Ldexp(1, exponent))
}

// scaledExp returns e^x * 2^shift.
func scaledExp(x pair, shift int) float64 {
	if math.IsNaN(x.hi) {
		return x.hi
	}
	fraction, exponent := expParts(x)
	return math.Ldexp(fraction.hi, exponent+shift)
}

// Exp returns e^x.
func Exp(x float64) float64 { return scaledExp(pair{hi: x}, 0) }

// logPair returns the logarithm of a finite x > 0.
func logPair(x float64) pair {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = fraction+fraction, exponent-1
	}
	near, i := nearest(fraction, logSteps)
	s := pair{hi: fraction - near}.div(exactSum(fraction, near))
	rest := oddSeries(s, 1.0/3, 1.0/5, 1.0/7, 1.0/9).scaled(2)
	return logOf2.mul(pair{hi: float64(exponent)}).add(logarithms[i-logFirst]).add(rest)
}

func scaledLog(x float64, factor pair) float64 {
	switch {
	case x == 0:
		return math.Inf(-1)
	case x < 0:
		return math.NaN()
	case !finite(x):
		return x
	}
	return logPair(x).mul(factor).hi
}

// FastLog returns the natural logarithm of x.
func FastLog(x float64) float64 { return scaledLog(x, one) }

// Log10 returns the decimal logarithm of x.
func Log10(x float64) float64 { return scaledLog(x, log10E) }

// FastPow returns x^y.
func FastPow(x, y float64) float64 {
	whole := y == math.Trunc(y)
	switch {
	case x == 0 || y == 0 || !finite(x) || !finite(y):
		return math.Pow(x, y) // Its special cases are exact, and those of C.
	case x < 0 && !whole:
		return math.NaN()
	case x < 0 && math.Abs(y) < 1<<53 && int64(y)&1 != 0:
		return -FastPow(-x, y)
	case y == 0.5:
		return math.Sqrt(x)
	}
	x = math.Abs(x)
	if whole && math.Abs(y) <= 64 && 0x1p-14 <= x && x <= 0x1p14 { // The result is within 2^±896.
		return wholePower(x, int(y))
	}
	l := logPair(x)
	if rough := mul(l.hi, y); math.Abs(rough) > expMax {
		return Exp(rough)
	}
	return scaledExp(l.mul(pair{hi: y}), 0)
}

// wholePower squares repeatedly. That is quicker for a small n, and rounds a result that lies exactly between two
// floats, such as 10^23, as its numeral is rounded.
func wholePower(x float64, n int) float64 {
	result, square := one, pair{hi: x}
	for rest := max(n, -n); rest > 0; rest >>= 1 {
		if rest&1 != 0 {
			result = result.mul(square)
		}
		square = square.mul(square)
	}
	if n < 0 {
		result = one.div(result)
	}
	return result.hi
}

// oneSided is the size above which e^-x is lost in a sum with e^x.
const oneSided = 32

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	switch size := math.Abs(x); {
	case size < tiny:
		return x
	case size < oneSided:
		e := expPair(size)
		return math.Copysign(mul(e.sub(one.div(e)).hi, 0.5), x)
	}
	return math.Copysign(Cosh(x), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if x = math.Abs(x); x < oneSided {
		e := expPair(x)
		return mul(e.add(one.div(e)).hi, 0.5)
	}
	return scaledExp(pair{hi: x}, -1)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	size := math.Abs(x)
	if size < tiny || math.IsNaN(x) {
		return x
	}
	e := expPair(mul(2, min(size, oneSided)))
	return math.Copysign(e.sub(one).div(e.add(one)).hi, x)
}
