package engine

import (
	"math/big"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Redis computes INCRBYFLOAT in x86 long double, with a 64-bit mantissa and a 15-bit exponent. This file emulates it
// with math/big, correctly rounded, so that every node gets the same digits on any processor.
const (
	longDoublePrec   = 64
	longDoubleExpMax = 16384  // of a mantissa in [0.5, 1)
	longDoubleExpMin = -16445 // the smallest denormal is twice this power
	// LongDoubleTextBytesMax is the longest text that is read as a number (Redis: MAX_LONG_DOUBLE_CHARS).
	LongDoubleTextBytesMax = 5*1024 - 1
	// floatExponentMax is beyond every exponent that can lead to a number in range, given the longest text.
	floatExponentMax = 1 << 16
)

// FloatText is a scanned number: its digits in base 10 or 16, of which the last point are fractional.
type FloatText struct {
	neg    bool
	Base   int
	Digits string
	point  int
	exp    int // power of 10, or of 2 in base 16; clamped to ±floatExponentMax
}

// ParseLongDouble parses s like C's strtold, including infinities. It rejects spaces, NaN and numbers out of range.
func ParseLongDouble(s string) (*big.Float, bool) {
	if len(s) == 0 || len(s) > LongDoubleTextBytesMax {
		return nil, false
	}
	t := FloatText{Base: 10}
	switch s[0] {
	case '-':
		t.neg, s = true, s[1:]
	case '+':
		s = s[1:]
	}
	switch unicode15.ToLower(s) {
	case "inf", "infinity":
		return new(big.Float).SetInf(t.neg), true
	}
	if !t.Scan(s) {
		return nil, false
	}
	return t.value()
}

func (t *FloatText) Scan(s string) bool {
	mark := byte('e')
	if len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		t.Base, s, mark = 16, s[2:], 'p'
	}
	mantissa, s := t.cutMantissa(s)
	if mantissa == "" || mantissa == "." {
		return false
	}
	integer, fraction, _ := strings.Cut(mantissa, ".")
	t.Digits, t.point = integer+fraction, len(fraction)
	if s == "" {
		return true
	}
	return s[0]|0x20 == mark && t.scanExponent(s[1:])
}

// cutMantissa splits digits with at most one point off s.
func (t *FloatText) cutMantissa(s string) (mantissa, rest string) {
	point := false
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case '0' <= c && c <= '9':
		case t.Base == 16 && 'a' <= c|0x20 && c|0x20 <= 'f':
		case c == '.' && !point:
			point = true
		default:
			return s[:i], s[i:]
		}
	}
	return s, ""
}

func (t *FloatText) scanExponent(s string) bool {
	neg := false
	if s != "" && (s[0] == '-' || s[0] == '+') {
		neg, s = s[0] == '-', s[1:]
	}
	if s == "" {
		return false
	}
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
		t.exp = min(t.exp*10+int(s[i]-'0'), floatExponentMax)
	}
	if neg {
		t.exp = -t.exp
	}
	return true
}

func (t *FloatText) value() (*big.Float, bool) {
	n, ok := new(big.Int).SetString(t.Digits, t.Base)
	if !ok {
		return nil, false
	}
	f := new(big.Float).SetPrec(longDoublePrec)
	if n.Sign() == 0 {
		return f, true
	}
	if t.Base == 16 {
		f.SetInt(n)
		f.SetMantExp(f, t.exp-4*t.point)
	} else if !t.decimal(f, n) {
		return nil, false
	}
	if t.neg {
		f.Neg(f)
	}
	return f, inLongDoubleRange(f)
}

// decimal sets f to n * 10^(exp-point) with a single rounding. It rejects values far out of range up front, so that a
// huge exponent costs no time.
func (t *FloatText) decimal(f *big.Float, n *big.Int) bool {
	exp := t.exp - t.point
	size := len(strings.TrimLeft(t.Digits, "0")) + exp
	if size > 5000 || size < -5000 {
		return false
	}
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(exp, -exp))), nil)
	if exp >= 0 {
		f.SetInt(n.Mul(n, power))
	} else {
		f.SetRat(new(big.Rat).SetFrac(n, power))
	}
	return true
}

// inLongDoubleRange reports whether the non-zero f fits a long double without overflow or underflow.
func inLongDoubleRange(f *big.Float) bool {
	exp := f.MantExp(nil)
	return exp <= longDoubleExpMax && (exp > longDoubleExpMin || exp == longDoubleExpMin && f.MinPrec() > 1)
}

// AddLongDouble returns a+b, and false if the result is not finite.
func AddLongDouble(a, b *big.Float) (*big.Float, bool) {
	if a.IsInf() || b.IsInf() {
		return nil, false
	}
	sum := new(big.Float).SetPrec(longDoublePrec).Add(a, b)
	return sum, sum.MantExp(nil) <= longDoubleExpMax
}

// FormatLongDouble prints 17 decimal places and strips trailing zeros.
func FormatLongDouble(f *big.Float) string {
	s := strings.TrimRight(strings.TrimRight(f.Text('f', 17), "0"), ".")
	if s == "-0" || s == "" {
		return "0"
	}
	return s
}

// ErrFloatOverflow is Redis's error for an increment whose result is not finite.
const ErrFloatOverflow = "ERR increment would produce NaN or Infinity"
