// Package portable has the functions of package math whose results become replicated state. Go's differ between
// processors in their last bits. These give the same bits everywhere, apart from those of a NaN.
//
// Log and Pow compute with integers, and are correctly rounded, as those of a C library nearly always are too. A call
// takes some tens of microseconds.
//
// The other functions compute with pairs of floats and are about as fast as a few calls of package math. They have the
// special cases of C and an error below one ulp, and are nearly always correctly rounded, so a result that a float can
// hold is exact. Their products go through mul, since the compiler would otherwise fuse them on some processors.
package portable

import (
	"math"
	"math/big"
)

// precision is the number of bits with which the functions compute.
const precision = 128

var ln2 = logSeries(2)

func precise(x float64) *big.Float { return big.NewFloat(x).SetPrec(precision) }

// negligible reports whether a term no longer changes a sum.
func negligible(term, sum *big.Float) bool {
	return term.Sign() == 0 || term.MantExp(nil) <= sum.MantExp(nil)-precision
}

// Log returns the natural logarithm of a finite x > 0.
func Log(x float64) float64 {
	result, _ := log(x).Float64()
	return result
}

func log(x float64) *big.Float {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = 2*fraction, exponent-1
	}
	sum := precise(float64(exponent))
	return sum.Add(sum.Mul(sum, ln2), logSeries(fraction))
}

// logSeries sums 2 (s + s³/3 + s⁵/5 + ...) for s = (x-1) / (x+1).
func logSeries(x float64) *big.Float {
	power, square, term, sum := precise(x), precise(x), precise(1), precise(0)
	power.Quo(power.Sub(power, term), square.Add(square, term))
	square.Mul(power, power)
	for n := 1.0; !negligible(power, sum); n += 2 {
		sum.Add(sum, term.Quo(power, big.NewFloat(n)))
		power.Mul(power, square)
	}
	return sum.Add(sum, sum)
}

// Pow is math.Pow for finite arguments.
func Pow(x, y float64) float64 {
	switch {
	case x == 0:
		return math.Pow(x, y) // Its special cases are exact.
	case x < 0 && y != math.Trunc(y):
		return math.NaN()
	case x < 0 && math.Mod(y, 2) != 0:
		return -Pow(-x, y)
	}
	t := log(math.Abs(x))
	return exp(t.Mul(t, precise(y)))
}

// exp returns 2^k (1 + r + r²/2 + ...) for t = k ln 2 + r.
func exp(t *big.Float) float64 {
	const beyondFloats = 1100
	k, _ := precise(0).Quo(t, ln2).Int64()
	switch {
	case k > beyondFloats:
		return math.Inf(1)
	case k < -beyondFloats:
		return 0
	}
	r, term, sum := precise(float64(k)), precise(1), precise(0)
	r.Sub(t, r.Mul(r, ln2))
	for n := 1.0; !negligible(term, sum); n++ {
		sum.Add(sum, term)
		term.Quo(term.Mul(term, r), big.NewFloat(n))
	}
	// Dropping the uncertain bits first lets a result that lies exactly between two floats round to the even one.
	const certainBits = 100
	result, _ := sum.SetMantExp(sum.SetPrec(certainBits), int(k)).Float64()
	return result
}
