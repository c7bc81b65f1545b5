package syntax

import (
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Spaces are the characters of C's isspace.
const Spaces = " \t\n\v\f\r"

const (
	numeralBytesMax = 400  // more than any meaningful decimal numeral
	paddedBytesMax  = 4096 // including surrounding whitespace
)

// ParseNumber parses s like C's strtod, ignoring surrounding whitespace.
func ParseNumber(s string) (n float64, ok bool) {
	if n, digits := LeadingInteger(s); digits == len(s) && digits > 0 {
		return n, true
	}
	if len(s) > paddedBytesMax {
		return 0, false
	}
	if s = strings.Trim(s, Spaces); len(s) > numeralBytesMax || s == "" {
		return 0, false
	}
	body, negative := s, false
	if s[0] == '-' || s[0] == '+' {
		body, negative = s[1:], s[0] == '-'
	}
	switch {
	case body == "":
		return 0, false
	case len(body) > 1 && body[0] == '0' && body[1]|0x20 == 'x':
		n, ok = parseHex(body[2:])
	case body[0] == '.' || '0' <= body[0] && body[0] <= '9':
		n, ok = parseDecimal(body)
	default:
		n, ok = parseWord(body)
	}
	if negative {
		n = -n
	}
	return n, ok
}

// LeadingInteger returns the value and the number of the decimal digits at the start of s. It stops at 15, which a
// float64 holds exactly.
func LeadingInteger(s string) (n float64, digits int) {
	const digitsMax = 15
	sum := int64(0)
	for ; digits < min(len(s), digitsMax) && s[digits]-'0' <= 9; digits++ {
		sum = sum*10 + int64(s[digits]-'0')
	}
	return float64(sum), digits
}

func parseDecimal(s string) (float64, bool) {
	if strings.IndexByte(s, '_') >= 0 {
		return 0, false
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(n, 0) { // out of range is infinite, as in C
		return 0, false
	}
	return n, true
}

func parseWord(s string) (float64, bool) {
	switch unicode15.ToLower(s) {
	case "inf", "infinity":
		return math.Inf(1), true
	case "nan":
		return math.NaN(), true
	}
	return 0, false
}

// parseHex parses the text after "0x". Go requires a binary exponent, while C does not.
func parseHex(s string) (float64, bool) {
	if !strings.ContainsAny(s, "pP") {
		s += "p0"
	}
	return parseDecimal("0x" + s)
}
