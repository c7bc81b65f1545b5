package unicode15

import (
	"cmp"
	"slices"
	"sort"
	"unicode/utf8"
)

// Range is the characters from Lo to Hi, both included.
type Range struct{ Lo, Hi rune }

// Set is a set of characters, as ranges in ascending order that do not touch. It is immutable.
type Set []Range

// NewSet returns the union of ranges, whose memory it takes over.
func NewSet(ranges []Range) Set {
	slices.SortStableFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Lo, b.Lo) })
	set := ranges[:0]
	for _, r := range ranges {
		if last := len(set) - 1; last >= 0 && r.Lo <= set[last].Hi+1 {
			set[last].Hi = max(set[last].Hi, r.Hi)
		} else {
			set = append(set, r)
		}
	}
	return set
}

func (s Set) contains(r rune) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].Hi >= r })
	return i < len(s) && s[i].Lo <= r
}

// Complement returns all other characters.
func (s Set) Complement() Set {
	others := make(Set, 0, len(s)+1)
	next := rune(0)
	for _, r := range s {
		if r.Lo > next {
			others = append(others, Range{next, r.Lo - 1})
		}
		next = r.Hi + 1
	}
	if next <= utf8.MaxRune {
		others = append(others, Range{next, utf8.MaxRune})
	}
	return others
}

// Folded returns the set with all characters that differ from one of its own only in case.
func (s Set) Folded() Set {
	all, folding := slices.Clone(s), caseTable().folding
	for _, r := range s {
		first, _ := slices.BinarySearch(folding, r.Lo)
		end, _ := slices.BinarySearch(folding, r.Hi+1)
		for _, c := range folding[first:end] {
			for other := SimpleFold(c); other != c; other = SimpleFold(other) {
				if other < r.Lo || other > r.Hi {
					all = append(all, Range{other, other})
				}
			}
		}
	}
	return NewSet(all)
}
