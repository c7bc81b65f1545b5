// Package logclock computes the timestamps that a leader puts into the log (docs/adr/0007). A Clock reads no clock
// itself: a Keeper passes in elapsed time, and samples of the voters' wall clocks once per Period.
//
// A wall clock is represented by its zero, the time that it would have shown at elapsed time zero. The zero is constant
// until the clock is set, and can be compared between nodes. Log time follows a majority of the voters once they have
// agreed for ten seconds, so neither one wrong clock nor a brief fault of all of them moves it. It never goes back:
// while it is ahead, it runs at half speed. Only an operator's correction sets it back.
//
// A sole voter has no second opinion, so it follows a jump of its clock only up to JumpMax.
package logclock

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Clock computes log time. It is safe for concurrent use.
type Clock struct {
	mu sync.Mutex
	// zero is the wall time at elapsed time zero. It is a local estimate until a majority has agreed, which sets known.
	zero  time.Time
	known bool
	// provisional is set while the majority may be that of an outdated configuration.
	provisional bool
	// agreed is the majority's range at the last reading, or empty if there has been none. In each of the last steady
	// readings, zero lay outside that range by at least offset.
	agreed Range
	offset time.Duration
	steady int
	// jumped is set while the only voter's clock is too far off to be followed.
	jumped bool

	last time.Time     // the newest timestamp issued
	at   time.Duration // the elapsed time of last
}

// New returns a clock that starts from the local wall clock's zero.
func New(zero time.Time) *Clock { return &Clock{zero: zero} }

const (
	// Period is how often the caller should call Observe.
	Period = 200 * time.Millisecond
	// Tolerance is how far clocks may differ and still agree.
	Tolerance = time.Second
	// settleReadings is how many consecutive readings, ten seconds' worth, must disagree with the clock before it
	// follows them. Counting readings keeps a pause of the process from counting as evidence.
	settleReadings = 50
	// slowdown is the factor by which log time slows down while it is ahead.
	slowdown = 2
	// JumpMax is how far a running sole voter follows its clock. It covers a clock that was set to a wrong time zone.
	JumpMax = 24 * time.Hour
)

// Range bounds a clock's zero. The uncertainty comes from the round trip of the probe.
type Range struct{ Earliest, Latest time.Time }

// Offset returns how far t lies after the range, or a negative duration if it lies before.
func (r Range) Offset(t time.Time) time.Duration {
	switch {
	case t.After(r.Latest):
		return t.Sub(r.Latest)
	case t.Before(r.Earliest):
		return t.Sub(r.Earliest)
	}
	return 0
}

// nearest returns the time in the range that is closest to t.
func (r Range) nearest(t time.Time) time.Time { return t.Add(-r.Offset(t)) }

// Spread returns the width of the range.
func (r Range) Spread() time.Duration { return r.Latest.Sub(r.Earliest) }

// majorityOf returns the narrowest range such that one majority puts the zero no earlier and another no later. With all
// voters present that is their median. With a bare majority it spans all their clocks, because the missing voters could
// side with either end. ok is false without a majority.
func majorityOf(clocks []Range, voters int) (r Range, ok bool) {
	quorum := voters/2 + 1
	if len(clocks) < quorum {
		return r, false
	}
	clocks = slices.Clone(clocks)
	slices.SortFunc(clocks, func(a, b Range) int { return b.Earliest.Compare(a.Earliest) })
	r.Earliest = clocks[quorum-1].Earliest
	slices.SortFunc(clocks, func(a, b Range) int { return a.Latest.Compare(b.Latest) })
	r.Latest = clocks[quorum-1].Latest
	return r, true
}

// Observe takes one reading of the available voters' clocks. logged is the newest timestamp in the log.
func (c *Clock) Observe(clocks []Range, voters int, logged time.Time, elapsed time.Duration) {
	agreed, ok := majorityOf(clocks, voters)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ok {
		c.steady, c.jumped = 0, false
		return
	}
	if !c.known {
		if c.agreed == (Range{}) { // if the clocks disagree, the log's newest timestamp breaks the tie
			c.zero = logged.Add(-elapsed)
		}
		c.known, c.zero = agreed.Spread() <= Tolerance, agreed.nearest(c.zero)
	}
	c.agreed = agreed
	// A clock may catch up with a log time that is ahead, however far that is.
	harmless := Range{c.zero, slices.MaxFunc([]time.Time{c.zero, logged.Add(-elapsed)}, time.Time.Compare)}
	c.jumped = voters == 1 && harmless.Offset(agreed.Earliest).Abs() > JumpMax
	switch off := agreed.Offset(c.zero); {
	case off == 0, c.jumped:
		c.steady = 0
		return
	case c.steady == 0, off > 0 != (c.offset > 0):
		c.offset, c.steady = off, 0
	case off.Abs() < c.offset.Abs():
		c.offset = off
	}
	if c.steady++; c.steady == settleReadings {
		c.zero, c.steady = c.zero.Add(-c.offset), 0
	}
}

// SetProvisional marks the following readings as provisional or final. Provisional results are discarded when final
// readings begin.
func (c *Clock) SetProvisional(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.provisional && !on {
		c.known, c.agreed, c.steady = false, Range{}, 0
	}
	c.provisional = on && (c.provisional || !c.known)
}

// BeginTerm makes timestamps continue from the newest one in the log. An established zero is kept, because the last
// reading alone may combine two clocks that were wrong at different times.
func (c *Clock) BeginTerm(logged time.Time, elapsed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.at = logged, elapsed
	switch zero := logged.Add(-elapsed); {
	case c.known:
	case c.agreed != (Range{}):
		if zero = c.agreed.nearest(zero); zero.After(c.zero) {
			c.zero = zero
		}
	case logged.UnixMilli() > 0:
		c.zero = zero
	}
}

// Jumped reports whether the only voter's clock has jumped by more than JumpMax, so that log time does not follow it.
func (c *Clock) Jumped() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jumped
}

var (
	errNoAgreement = errors.New("no majority of the voters agrees on the time; set their clocks right")
	errUnsettled   = errors.New("the clocks have just been set; try again in ten seconds")
)

// Target returns the time to which a correction is to set log time. That is the time of the voters' clocks.
func (c *Clock) Target(elapsed time.Duration) (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.known || c.agreed.Spread() > Tolerance:
		return time.Time{}, errNoAgreement
	case !c.jumped && c.agreed.Offset(c.zero).Abs() > Tolerance:
		return time.Time{}, errUnsettled
	}
	return c.agreed.nearest(c.zero).Add(elapsed), nil
}

// Corrected follows a correction of log time. logged is the newest timestamp in the log.
//
// The leader has just read the clocks, and goes on by them. Another node may have been cut off since before they were
// set right. If it kept its zero and were elected, it would undo the correction, and all deadlines would pass at once.
// So it forgets what it knows of the clocks, as at its start.
func (c *Clock) Corrected(logged time.Time, elapsed time.Duration, leading bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.at, c.steady, c.jumped = logged, elapsed, 0, false
	byClocks := c.agreed.nearest(c.zero)
	c.zero = logged.Add(-elapsed)
	switch {
	case !leading:
		c.known, c.agreed = false, Range{}
	case byClocks.Sub(c.zero).Abs() <= JumpMax: // Applying the correction has taken some time.
		c.zero = byClocks
	}
}

// Stamp returns the next log time, which never stands still, and goes back only by a correction.
func (c *Clock) Stamp(elapsed time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.at = c.last.Add(max(0, elapsed-c.at)/slowdown), max(c.at, elapsed)
	if t := c.zero.Add(elapsed); t.After(c.last) {
		c.last = t
	}
	return c.last
}

// Time returns the agreed time, regardless of the timestamps issued.
func (c *Clock) Time(elapsed time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.zero.Add(elapsed)
}

// Majority returns the majority's range at the last reading. ok is false if there has been none.
func (c *Clock) Majority() (agreed Range, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreed, c.agreed != Range{}
}

// Synced reports whether a majority has ever agreed on the time.
func (c *Clock) Synced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known
}
