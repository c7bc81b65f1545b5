package logclock

import (
	"testing"
	"time"
)

func TestEstimate(t *testing.T) {
	const noon, second, hour = 1_800_000_000_000, 1000, 3_600_000
	var e Estimate
	expect := func(when string, elapsed time.Duration, agreed, want int64) {
		t.Helper()
		if got := e.At(elapsed, time.UnixMilli(agreed)); got != want {
			t.Errorf("%s, the estimate is off by %d ms", when, got-want)
		}
	}
	e.Applied(noon, time.Second)
	expect("in an outage", 11*time.Second, noon+10*second, noon+10*second)
	expect("with a wall clock that is ahead", 11*time.Second, noon+hour, noon+10*second)
	expect("with a wall clock that is behind", 11*time.Second, noon-hour, noon+10*second)
	e.Applied(noon, 12*time.Second)
	expect("after an entry without a stamp", 13*time.Second, noon-hour, noon+12*second)
	e.Applied(noon+second, 21*time.Second)
	expect("while the follower catches up", 21*time.Second, noon+20*second, noon+20*second)
	e.Applied(noon+30*second, 61*time.Second)
	expect("while log time runs at half speed", 61*time.Second, noon-hour, noon+30*second)
}
