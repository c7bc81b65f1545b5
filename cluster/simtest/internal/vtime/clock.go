// Package vtime gives a node a wall clock of its own inside a testing/synctest bubble.
package vtime

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// Clock is a node's clock: the bubble's elapsed time and a wall clock that may be wrong. It implements cluster.Clock.
// Safe for concurrent use.
type Clock struct{ offset, suspended atomic.Int64 }

// Now implements cluster.Clock.
func (c *Clock) Now() time.Time {
	now := time.Now()
	return withMonotonic(now.Add(time.Duration(c.offset.Load())), now.Sub(Start))
}

// Elapsed implements cluster.Clock.
func (c *Clock) Elapsed() time.Duration {
	return time.Since(Start) + time.Duration(c.suspended.Load())
}

// Offset returns how far the wall clock is ahead of the bubble's.
func (c *Clock) Offset() time.Duration { return time.Duration(c.offset.Load()) }

// Jump moves the wall clock by d, as an operator or a time server would.
func (c *Clock) Jump(d time.Duration) { c.offset.Add(int64(d)) }

// Set makes the wall clock differ from the bubble's by d.
func (c *Clock) Set(d time.Duration) { c.offset.Store(int64(d)) }

// Suspend simulates a machine that was suspended for d. The wall clock and Elapsed advance, but the monotonic reading
// of Now does not. No virtual time passes, so it cannot simulate machines that are suspended at different times.
func (c *Clock) Suspend(d time.Duration) {
	c.suspended.Add(int64(d))
	c.Jump(d)
}

var (
	// Start is when every bubble of testing/synctest begins.
	Start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	// wallEpoch is the origin of the wall seconds in a time.Time with a monotonic reading.
	wallEpoch = time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
)

// withMonotonic attaches an independent monotonic reading to t. Inside a bubble time.Now has none, and package time
// cannot shift one reading without the other, as a clock step does. This depends on the layout of time.Time: a flag
// bit, 33 bits of seconds and 30 of nanoseconds, then the monotonic nanoseconds. TestClock fails if that changes.
func withMonotonic(t time.Time, mono time.Duration) time.Time {
	out := t.Round(0)
	words := (*[2]uint64)(unsafe.Pointer(&out))
	words[0] = 1<<63 | uint64(t.Unix()-wallEpoch)<<30 | uint64(t.Nanosecond())
	words[1] = uint64(mono)
	return out
}

// Until returns the time left until a deadline, which may derive from either c.Now or time.Now.
func (c *Clock) Until(deadline time.Time) time.Duration {
	if deadline != deadline.Round(0) { // it has a monotonic reading
		return deadline.Sub(c.Now())
	}
	return time.Until(deadline)
}
