package index

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/search/query"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
)

type setMatcher struct {
	m   *Matches
	set *cow.Set
}

func (s setMatcher) size(int) int { return s.set.Len() }

func (s setMatcher) each(yield func(uint32)) {
	for doc := range s.set.All {
		s.m.Spend(1)
		yield(doc)
	}
}

func (s setMatcher) has(doc uint32) bool {
	s.m.Spend(5)
	return s.set.Has(doc)
}

// hitList is in ascending order of documents.
type hitList []vector.Hit

func (l hitList) find(doc uint32) (distance float32, found bool) {
	i, found := slices.BinarySearchFunc(l, doc, func(h vector.Hit, doc uint32) int { return cmp.Compare(h.Doc, doc) })
	if !found {
		return 0, false
	}
	return l[i].Distance, true
}

func (l hitList) size(int) int { return len(l) }

func (l hitList) each(yield func(uint32)) {
	for _, h := range l {
		yield(h.Doc)
	}
}

func (l hitList) has(doc uint32) bool {
	_, found := l.find(doc)
	return found
}

type negation struct {
	m  *Matches
	of matcher
}

func (n negation) size(int) int { return n.m.ix.all.Len() }

func (n negation) each(yield func(uint32)) {
	for doc := range n.m.ix.all.All {
		if n.has(doc) {
			yield(doc)
		}
	}
}

func (n negation) has(doc uint32) bool {
	n.m.Spend(1)
	return !n.of.has(doc)
}

type union struct {
	m     *Matches
	parts []matcher
}

func (u *union) size(limit int) (n int) {
	for _, part := range u.parts {
		u.m.Spend(1)
		if n += part.size(limit - n); n >= limit {
			break
		}
	}
	return n
}

func (u *union) each(yield func(uint32)) {
	u.m.distinct(u.size(u.m.fewDocs()), func(add func(uint32)) {
		for _, part := range u.parts {
			part.each(add)
		}
	}, yield)
}

// fewDocs is more than distinct sorts.
func (m *Matches) fewDocs() int { return int(m.ix.numbers.span)/512 + 1 }

func (u *union) has(doc uint32) bool {
	u.m.Spend(len(u.parts))
	return slices.ContainsFunc(u.parts, func(part matcher) bool { return part.has(doc) })
}

type intersection struct {
	m     *Matches
	parts []matcher
	// near is nil unless the words must be close or in order.
	near *proximity
	// least is the size of parts[0], once that is known to be the smallest.
	least   int
	settled bool
}

// size moves the smallest part to the front. A range is counted by walking over it, so the bound rises in steps, and
// no part is counted much further than the smallest reaches.
func (x *intersection) size(limit int) int {
	for bound := min(16, limit); !x.settled; bound = min(8*bound, limit) {
		least := bound
		for i, part := range x.parts {
			x.m.Spend(1)
			if n := part.size(least); n < least {
				x.parts[0], x.parts[i], least = part, x.parts[0], n
			}
		}
		x.least, x.settled = least, least < bound
		if !x.settled && bound >= limit {
			return limit
		}
	}
	return x.least
}

func (x *intersection) each(yield func(uint32)) {
	x.size(x.m.ix.all.Len() + 1)
	batch := make([]uint32, 0, 32)
	check := func() {
		for _, part := range x.parts[1:] {
			if r, isRange := part.(*rangeMatcher); isRange {
				r.field.prefetch(batch)
			}
		}
		for _, doc := range batch {
			if x.all(x.parts[1:], doc) {
				yield(doc)
			}
		}
		batch = batch[:0]
	}
	x.parts[0].each(func(doc uint32) {
		if batch = append(batch, doc); len(batch) == cap(batch) {
			check()
		}
	})
	check()
}

func (x *intersection) has(doc uint32) bool { return x.all(x.parts, doc) }

func (x *intersection) all(parts []matcher, doc uint32) bool {
	for _, part := range parts {
		x.m.Spend(1)
		if !part.has(doc) {
			return false
		}
	}
	return x.near == nil || x.near.holds(doc)
}

// ExpansionsMax bounds the words and tags that the patterns of one query stand for. Redis leaves out those past its
// limit; here the query fails.
const ExpansionsMax = 1_000_000

// expand appends the terms that match a pattern.
func (m *Matches) expand(ids []uint32, d *dictionary, p query.Pattern) []uint32 {
	if p.Shape == query.Exact {
		m.Spend(50)
		if id, found := d.find(p.Text); found {
			return append(ids, id)
		}
		return ids
	}
	lead, matches, before, effort := p.Lead(), p.Matcher(), len(ids), 1
	if p.Shape >= query.Wildcard {
		effort = len(p.Text)
	}
	d.byText.Ascend(termRef{text: lead}, func(t termRef) bool {
		m.Spend(4 + len(t.text)*effort/16)
		if !strings.HasPrefix(t.text, lead) {
			return false
		}
		if matches(t.text) {
			ids, m.terms = append(ids, t.id), m.terms+1
			if m.terms > ExpansionsMax {
				panic(cmdargs.Errorf("ERR the query's patterns match more than %d terms", ExpansionsMax))
			}
		}
		return true
	})
	m.Meter.Hold(8 * (len(ids) - before))
	return ids
}

// termSet matches the documents that have any of some terms.
type termSet struct {
	m   *Matches
	d   *dictionary
	ids []uint32 // ascending
	sum int      // of their documents
}

func (m *Matches) termSet(d *dictionary, ids []uint32) termSet {
	m.Spend(15 * len(ids))
	slices.Sort(ids)
	s := termSet{m: m, d: d, ids: slices.Compact(ids)}
	for _, id := range s.ids {
		s.sum += d.docs(id).Len()
	}
	return s
}

func (s *termSet) size(int) int { return s.sum }

func (s *termSet) each(yield func(uint32)) {
	if len(s.ids) == 1 {
		setMatcher{s.m, s.d.docs(s.ids[0])}.each(yield)
		return
	}
	s.m.distinct(s.sum, func(add func(uint32)) {
		for _, id := range s.ids {
			setMatcher{s.m, s.d.docs(id)}.each(add)
		}
	}, yield)
}

// common calls f with the positions of the terms that are also in an ascending list, until f returns false.
func (s *termSet) common(list []uint32, f func(inList, inSet int) bool) {
	s.m.Spend(10 + 3*min(len(list), len(s.ids)))
	if len(s.ids) <= len(list) {
		for j, id := range s.ids {
			if i, found := slices.BinarySearch(list, id); found && !f(i, j) {
				return
			}
		}
		return
	}
	for i, id := range list {
		if j, found := slices.BinarySearch(s.ids, id); found && !f(i, j) {
			return
		}
	}
}

type tagMatcher struct {
	termSet
	field *tagField
	// patterns is set if a tag of the query is more than exact.
	patterns bool
}

func (m *Matches) tags(n *query.Node) matcher {
	f := m.ix.fields[n.Field.Place].tags
	var ids []uint32
	patterns := false
	for _, p := range n.Patterns {
		ids, patterns = m.expand(ids, &f.dictionary, p), patterns || p.Shape != query.Exact
	}
	return &tagMatcher{m.termSet(&f.dictionary, ids), f, patterns}
}

func (t *tagMatcher) has(doc uint32) (found bool) {
	if len(t.ids) == 1 {
		return setMatcher{t.m, t.d.docs(t.ids[0])}.has(doc)
	}
	t.common(t.field.byDoc.Get(doc), func(int, int) bool { found = true; return false })
	return found
}

// span is a range of numbers with both of its ends.
type span struct{ min, max float64 }

// rangeMatcher matches the documents that have a number in one of the spans, and a point in the area if there is one.
type rangeMatcher struct {
	m     *Matches
	field *numberField
	spans []span
	area  *geohash.Area
}

func (m *Matches) radius(n *query.Node) matcher {
	r := &rangeMatcher{m: m, field: m.ix.fields[n.Field.Place].numbers, area: n.Area}
	// The cells around the center cover a circle only if it is small for its latitude.
	const metersPerDegree, smallMeters, polarDegrees = 111_000, 500_000, 75
	if a := n.Area; a.Radius > smallMeters || math.Abs(a.Center.Lat)+a.Radius/metersPerDegree > polarDegrees ||
		math.Abs(a.Center.Lon)+4*a.Radius/metersPerDegree >= geohash.LonMax {
		r.spans = []span{{0, math.Inf(1)}}
		return r
	}
	for _, cell := range n.Area.Scores() {
		if s := (span{cell.From, cell.To - 1}); !slices.Contains(r.spans, s) {
			r.spans = append(r.spans, s)
		}
	}
	return r
}

func (r *rangeMatcher) walk(yield func(number) bool) {
	more := true
	for _, s := range r.spans {
		r.m.Spend(30)
		r.field.order.Ascend(number{value: s.min}, func(n number) bool {
			r.m.Spend(1)
			if n.value > s.max {
				return false
			}
			more = yield(n)
			return more
		})
		if !more {
			return
		}
	}
}

func (r *rangeMatcher) size(limit int) (n int) {
	r.walk(func(number) bool { n++; return n < limit })
	return n
}

func (r *rangeMatcher) each(yield func(uint32)) {
	produce := func(add func(uint32)) {
		r.walk(func(n number) bool {
			if r.area == nil || r.accepts(n.value) {
				add(n.doc)
			}
			return true
		})
	}
	if r.field.several == 0 {
		produce(yield)
	} else {
		r.m.distinct(r.size(r.m.fewDocs()), produce, yield)
	}
}

func (r *rangeMatcher) accepts(x float64) bool {
	if r.area == nil {
		return x >= r.spans[0].min && x <= r.spans[0].max
	}
	r.m.Spend(15)
	_, within := r.area.Distance(geohash.Decode(uint64(x)))
	return within
}

func (r *rangeMatcher) has(doc uint32) bool {
	r.m.Spend(3)
	x, has := r.field.firstOf(doc)
	if !has || r.accepts(x) {
		return has
	}
	others := r.field.others.Get(doc)
	r.m.Spend(len(others))
	return slices.ContainsFunc(others, r.accepts)
}
