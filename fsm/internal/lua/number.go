package lua

import (
	"math"
	"strconv"
)

// FormatNumber formats n as Lua 5.1 does (%.14g). The sign of a NaN depends on the processor, so every NaN prints as
// "-nan", which is what Redis prints for 0/0 on common machines.
func FormatNumber(n float64) string {
	switch {
	case n == math.Trunc(n) && math.Abs(n) < 1e14:
		if n == 0 && math.Signbit(n) {
			return "-0"
		}
		return strconv.FormatInt(int64(n), 10)
	case math.IsNaN(n):
		return "-nan"
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	}
	return strconv.FormatFloat(n, 'g', 14, 64)
}

// AppendNumber appends what FormatNumber returns.
func AppendNumber(b []byte, n float64) []byte {
	if 0 < n && n < 1e14 && n == math.Trunc(n) {
		return strconv.AppendInt(b, int64(n), 10)
	}
	return append(b, FormatNumber(n)...)
}

// toInt truncates n toward zero and clamps it to ±2^53. NaN becomes 0.
func toInt(n float64) int {
	switch {
	case n != n:
		return 0
	case n >= 1<<53:
		return 1 << 53
	case n <= -1<<53:
		return -1 << 53
	}
	return int(n)
}
