package replytest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// version reads "7.4" or "7.0.15".
func version(s string) ([]int, error) {
	var v []int
	for part := range strings.SplitSeq(s, ".") {
		n, err := strconv.Atoi(part)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("invalid version %q", s)
		}
		v = append(v, n)
	}
	return v, nil
}

// Newer reports whether Redis version a is newer than b. It returns false if either is malformed.
func Newer(a, b string) bool {
	va, errA := version(a)
	vb, errB := version(b)
	return errA == nil && errB == nil && slices.Compare(va, vb) > 0
}
