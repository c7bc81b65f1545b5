package link

import (
	"math"
	"testing"
)

func TestCursorsSurviveFourteenDigits(t *testing.T) {
	for _, c := range []Cursor{
		{Hash: 1 << 33},
		{Order: ScanOrder(4094), Hash: math.MaxInt32 << 33},
		{BySlot: true, Order: ScanOrder(4095)},
		{BySlot: true, Slot: 16383, Order: ScanOrder(4094), Hash: 0xfffff << 44},
	} {
		if n := c.Number(); n >= 1e14 || ParseCursor(n) != c {
			t.Errorf("%+v gives %d, and that %+v", c, n, ParseCursor(n))
		}
	}
	for _, foreign := range []uint64{0, math.MaxInt32, math.MaxInt64} {
		if c := ParseCursor(foreign); c != (Cursor{}) {
			t.Errorf("%d gives %+v", foreign, c)
		}
	}
}
