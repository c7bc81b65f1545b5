package index

import (
	"cmp"
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/search/query"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Meter limits a search. Its methods may panic to end it, and nothing is left half done.
type Meter interface {
	// Spend is told of work, in units of about 10 ns.
	Spend(steps int)
	// Hold is told of memory that the search keeps until its end.
	Hold(bytes int)
}

// Env is the situation in which a search runs.
type Env struct {
	Meter Meter
	// Clock reports whether a deadline has passed.
	Clock interface{ IsExpired(at int64) bool }
	// Horizon is a time after which Clock has nothing to say of any deadline.
	Horizon int64
	// Owned, if not nil, has the slots whose keys may be hits.
	Owned *slots.Set
	// Keys, if not nil, has the keys that may be hits.
	Keys map[string]bool
	// Outdated, if not nil, selects keys that may be no hits, because the index has a field of theirs that has expired.
	Outdated func(key string) bool
	// UnscoredTags keeps tags from adding to scores.
	UnscoredTags bool
	// TiesByKey orders equal hits by their keys alone. Shards need that, because a key gets a new version when its
	// slot moves, and the pages of a search would then overlap.
	TiesByKey bool
}

// Version returns the version by which a document is ordered among equal hits.
func (e *Env) Version(d *Doc) uint64 {
	if e.TiesByKey {
		return 0
	}
	return d.Version
}

// Compare is the order of equal hits.
func (e *Env) Compare(a, b *Doc) int {
	if e.TiesByKey {
		return cmp.Compare(a.Key, b.Key)
	}
	return Compare(a, b)
}

// Matches are the documents that match a query. They are computed when they are asked for.
type Matches struct {
	Env
	ix   *Index
	root matcher
	// steps have not been passed on to the Meter yet.
	steps int
	// tree is the query without KNN. scoring is nil until a score is asked for.
	tree    *condition
	scoring *scoring
	// distances has the hits of each vector of the query, in ascending order of documents.
	distances map[*query.Vector][]vector.Hit
	knn       *query.Vector
	terms     int // counts expansions
}

// matcher is a condition. An intersection walks over its smallest part and asks the others about each document.
type matcher interface {
	// size is at least the number of matches. Where that takes time, it may stop counting at limit.
	size(limit int) int
	// each yields each match once, in no order.
	each(yield func(doc uint32))
	has(doc uint32) bool
}

// Find prepares the search for a query. It panics with a cmdargs.Error.
func (ix *Index) Find(q *query.Query, env Env) *Matches {
	m := &Matches{Env: env, ix: ix, knn: q.KNN}
	if len(q.Vectors) > 0 {
		m.distances = map[*query.Vector][]vector.Hit{}
	}
	m.tree = m.compile(q.Root)
	m.root = m.tree.matcher
	if v := q.KNN; v != nil {
		s := m.vectorSearch(v)
		if filter := m.root; q.Root.Op != query.All {
			s.Accept = func(doc uint32) bool { return filter.has(doc) && m.visible(doc) }
			s.Selective = true
			s.CandidatesMax = filter.size(ix.all.Len())
			s.Candidates = func(yield func(uint32) bool) {
				filter.each(func(doc uint32) { _ = m.visible(doc) && yield(doc) })
			}
		}
		if q.Root.Op == query.All { // This "*" stands for no filter, and adds nothing to scores.
			m.tree = &condition{Node: &query.Node{}}
		}
		m.root = m.remember(v, ix.fields[v.Field.Place].vectors.Nearest(s, v.K))
	}
	return m
}

// Each yields the matches in no order.
func (m *Matches) Each(yield func(doc uint32)) {
	m.root.each(func(doc uint32) {
		if m.visible(doc) {
			yield(doc)
		}
	})
}

// Distance returns the distance of a match from a vector of the query, unless that has no part in the match.
func (m *Matches) Distance(v *query.Vector, doc uint32) (distance float32, has bool) {
	distance, has = hitList(m.distances[v]).find(doc)
	return distance, has && (v == m.knn || m.tree.matchesBy(m, v, doc))
}

// matchesBy reports whether a range of vectors is among the conditions by which a document meets c.
func (c *condition) matchesBy(m *Matches, v *query.Vector, doc uint32) bool {
	m.Spend(1)
	for child := range c.met(doc) {
		if child.matchesBy(m, v, doc) {
			return true
		}
	}
	return c.Vector == v
}

// Spend counts work, and tells the Meter now and then.
func (m *Matches) Spend(steps int) {
	const batch = 2000
	if m.steps += steps; m.steps >= batch {
		steps, m.steps = m.steps, 0
		m.Meter.Spend(steps)
	}
}

func (m *Matches) visible(doc uint32) bool {
	m.Spend(3)
	d := m.ix.docs.At(doc)
	return (m.Owned == nil || m.Owned.Has(int(d.Slot))) && (m.Keys == nil || m.Keys[d.Key]) &&
		(d.ExpireAt == 0 || !m.Clock.IsExpired(d.ExpireAt)) && (m.Outdated == nil || !m.Outdated(d.Key))
}

// condition is a node of the query with its matcher. Scores and positions follow the shape of the query, in which
// matchers do not keep their parts.
type condition struct {
	*query.Node
	matcher  matcher
	children []*condition
	// rarities are those of the matcher's terms, and formsRarity that of a word's forms. Each is 0 until it is needed.
	rarities    []float64
	formsRarity float64
}

// met yields the children that a document meets, given that it meets c.
func (c *condition) met(doc uint32) iter.Seq[*condition] {
	return func(yield func(*condition) bool) {
		for _, child := range c.children {
			if c.Op != query.Not && (c.Op == query.And || child.matcher.has(doc)) && !yield(child) {
				return
			}
		}
	}
}

func (m *Matches) compile(n *query.Node) *condition {
	m.Spend(20)
	c := &condition{Node: n, children: make([]*condition, len(n.Children))}
	parts := make([]matcher, len(n.Children))
	for i, child := range n.Children {
		c.children[i] = m.compile(child)
		parts[i] = c.children[i].matcher
	}
	c.matcher = m.matcherOf(c, parts)
	return c
}

func (m *Matches) matcherOf(c *condition, parts []matcher) matcher {
	switch n := c.Node; n.Op {
	case query.All, query.Optional:
		return setMatcher{m, &m.ix.all}
	case query.And:
		x := &intersection{m: m, parts: parts}
		if n.Slop >= 0 || n.InOrder {
			x.near = newProximity(m, c)
		}
		return x
	case query.Or:
		return &union{m, parts}
	case query.Not:
		return negation{m, parts[0]}
	case query.Word:
		return m.word(n)
	case query.Tags:
		return m.tags(n)
	case query.Range:
		return &rangeMatcher{m: m, field: m.ix.fields[n.Field.Place].numbers, spans: []span{{n.Min, n.Max}}}
	case query.Radius:
		return m.radius(n)
	case query.Missing:
		return setMatcher{m, &m.ix.fields[n.Field.Place].missing}
	case query.Similar:
		v := n.Vector
		return m.remember(v, m.ix.fields[n.Field.Place].vectors.Within(m.vectorSearch(v), v.Radius))
	}
	return hitList(nil)
}

func (m *Matches) vectorSearch(v *query.Vector) *vector.Search {
	return &vector.Search{
		Vector: v.Point, Accept: m.visible, EF: v.EF, Epsilon: v.Epsilon, Exact: v.Exact, Spend: m.Spend,
		Selective: m.Keys != nil,
		Before:    func(a, b uint32) int { return m.Compare(m.ix.docs.At(a), m.ix.docs.At(b)) },
	}
}

func (m *Matches) remember(v *query.Vector, hits []vector.Hit) matcher {
	m.Meter.Hold(8 * cap(hits))
	m.Spend(10 * len(hits))
	slices.SortFunc(hits, func(a, b vector.Hit) int { return cmp.Compare(a.Doc, b.Doc) })
	m.distances[v] = hits
	return hitList(hits)
}

// distinct yields the documents that produce yields, each once. count is about how many those are.
func (m *Matches) distinct(count int, produce func(add func(doc uint32)), yield func(doc uint32)) {
	span := int(m.ix.numbers.span)
	if count > span/512 {
		m.Spend(span / 1024)
		m.Meter.Hold(span / 8)
		seen := make([]uint64, span/64+1)
		produce(func(doc uint32) {
			if word, bit := &seen[doc/64], uint64(1)<<(doc%64); *word&bit == 0 {
				*word |= bit
				yield(doc)
			}
		})
		return
	}
	docs := make([]uint32, 0, count)
	produce(func(doc uint32) { docs = append(docs, doc) })
	m.Spend(5 * len(docs))
	slices.Sort(docs)
	for _, doc := range slices.Compact(docs) {
		yield(doc)
	}
}
