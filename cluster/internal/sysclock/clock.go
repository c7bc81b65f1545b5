// Package sysclock is the api.Clock of a real machine. It is safe for concurrent use.
package sysclock

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"
)

// Clock is the machine's clock. DEBUG CLOCK-OFFSET shifts its wall reading, as a faulty time server would. The
// monotonic reading is unchanged, so timeouts and leases are not affected.
type Clock struct{ offset atomic.Int64 } // nanoseconds

// Now implements api.Clock.
func (c *Clock) Now() time.Time {
	now := time.Now()
	if d := time.Duration(c.offset.Load()); d != 0 {
		return shiftWall(now, d)
	}
	return now
}

// offsetMax keeps the wall clock within the range of a time.Time with a monotonic reading, 1885 to 2157.
const offsetMax = 50 * 365 * 24 * time.Hour

var errNoShift = errors.New("this build's package time does not let the wall clock be shifted alone")

// SetOffset sets the difference between the wall clock and the system's.
func (c *Clock) SetOffset(d time.Duration) error {
	if d.Abs() > offsetMax {
		return fmt.Errorf("the offset is more than %d days", int64(offsetMax/(24*time.Hour)))
	}
	now := time.Now()
	if s := shiftWall(now, d); s.Sub(now) != 0 || s.UnixNano()-now.UnixNano() != int64(d) {
		return errNoShift
	}
	c.offset.Store(int64(d))
	return nil
}

// wallEpoch is the origin of the wall seconds in a time.Time with a monotonic reading.
var wallEpoch = time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// shiftWall moves only the wall reading of t; Add would move the monotonic one too. It relies on the first word of a
// time.Time holding a flag bit, 33 bits of seconds and 30 bits of nanoseconds. SetOffset verifies that layout.
func shiftWall(t time.Time, d time.Duration) time.Time {
	wall, out := t.Round(0).Add(d), t
	*(*uint64)(unsafe.Pointer(&out)) = 1<<63 | uint64(wall.Unix()-wallEpoch)<<30 | uint64(wall.Nanosecond())
	return out
}
