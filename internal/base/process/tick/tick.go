// Package tick aligns periodic work to multiples of its period. Waking a sleeping process costs far more than the work
// of an idle node does, so timers that fire together are much cheaper than tickers that each have their own phase. Any
// goroutine may call it.
package tick

import (
	"context"
	"time"
)

const (
	// Busy is the period of background work. It matches Redis's default hz of 10.
	Busy = 100 * time.Millisecond
	// Idle is the period of background work that has nothing to do. An idle leader sends its keepalives this often.
	Idle = 2 * Busy
)

// Period returns Busy or Idle.
func Period(busy bool) time.Duration {
	if busy {
		return Busy
	}
	return Idle
}

// After returns a channel that receives the time at the next multiple of period. The wait is never longer than period,
// even if the wall clock jumps.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

// Until returns the time until the next multiple of period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Wait waits for the next multiple of period. It returns false if ctx ends first.
func Wait(ctx context.Context, period time.Duration) bool {
	select {
	case <-After(period):
		return true
	case <-ctx.Done():
		return false
	}
}

// Sleep waits for d, which is not aligned. It returns false as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
