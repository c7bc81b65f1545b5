package series

import (
	"bytes"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// parseValue reads a number in the notation of JSON, which is what Redis takes for a sample.
func parseValue(text []byte) (x float64, ok bool) {
	const exactDigitsMax = 15
	rest, negative := bytes.CutPrefix(text, []byte("-"))
	digits, whole := readDigits(0, rest)
	if whole == 0 || (whole > 1 && rest[0] == '0') {
		return 0, false
	}
	rest, hasPoint := bytes.CutPrefix(rest[whole:], []byte("."))
	digits, decimals := readDigits(digits, rest)
	rest = rest[decimals:]
	switch {
	case hasPoint && decimals == 0, len(rest) > 0 && rest[0]|0x20 != 'e':
		return 0, false
	case len(rest) > 0 || whole+decimals > exactDigitsMax:
		x, err := strconv.ParseFloat(store.UnsafeString(text), 64)
		return x, err == nil && !bytes.Contains(rest, []byte("_"))
	}
	x = float64(digits) / math.Pow10(decimals) // Both are exact, so the quotient is rounded correctly.
	if negative {
		x = -x
	}
	return x, true
}

// readDigits appends the n digits with which a text begins to a number. That may overflow.
func readDigits(number int64, text []byte) (_ int64, n int) {
	for ; n < len(text) && '0' <= text[n] && text[n] <= '9'; n++ {
		number = 10*number + int64(text[n]-'0')
	}
	return number, n
}

// formatValue returns the shortest digits that read back exactly, in the notation of Redis's time series. That has an
// exponent below 1, as in 5E-1, and for a large number that would end in a zero.
func formatValue(x float64) string {
	const large = 1 << 52
	var scratch [32]byte
	switch size := math.Abs(x); {
	case math.IsNaN(x):
		return "NaN"
	case math.IsInf(x, 1):
		return "Infinity"
	case math.IsInf(x, -1):
		return "-Infinity"
	case size == 0, 1 <= size && size < 1e17:
		if text := strconv.AppendFloat(scratch[:0], x, 'f', -1, 64); size < large || text[len(text)-1] != '0' {
			return string(text)
		}
	}
	text := strconv.AppendFloat(scratch[:0], x, 'E', -1, 64)
	at := bytes.IndexByte(text, 'E') + 1
	exponent, _ := strconv.ParseInt(string(text[at:]), 10, 64)
	return string(strconv.AppendInt(text[:at], exponent, 10))
}
