package server

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/redoubtdb/redoubt/cluster"
)

// wallClock implements cluster.Clock and is the source of log time, TIME and TTLs. DEBUG CLOCK-OFFSET shifts its wall
// reading, as a faulty time server would. The monotonic reading is unchanged, so timeouts and leases are not affected.
type wallClock struct{ offset atomic.Int64 } // nanoseconds

// Now returns the wall clock with a monotonic reading.
func (c *wallClock) Now() time.Time {
	now := time.Now()
	if d := time.Duration(c.offset.Load()); d != 0 {
		return shiftWall(now, d)
	}
	return now
}

// Elapsed implements cluster.Clock.
func (c *wallClock) Elapsed() time.Duration { return cluster.SystemClock{}.Elapsed() }

// clockOffsetMax keeps the wall clock within the range of a time.Time with a monotonic reading, 1885 to 2157.
const clockOffsetMax = 50 * 365 * 24 * time.Hour

var errNoShift = errors.New("this build's package time does not let the wall clock be shifted alone")

// SetOffset sets the difference between the wall clock and the system's.
func (c *wallClock) SetOffset(d time.Duration) error {
	if d.Abs() > clockOffsetMax {
		return fmt.Errorf("the offset is more than %d days", int64(clockOffsetMax/(24*time.Hour)))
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
