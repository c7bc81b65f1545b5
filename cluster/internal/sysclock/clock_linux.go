package sysclock

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// bootReading ties CLOCK_BOOTTIME to Go's clocks.
type bootReading struct {
	at   time.Time
	boot time.Duration
}

var lastBootReading atomic.Pointer[bootReading]

// valid reports whether the reading is recent and the machine has not been suspended since. Linux adds a suspension to
// the wall clock and to CLOCK_BOOTTIME, but not to the monotonic clock.
func (r *bootReading) valid(monotonic time.Duration, wall time.Time) bool {
	drift := time.Duration(wall.UnixNano()-r.at.UnixNano()) - monotonic
	return monotonic < time.Second && drift.Abs() < time.Millisecond
}

// Elapsed implements api.Clock with CLOCK_BOOTTIME, because Go's monotonic clock stops while the machine is suspended.
// A system call per read would be too slow, so it extrapolates from the last reading.
func (*Clock) Elapsed() time.Duration {
	for {
		last, now := lastBootReading.Load(), time.Now()
		if last != nil && last.valid(now.Sub(last.at), now) {
			return last.boot + now.Sub(last.at)
		}
		var ts unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) // Every kernel that Go runs on has this clock.
		next := &bootReading{time.Now(), time.Duration(ts.Nano())}
		if next.at.UnixNano()-now.UnixNano() > int64(time.Millisecond) {
			continue // The machine may have been suspended between the two clocks.
		}
		if last != nil {
			next.boot = max(next.boot, last.boot+next.at.Sub(last.at))
		}
		lastBootReading.CompareAndSwap(last, next)
	}
}
