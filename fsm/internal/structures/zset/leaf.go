package zset

import (
	"slices"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
)

// leaf holds consecutive entries. Short members, such as the ids in a job queue, share one buffer, so the garbage
// collector has nothing to do for each of them.
type leaf struct {
	slots []slot
	// short is append-only, because returned members and copies of the leaf point into it.
	short []byte
	dead  int      // bytes of short that no slot points to
	long  []string // shared with the table of scores
}

type slot struct {
	score float64
	at    uint32 // an offset in leaf.short, or an index into leaf.long
	bytes uint8  // the length of a short member
	long  bool
}

func isLong(member string) bool { return len(member) > dict.SharedNameBytesMax }

func (l *leaf) member(s slot) string {
	if s.long {
		return l.long[s.at]
	}
	if s.bytes == 0 {
		return ""
	}
	return unsafe.String(&l.short[s.at], s.bytes)
}

func (l *leaf) entry(i int) Entry { return Entry{l.member(l.slots[i]), l.slots[i].score} }

// search returns the position of the first entry that is not less than e.
func (l *leaf) search(e Entry) (i int) {
	for end := len(l.slots); i < end; {
		mid := (i + end) / 2
		s := l.slots[mid]
		if s.score < e.Score || (s.score == e.Score && l.member(s) < e.Member) {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i
}

// insert adds an entry at a position. It retains a long member.
func (l *leaf) insert(i int, e Entry) {
	s := slot{score: e.Score, long: isLong(e.Member)}
	if s.long {
		s.at = uint32(len(l.long))
		l.long = append(l.long, e.Member)
	} else {
		if len(e.Member) > cap(l.short)-len(l.short) {
			l.repack(len(e.Member) + (len(l.short)-l.dead)/2)
		}
		s.at = uint32(len(l.short))
		s.bytes = uint8(len(e.Member))
		l.short = append(l.short, e.Member...)
	}
	l.slots = slices.Insert(l.slots, i, s)
}

func (l *leaf) remove(i int) {
	gone := l.slots[i]
	l.slots = slices.Delete(l.slots, i, i+1)
	if !gone.long {
		l.dead += int(gone.bytes)
		if l.dead > len(l.short)/2 {
			l.repack(0)
		}
		return
	}
	last := len(l.long) - 1
	if moved := slices.IndexFunc(l.slots, func(s slot) bool { return s.long && int(s.at) == last }); moved >= 0 {
		l.slots[moved].at = gone.at
		l.long[gone.at] = l.long[last]
	}
	l.long = slices.Delete(l.long, last, last+1)
}

// repack moves the live short members to a new buffer with some bytes to spare.
func (l *leaf) repack(spare int) {
	short := slices.Grow([]byte(nil), len(l.short)-l.dead+spare)
	for i, s := range l.slots {
		if !s.long {
			l.slots[i].at = uint32(len(short))
			short = append(short, l.member(s)...)
		}
	}
	l.short = short
	l.dead = 0
}

// extend appends the entries in some slots of another leaf, which must follow l's in order.
func (l *leaf) extend(from *leaf, slots []slot) {
	bytes, long := 0, 0
	for _, s := range slots {
		bytes += int(s.bytes)
		if s.long {
			long++
		}
	}
	l.repack(bytes)
	l.slots = slices.Grow(l.slots, len(slots))
	l.long = slices.Grow(l.long, long)
	for _, s := range slots {
		l.insert(len(l.slots), Entry{from.member(s), s.score})
	}
}

func (l *leaf) clone() leaf {
	return leaf{slices.Clone(l.slots), slices.Clip(l.short), l.dead, slices.Clone(l.long)}
}
