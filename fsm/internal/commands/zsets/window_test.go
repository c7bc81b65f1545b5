package zsets

import (
	"math"
	"slices"
	"testing"
)

// In a reversed range, LIMIT counts from the end.
func TestWindow(t *testing.T) {
	for _, c := range []struct {
		w        window
		back     bool
		from, to int
	}{
		{noLimit, false, 10, 20}, {noLimit, true, 10, 20},
		{window{2, 3}, false, 12, 15}, {window{2, 3}, true, 15, 18}, {window{8, 30}, true, 10, 12},
		{window{-1, 3}, false, 10, 10}, {window{10, 3}, false, 10, 10}, {window{0, 0}, true, 20, 20},
		{window{math.MaxInt64, math.MaxInt64}, false, 10, 10},
	} {
		if from, to := c.w.apply(10, 20, c.back); !slices.Equal([]int{from, to}, []int{c.from, c.to}) {
			t.Errorf("%+v: [%d, %d)", c, from, to)
		}
	}
}
