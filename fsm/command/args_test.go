package command

import (
	"math"
	"strconv"
	"testing"
)

func TestParseInt(t *testing.T) {
	for _, n := range []int64{0, 1, -1, 10, -10, math.MaxInt64, math.MinInt64, 12345} {
		if got, ok := ParseInt(strconv.FormatInt(n, 10)); !ok || got != n {
			t.Errorf("%d: %d, %t", n, got, ok)
		}
	}
	for _, s := range []string{
		"", "-", "+1", "-0", "00", "01", "-01", " 1", "1 ", "1.0", "1e3", "0x1", "9223372036854775808",
		"-9223372036854775809", "18446744073709551616", "99999999999999999999", "999999999999999999999",
	} {
		if n, ok := ParseInt(s); ok {
			t.Errorf("%q is read as %d", s, n)
		}
	}
}

// FuzzParseInt checks that exactly the canonical output of strconv is accepted.
func FuzzParseInt(f *testing.F) {
	f.Add("-12")
	f.Add("9223372036854775808")
	f.Fuzz(func(t *testing.T, s string) {
		n, ok := ParseInt(s)
		want, err := strconv.ParseInt(s, 10, 64)
		if ok != (err == nil && strconv.FormatInt(want, 10) == s) || ok && n != want {
			t.Fatalf("%q: %d, %t; strconv %d, %v", s, n, ok, want, err)
		}
	})
}
