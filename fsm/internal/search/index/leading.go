package index

import (
	"math"
	"sort"
)

// Count returns the number of matches if the index knows it without visiting them: for one range, tag or word, for all
// documents, and for the negation of these.
func (m *Matches) Count() (n int, ok bool) {
	if m.Owned != nil || m.Keys != nil || m.Outdated != nil {
		return 0, false
	}
	if n, ok = m.count(m.root); !ok {
		return 0, false
	}
	// Documents stay in the index from their deadline until an entry removes them.
	left := n
	m.ix.expiring.Scan(func(e number) bool {
		if e.value > float64(m.Horizon) {
			return false
		}
		if m.root.has(e.doc) && !m.visible(e.doc) {
			n--
		}
		left--
		ok = left >= 0 // With more expired documents than matches, visiting the matches is quicker.
		return ok
	})
	return n, ok
}

// count includes the documents that are not visible.
func (m *Matches) count(of matcher) (n int, ok bool) {
	switch x := m.essence(of).(type) {
	case setMatcher:
		return x.set.Len(), true
	case *tagMatcher:
		return x.sum, len(x.ids) <= 1
	case *wordMatcher:
		return x.sum, len(x.ids) <= 1 && x.anywhere
	case negation:
		n, ok = m.count(x.of)
		return m.ix.all.Len() - n, ok
	case *rangeMatcher:
		if x.area == nil && x.field.several == 0 {
			const rankSteps = 100
			m.Spend(2 * rankSteps)
			return x.field.countIn(x.spans[0]), true
		}
	}
	return 0, false
}

// essence returns the only part of an intersection that rules out any document, or else the matcher as it is.
func (m *Matches) essence(of matcher) matcher {
	x, isIntersection := of.(*intersection)
	if !isIntersection || x.near != nil {
		return of
	}
	all := matcher(setMatcher{m, &m.ix.all})
	only := all
	for _, part := range x.parts {
		if s, isSet := part.(setMatcher); isSet && s.set == &m.ix.all {
			continue
		}
		if only != all {
			return of
		}
		only = part
	}
	return m.essence(only)
}

// countIn counts the numbers in a span.
func (f *numberField) countIn(s span) int {
	n := f.order.Len()
	from := sort.Search(n, func(rank int) bool { e, _ := f.order.GetAt(rank); return e.value >= s.min })
	if last, _ := f.order.Max(); last.value <= s.max {
		return n - from
	}
	return sort.Search(n-from, func(i int) bool { e, _ := f.order.GetAt(from + i); return e.value > s.max })
}

// Leading yields the matches that have the lowest first numbers in a field, or the highest: want of them, and all
// that are equal to the last of those. total is the result of Count, and more than want, which is more than 0.
//
// Leading walks over the field in order, and tests each document. It gives up, and returns false, if too few have the
// field or if visiting all matches is quicker. The caller must then discard what has been yielded.
func (m *Matches) Leading(place int, descending bool, want, total int, yield func(doc uint32)) bool {
	f := m.ix.fields[place].numbers
	if f == nil {
		return false
	}
	within, missesLeft := span{math.Inf(-1), math.Inf(1)}, total/2
	if r, isRange := m.essence(m.root).(*rangeMatcher); isRange && r.field == f {
		within = r.spans[0]
	} else if int64(want)*int64(f.order.Len()/total) > int64(missesLeft) {
		return false
	}
	walk, from := f.order.Ascend, number{value: within.min}
	if descending {
		walk, from = f.order.Descend, number{within.max, math.MaxUint32}
	}
	var last float64
	walk(from, func(e number) bool {
		m.Spend(2)
		if want <= 0 && e.value != last {
			return false
		}
		if first, _ := f.firstOf(e.doc); first != e.value || !m.root.has(e.doc) || !m.visible(e.doc) {
			missesLeft--
			return missesLeft >= 0
		}
		want, last = want-1, e.value
		yield(e.doc)
		return true
	})
	return want <= 0 && missesLeft >= 0
}
