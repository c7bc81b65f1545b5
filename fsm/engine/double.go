package engine

import (
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// ParseDouble parses all of s like C's strtod: decimal and hexadecimal numbers and infinities, rounded to nearest. It
// rejects NaN. lost reports an overflow to infinity or an underflow to zero.
func ParseDouble(s string) (f float64, lost, ok bool) {
	if !isDecimal(s) {
		if s, ok = normalizeNonDecimal(s); !ok {
			return 0, false, false
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return f, true, math.IsInf(f, 0) // out of range
	}
	return f, f == 0 && !hasZeroMantissa(s), true
}

// isDecimal reports whether s has only the characters of decimal numbers, which Go and C parse alike.
func isDecimal(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case '0' <= c && c <= '9', c == '.', c == '-', c == '+', c|0x20 == 'e':
		default:
			return false
		}
	}
	return true
}

// normalizeNonDecimal rewrites an infinity or a hexadecimal number into Go's syntax. It reports false for anything
// else.
func normalizeNonDecimal(s string) (string, bool) {
	sign, digits := "", unicode15.ToLower(s)
	if digits[0] == '-' || digits[0] == '+' {
		sign, digits = digits[:1], digits[1:]
	}
	switch {
	case digits == "inf" || digits == "infinity":
		return sign + digits, true
	case !strings.HasPrefix(digits, "0x") || strings.Contains(digits, "_"):
		return "", false
	case !strings.Contains(digits, "p"):
		digits += "p0" // Go insists on an exponent
	}
	return sign + digits, true
}

// hasZeroMantissa reports whether all digits of the mantissa are zero.
func hasZeroMantissa(s string) bool {
	s = unicode15.ToLower(s)
	mark := "e"
	if strings.Contains(s, "0x") {
		mark = "p"
	}
	s, _, _ = strings.Cut(s, mark)
	return strings.Trim(s, "+-0.x") == ""
}

// DoubleArg parses a score or increment as Redis does, rejecting spaces and values out of range. On failure it replies
// with the error what and returns false.
func DoubleArg(arg []byte, what string, r command.Reply) (f float64, ok bool) {
	f, lost, ok := ParseDouble(store.UnsafeString(arg))
	if !ok || lost {
		r.Error(what)
		return 0, false
	}
	return f, true
}

// formatDouble prints a double as replies do: with 17 significant digits.
func formatDouble(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'g', 17, 64)
}

// FormatScanned formats a score as ZSCAN does. Redis stores integral scores of a listpack as integers, up to 2^62.
func FormatScanned(score float64, small bool) string {
	const most = 1 << 62
	if small && score == math.Trunc(score) && math.Abs(score) <= most {
		return strconv.FormatInt(int64(score), 10)
	}
	return formatDouble(score)
}
