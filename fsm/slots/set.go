package slots

import (
	"fmt"
	"iter"
	"math/bits"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Set is a set of slots. The zero value is empty, and == compares sets. Its text form is "0-99,200,300-399".
type Set [Count / 64]uint64

// Range returns the slots from first to last, inclusive.
func Range(first, last int) (s Set) {
	for slot := first; slot <= last; slot++ {
		s.Add(slot)
	}
	return s
}

var everySlot = Range(0, Count-1)

// All returns the set of all slots.
func All() Set { return everySlot }

// Has reports whether the slot is in the set.
func (s *Set) Has(slot int) bool { return s[slot>>6]&(1<<(slot&63)) != 0 }

// Add adds a slot.
func (s *Set) Add(slot int) { s[slot>>6] |= 1 << (slot & 63) }

// Empty reports whether the set has no slots.
func (s Set) Empty() bool { return s == Set{} }

// Len returns the number of slots.
func (s Set) Len() (n int) {
	for _, word := range &s {
		n += bits.OnesCount64(word)
	}
	return n
}

// Union returns the slots that are in either set.
func (s Set) Union(o Set) Set {
	for i := range s {
		s[i] |= o[i]
	}
	return s
}

// Minus returns the slots of s that are not in o.
func (s Set) Minus(o Set) Set {
	for i := range s {
		s[i] &^= o[i]
	}
	return s
}

// Intersect returns the slots that are in both sets.
func (s Set) Intersect(o Set) Set { return s.Minus(s.Minus(o)) }

// Overlaps reports whether the sets share a slot.
func (s Set) Overlaps(o Set) bool { return s.Minus(o) != s }

// Contains reports whether s has all slots of o.
func (s Set) Contains(o Set) bool { return o.Minus(s).Empty() }

// Slots yields the slots in ascending order.
func (s Set) Slots() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range &s {
			for ; word != 0; word &= word - 1 {
				if !yield(i<<6 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}

// Ranges yields the first and last slot of each run of consecutive slots, in ascending order.
func (s Set) Ranges() iter.Seq2[int, int] {
	return func(yield func(first, last int) bool) {
		for first := s.next(0, 0); first < Count; {
			end := s.next(first, ^uint64(0))
			if !yield(first, end-1) {
				return
			}
			first = s.next(end, 0)
		}
	}
}

// next returns the first slot at or after from whose bit is set once invert is applied, or Count if there is none.
func (s *Set) next(from int, invert uint64) int {
	for ; from < Count; from = (from | 63) + 1 {
		if word := (s[from>>6] ^ invert) >> (from & 63); word != 0 {
			return from + bits.TrailingZeros64(word)
		}
	}
	return Count
}

// String returns the text form.
func (s Set) String() string {
	var runs []string
	for first, last := range s.Ranges() {
		run := strconv.Itoa(first)
		if last > first {
			run += "-" + strconv.Itoa(last)
		}
		runs = append(runs, run)
	}
	return strings.Join(runs, ",")
}

// Parse reads the text form. Spaces may separate the ranges too, and ranges must not overlap.
func Parse(text string) (s Set, err error) {
	for _, run := range unicode15.Fields(strings.ReplaceAll(text, ",", " ")) {
		from, to, isRange := strings.Cut(run, "-")
		if !isRange {
			to = from
		}
		first, err1 := strconv.Atoi(from)
		last, err2 := strconv.Atoi(to)
		if err1 != nil || err2 != nil || first > last || last >= Count {
			return Set{}, fmt.Errorf("%.40q is not a slot or a range of slots between 0 and %d", run, Count-1)
		}
		for slot := first; slot <= last; slot++ {
			if s.Has(slot) {
				return Set{}, fmt.Errorf("slot %d is named twice", slot)
			}
			s.Add(slot)
		}
	}
	return s, nil
}

// MarshalText implements encoding.TextMarshaler.
func (s Set) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Set) UnmarshalText(text []byte) (err error) {
	*s, err = Parse(string(text))
	return err
}
