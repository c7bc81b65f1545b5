package sysclock

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWallClock(t *testing.T) {
	c := new(Clock)
	for _, d := range []time.Duration{0, time.Hour, -time.Hour, 1500 * time.Microsecond, -10 * 365 * 24 * time.Hour} {
		before := c.Now()
		testenv.Must(t, c.SetOffset(d))
		machine := time.Now()
		after := c.Now()
		if e := after.Sub(before); e < 0 || e > time.Minute {
			t.Errorf("offset %s: elapsed time moved by %s", d, e)
		}
		// The two wall readings differ by the offset plus the elapsed time. The tolerance is needed because the wall
		// and monotonic clocks are not read atomically.
		got := time.Duration(after.UnixNano()-machine.UnixNano()) - after.Sub(machine)
		if (got - d).Abs() > 100*time.Millisecond {
			t.Errorf("offset %s: the wall clock is off by %s", d, got)
		}
		if got := after.Add(time.Second).Sub(after); got != time.Second {
			t.Errorf("offset %s: a second later is %s later", d, got)
		}
	}
	if err := c.SetOffset(offsetMax + time.Second); err == nil {
		t.Error("an offset that a time can't express was taken")
	}
}
