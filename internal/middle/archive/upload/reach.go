package upload

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// reach follows which moments can be restored, between two listings.
type reach struct {
	ranges []archive.Range
	base   archive.Point // the newest one that counts
	// whole is set while the last range extends to the last entry that was stored. Otherwise it has not since the time
	// brokenAt, and will again with a base at the index unbroken or later.
	whole     bool
	brokenAt  int64
	unbroken  uint64
	changes   int // counts the changes that outdate a listing
	bytes     int64
	lastWrite int64
}

// adopt takes the ranges of a timeline up to a point.
func (c *reach) adopt(t *archive.Timeline, end archive.Point) {
	c.ranges = slices.DeleteFunc(slices.Clone(t.Ranges), func(r archive.Range) bool { return r.From.Index > end.Index })
	c.whole = len(c.ranges) > 0 && c.ranges[len(c.ranges)-1].To.Index >= end.Index
	c.base = archive.Point{}
	if n := len(t.Bases); n > 0 {
		c.base = t.Bases[n-1].Point
	}
}

// interrupt records that the entries after a point are missing, up to an index.
func (c *reach) interrupt(after archive.Point, until uint64) {
	if c.whole {
		c.ranges[len(c.ranges)-1].To, c.brokenAt = after, after.Time
	}
	c.whole, c.unbroken = false, until
	c.changes++
}

func (c *reach) addBase(at archive.Point, bytes int64) {
	if !c.whole && at.Index >= c.unbroken {
		c.ranges, c.whole = append(c.ranges, archive.Range{From: at, To: at}), true
	}
	c.base, c.bytes = at, c.bytes+bytes
	c.changes++
}

func (c *reach) describe(s *Status, stored archive.Point) {
	if n := len(c.ranges); n > 0 {
		s.From, s.To, s.GapCount = c.ranges[0].From, c.ranges[n-1].To, n-1
	}
	for i := max(1, len(c.ranges)-gapsMax); i < len(c.ranges); i++ {
		s.Gaps = append(s.Gaps, archive.Range{From: c.ranges[i-1].To, To: c.ranges[i].From})
	}
	if c.whole {
		s.To = stored
	} else {
		s.State, s.PendingSince, s.LastWrite = Starting, c.brokenAt, s.To.Time
	}
}
