package portable

import "math"

// pair is the number hi + lo, where hi is the float nearest to it. This "double-double" arithmetic (Dekker, 1971) has
// about 104 bits, as long as nothing overflows or underflows.
type pair struct{ hi, lo float64 }

var (
	one    = pair{hi: 1}
	pi     = pair{math.Pi, math.Pi - 0x1.921fb54442d18p1}
	halfPi = pi.scaled(0.5)
	logOf2 = pair{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	log10E = pair{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2}
)

// mul returns the rounded product. The conversion keeps the compiler from fusing it with a sum.
func mul(x, y float64) float64 { return float64(x * y) }

// exactSum returns x + y.
func exactSum(x, y float64) pair {
	hi := x + y
	part := hi - x
	return pair{hi, (x - (hi - part)) + (y - part)}
}

// orderedSum is exactSum for |x| >= |y|.
func orderedSum(x, y float64) pair {
	hi := x + y
	return pair{hi, y - (hi - x)}
}

// exactProduct returns x * y. math.FMA gives the same bits with and without the processor's help.
func exactProduct(x, y float64) pair {
	hi := mul(x, y)
	return pair{hi, math.FMA(x, y, -hi)}
}

func (a pair) neg() pair       { return pair{-a.hi, -a.lo} }
func (a pair) sub(b pair) pair { return a.add(b.neg()) }

// scaled multiplies by a power of two.
func (a pair) scaled(factor float64) pair { return pair{mul(a.hi, factor), mul(a.lo, factor)} }

func (a pair) add(b pair) pair {
	s := exactSum(a.hi, b.hi)
	return orderedSum(s.hi, s.lo+(a.lo+b.lo))
}

func (a pair) mul(b pair) pair {
	p := exactProduct(a.hi, b.hi)
	return orderedSum(p.hi, p.lo+(mul(a.hi, b.lo)+mul(a.lo, b.hi)))
}

func (a pair) div(b pair) pair {
	q := float64(a.hi / b.hi)
	p := exactProduct(q, b.hi)
	return orderedSum(q, float64((a.hi-p.hi-p.lo+a.lo-mul(q, b.lo))/b.hi))
}

func (a pair) sqrt() pair {
	if a.hi == 0 {
		return a
	}
	root := math.Sqrt(a.hi)
	return orderedSum(root, a.sub(exactProduct(root, root)).hi/(root+root))
}

// horner returns terms[0] + terms[1] x + terms[2] x² + ...
func horner(x float64, terms ...float64) float64 {
	sum := terms[len(terms)-1]
	for i := len(terms) - 2; i >= 0; i-- {
		sum = mul(sum, x) + terms[i]
	}
	return sum
}

// oddSeries returns x + x³ (terms[0] + terms[1] x² + ...) for a small x.
func oddSeries(x pair, terms ...float64) pair {
	square := mul(x.hi, x.hi)
	return orderedSum(x.hi, x.lo+mul(mul(x.hi, square), horner(square, terms...)))
}

// series sums the terms of which the nth is the one before it times x and the fraction ratio(n). It fills the tables.
func series(first, x pair, ratio func(n float64) (above, below float64)) pair {
	sum := first
	for n, term := 1.0, first; math.Abs(term.hi) > 0x1p-90; n++ {
		above, below := ratio(n)
		term = term.mul(x).mul(pair{hi: above}).div(pair{hi: below})
		sum = sum.add(term)
	}
	return sum
}

// tabulate returns f(i/steps) for i from first to last.
func tabulate(first, last int, steps float64, f func(x pair) pair) []pair {
	var table []pair
	for i := first; i <= last; i++ {
		table = append(table, f(pair{hi: float64(float64(i) / steps)}))
	}
	return table
}

// nearest returns the multiple of 1/steps that is nearest to x, and its number. steps is a power of two.
func nearest(x, steps float64) (multiple float64, n int) {
	whole := math.Floor(mul(x, steps) + 0.5)
	return float64(whole / steps), int(whole)
}

func finite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
