// Package segment stores small records in large allocations without pointers, so that the garbage collector has one
// object to mark where it had hundreds (docs/adr/0063).
//
// Records are appended to a segment, and their space is never used again. The arena forgets a segment when its last
// record is freed, and the collector frees it once nobody points into it. A pointer to a record therefore stays valid
// for as long as it is kept, and keeps the whole segment alive.
//
// Freed records are dead space. The owner reclaims it by moving the live records out of the segments that Victim names,
// like the cleaner of a log-structured file system (Rumble, Kejriwal and Ousterhout, 2014: RAMCloud).
//
// An arena allows one writer or several readers. Its layout differs between nodes, so no result may depend on a Ref.
package segment

import (
	"math"
	"slices"
	"unsafe"
)

const (
	// WordBytes is the unit of a record's size, and its alignment.
	WordBytes = 8
	// Bytes is the size of a segment. It is also what one forgotten pointer keeps alive, and what one step of the cleaner
	// moves at most, which takes some tens of microseconds.
	Bytes = segmentWords * WordBytes
	// RecordWordsMax keeps the unused end of a segment below 2 % on average.
	RecordWordsMax = segmentWords / 25

	offsetBits   = 13
	segmentWords = 1 << offsetBits
	segmentsMax  = 1 << (32 - offsetBits) // 32 GiB
	pageSegments = 512
)

// Ref is the address of a record: the number of its segment, and its offset in words.
type Ref uint32

func (r Ref) id() int     { return int(r >> offsetBits) }
func (r Ref) offset() int { return int(r % segmentWords) }

func refOf(id, offset int) Ref { return Ref(id<<offsetBits | offset) }

type (
	segment [segmentWords]uint64
	page    [pageSegments]*segment
)

// Arena is a set of segments. The zero Arena is empty.
type Arena struct {
	// pages finds a segment by its number. shared marks those that a copy may have too.
	pages  []*page
	shared []bool
	token  *token // set in a copy, which has none of the fields below

	usage []usage // by number
	free  []int   // numbers without a segment
	heads [2]head // by Origin
	clock uint64  // counts the segments that have been sealed
	total space
	cleaner
}

// usage describes one segment. Sizes are in words.
type usage struct {
	live, used uint16
	// sealed is the clock when the segment took its last record. It is unsealed before that, and 0 for a free number.
	sealed uint64
}

const unsealed = math.MaxUint64

func (u usage) space() space { return space{int64(u.live), int64(u.used - u.live)} }

// space is a sum over segments, in words.
type space struct{ live, dead int64 }

func (s *space) add(o space) {
	s.live += o.live
	s.dead += o.dead
}

// head is the segment that takes new records.
type head struct {
	id   int
	open bool
}

// Origin selects a head. Records that have been moved are likely to live long, so they are kept apart from new ones.
type Origin int

// The origins of a record.
const (
	New Origin = iota
	Moved
)

// Size returns the bytes of the live records and of the dead ones.
func (a *Arena) Size() (live, dead int64) { return a.total.live * WordBytes, a.total.dead * WordBytes }

// Empty reports whether the arena has no segment.
func (a *Arena) Empty() bool { return len(a.pages) == 0 }

func (a *Arena) segment(id int) *segment { return a.pages[id/pageSegments][id%pageSegments] }

// At returns the first byte of a live record.
func (a *Arena) At(r Ref) unsafe.Pointer {
	// Indexing the segment would read its first byte to check for nil, which is one more cache miss.
	return unsafe.Add(unsafe.Pointer(a.segment(r.id())), r.offset()*WordBytes)
}

// Alloc makes a record of zeros. It fails if the record is too long or the arena is full.
func (a *Arena) Alloc(words int, from Origin) (r Ref, ok bool) {
	if words > RecordWordsMax {
		return 0, false
	}
	h := &a.heads[from]
	if h.open && int(a.usage[h.id].used)+words > segmentWords {
		a.seal(h)
	}
	if !h.open && !a.open(h) {
		return 0, false
	}
	u := &a.usage[h.id]
	r = refOf(h.id, int(u.used))
	u.used += uint16(words)
	u.live += uint16(words)
	a.total.live += int64(words)
	return r, true
}

func (a *Arena) open(h *head) bool {
	switch last := len(a.free) - 1; {
	case last >= 0:
		h.id = a.free[last]
		a.free = a.free[:last]
	case len(a.usage) == segmentsMax:
		return false
	default:
		h.id = len(a.usage)
		a.usage = append(a.usage, usage{})
	}
	h.open = true
	a.usage[h.id] = usage{sealed: unsealed}
	a.link(h.id, new(segment))
	return true
}

func (a *Arena) seal(h *head) {
	h.open = false
	a.clock++
	a.usage[h.id].sealed = a.clock
	if a.usage[h.id].live == 0 {
		a.drop(h.id)
	}
}

func (a *Arena) link(id int, s *segment) {
	i := id / pageSegments
	if i == len(a.pages) {
		a.pages = append(a.pages, new(page))
		a.shared = append(a.shared, false)
	}
	if a.shared[i] {
		a.pages[i] = new(*a.pages[i])
		a.shared[i] = false
	}
	a.pages[i][id%pageSegments] = s
}

// Free ends the life of a record that has been replaced or removed.
func (a *Arena) Free(r Ref, words int) { a.release(r, words, catchUpFactor) }

// FreeMoved ends the life of a record that the cleaner has copied.
func (a *Arena) FreeMoved(r Ref, words int) { a.release(r, words, 1) }

func (a *Arena) release(r Ref, words, debtFactor int) {
	u := &a.usage[r.id()]
	u.live -= uint16(words)
	a.account(u, space{live: -int64(words), dead: int64(words)}, int64(words*debtFactor))
	if u.live == 0 && u.sealed != unsealed {
		a.drop(r.id())
	}
}

// drop forgets a sealed segment without live records.
func (a *Arena) drop(id int) {
	u := &a.usage[id]
	a.account(u, space{dead: -int64(u.used)}, -int64(u.used))
	*u = usage{}
	a.link(id, nil)
	a.free = append(a.free, id)
	if len(a.free) == len(a.usage) {
		*a = Arena{}
	}
}

// Copy returns a read-only copy that other goroutines may read while a changes. It may run beside readers, but not
// beside another Copy.
func (a *Arena) Copy() Arena {
	c := Arena{pages: slices.Clone(a.pages), token: a.token}
	for i := range a.shared {
		a.shared[i] = true
	}
	if len(a.usage) > 0 {
		c.token = a.noteCopy()
	}
	return c
}
