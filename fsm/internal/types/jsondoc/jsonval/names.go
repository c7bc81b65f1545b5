package jsonval

import (
	"slices"
	"strings"
)

// sortedNames orders the members of an object's body by name, and equal names by rank. An object may have millions of
// members of a few bytes, so each takes only placeBytes here.
type sortedNames struct {
	body   cursor
	places []place
}

// place locates a member in a body.
type place struct{ offset, rank uint32 }

const (
	placeBytes = 8
	// repeatBytes is what withoutRepeats needs for each member.
	repeatBytes = 16
)

func sortNames(body cursor, count int) sortedNames {
	s := sortedNames{body, make([]place, 0, count)}
	for c := body; c.more(); c.next() {
		s.places = append(s.places, place{uint32(len(body.enc) - len(c.enc)), uint32(len(s.places))})
	}
	slices.SortFunc(s.places, func(a, b place) int {
		if order := strings.Compare(s.name(a), s.name(b)); order != 0 {
			return order
		}
		return int(a.rank) - int(b.rank)
	})
	return s
}

func (s sortedNames) name(p place) string {
	n, rest := cutUvarint(s.body.enc[p.offset:])
	return rest[:n]
}

// repeats reports whether the name at a position equals the one before it.
func (s sortedNames) repeats(i int) bool {
	return i > 0 && s.name(s.places[i]) == s.name(s.places[i-1])
}

func (s sortedNames) hasRepeats() bool {
	for i := range s.places {
		if s.repeats(i) {
			return true
		}
	}
	return false
}

// withoutRepeats returns an object in which a name has its first place and its last value.
func (s sortedNames) withoutRepeats() Value {
	// source has, by rank, the member that takes this place, with one added to its offset. It is zero for a place that
	// is dropped. refs counts the large values before each member.
	source, refs := make([]place, len(s.places)), make([]uint32, 0, len(s.places))
	for c := s.body; c.more(); c.next() {
		refs = append(refs, uint32(len(s.body.refs)-len(c.refs)))
	}
	first := uint32(0)
	for i, p := range s.places {
		if !s.repeats(i) {
			first = p.rank
		}
		source[first] = place{p.offset + 1, p.rank}
	}
	r, count := run{enc: make([]byte, 0, len(s.body.enc))}, 0
	for _, p := range source {
		if p.offset != 0 {
			c := cursor{s.body.enc[p.offset-1:], s.body.refs[refs[p.rank]:], true}
			name, v := c.next()
			r.addKey("", name)
			r.addValue(v)
			count++
		}
	}
	return r.container(true, count)
}
