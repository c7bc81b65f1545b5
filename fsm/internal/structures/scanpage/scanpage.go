// Package scanpage cuts a walk in the order of hashes into the pages of SCAN, HSCAN, SSCAN and ZSCAN.
//
// A cursor is the leading bits of the next name's hash, so it means the same on every node. Names that share a cursor
// are on the same page. A name that exists throughout a scan is therefore never missed (docs/adr/0005).
package scanpage

import (
	"math"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These are the numbers of bits that a cursor drops from a hash.
const (
	// shortShift leaves 31 bits. Redis's cursors are no larger than its tables, so programs keep them in a double or an
	// int32, and print them with the 14 digits of Lua.
	shortShift = 33
	// longShift leaves the 63 bits of earlier levels.
	longShift = 1
)

// Page decides where one page begins and ends.
type Page struct {
	shift uint8
	left  int    // how many more names are wanted
	last  uint64 // the cursor of the last name on the page
	from  uint64
	next  uint64
}

// New returns the page of about count names at a cursor. Even a read follows the cluster's level, because the next call
// may reach an older build, which would take a short cursor for a point near the start.
func New(level uint32, cursor uint64, count int) Page {
	if level < release.LevelShortCursors {
		return Long(cursor, count)
	}
	if cursor > math.MaxInt32 { // The scan has begun at an earlier level.
		cursor = Long(cursor, count).from >> shortShift
	}
	return Page{shift: shortShift, left: count, from: cursor << shortShift}
}

// Long returns a page whose cursors have 63 bits.
func Long(cursor uint64, count int) Page {
	return Page{shift: longShift, left: count, from: min(cursor, math.MaxInt64) << longShift}
}

// From returns the hash at which the walk begins.
func (p *Page) From() uint64 { return p.from }

// Add puts the next name of the walk on the page. It returns false if the page ends before that name.
func (p *Page) Add(hash uint64) bool {
	cursor := hash >> p.shift
	if p.left <= 0 && cursor != p.last {
		p.next = cursor
		return false
	}
	p.left--
	p.last = cursor
	return true
}

// Next returns the cursor of the following page, or 0 if the walk has come to its end.
func (p *Page) Next() uint64 { return p.next }
