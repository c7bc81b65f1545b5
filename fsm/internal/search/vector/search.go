package vector

import (
	"cmp"
	"iter"
	"math"
	"math/bits"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/vecmath"
)

// Hit is a document with the distance of its nearest vector.
type Hit struct {
	Doc      uint32
	Distance float32
}

// Search says what to look for.
type Search struct {
	Vector *Vector
	// Accept reports whether a document may be a hit.
	Accept func(doc uint32) bool
	// Selective says that Accept may refuse many documents, so that asking it first can spare their distances.
	Selective bool
	// Candidates, if not nil, yields the accepted documents, of which there are at most CandidatesMax.
	Candidates    iter.Seq[uint32]
	CandidatesMax int
	// EF and Epsilon replace the field's settings unless they are zero. Exact leaves the graph aside.
	EF      int
	Epsilon float64
	Exact   bool
	// Before orders documents at the same distance.
	Before func(a, b uint32) int
	// Spend is told of work before it is done, in units of about 10 ns. It may panic to end the search.
	Spend func(steps int)
}

const (
	// codeSlack is how many more candidates a search by codes takes and ranks, so that their errors do not cost it a
	// hit.
	codeSlack = 8
	// rangeEF is the breadth with which a search for a range begins.
	rangeEF = 64
)

// exactSteps and graphSteps are the work of one distance.
func (p *Params) exactSteps() int { return 4 + p.Dim/32 }

func (p *Params) graphSteps() int {
	if p.coded() {
		return 6 + p.Dim/128
	}
	return p.exactSteps()
}

// breadth returns how many candidates a search keeps. Redis's default of 10 misses a fifth of the ten nearest among
// 100,000 embeddings. Ours grows with the graph, so that they are found 95 times in 100 or more.
func (f *Field) breadth(s *Search, k int) int {
	const breadthMin, perDoubling, growsFrom = 32, 16, 12
	byDefault := k + breadthMin + perDoubling*max(bits.Len(uint(f.graph.size))-growsFrom, 0)
	return max(k, cmp.Or(s.EF, f.params.EFRuntime, byDefault))
}

// Nearest returns the k nearest documents in ascending order of distance.
func (f *Field) Nearest(s *Search, k int) []Hit {
	if k = min(k, f.docs.Len()); k == 0 {
		return nil
	}
	best := nearest{k: k, search: s, bound: math.Inf(1)}
	// A graph may have islands. If it yields too few, comparing all finds the rest.
	if hits := f.fromGraph(s, f.breadth(s, k), k+k/4+codeSlack); len(hits) >= k {
		best.hits = hits
		best.trim()
		f.compare(s, f.unlinked.All, f.unlinked.Len(), true, &best)
	} else {
		f.compareAll(s, &best)
	}
	best.trim()
	return best.hits
}

// Within returns the documents up to a distance, in no order.
func (f *Field) Within(s *Search, radius float64) []Hit {
	near := nearest{k: math.MaxInt, search: s, bound: radius}
	margin := radius + math.Abs(radius)*cmp.Or(s.Epsilon, f.params.Epsilon)
	for ef := max(rangeEF, f.params.EFRuntime); ; ef *= 4 {
		found := f.fromGraph(s, ef, math.MaxInt)
		if len(found) == 0 {
			f.compareAll(s, &near)
			return near.hits
		}
		// Half of the candidates must lie outside, because a search misses most near the end of its list.
		if float64(found[len(found)/2].Distance) > margin {
			for _, h := range found {
				near.add(h)
			}
			f.compare(s, f.unlinked.All, f.unlinked.Len(), true, &near)
			return near.hits
		}
	}
}

func (f *Field) compareAll(s *Search, best *nearest) {
	if s.Candidates != nil && s.CandidatesMax < f.docs.Len() {
		f.compare(s, s.Candidates, 0, false, best)
	} else {
		f.compare(s, f.docs.All, f.docs.Len(), true, best)
	}
}

const (
	// groupDocs documents are compared at a time, so that their cache misses overlap.
	groupDocs = 64
	// aheadBytes is how far the prefetching of elements runs ahead of their use.
	aheadBytes = 2048
	// advanceStepsMax is enough to make a read a long one, and little enough for a TIMEOUT to stay exact.
	advanceStepsMax = 100_000
)

// compare offers documents to best. There are at least count of them, and with check they have not been accepted yet.
func (f *Field) compare(s *Search, docs iter.Seq[uint32], count int, check bool, best *nearest) {
	p, steps := f.params, f.params.exactSteps()
	checkFirst, checkLast := check && s.Selective, check && !s.Selective
	// Paying in advance moves a long search to a copy before it has done work that would be lost.
	paid := min(count, advanceStepsMax/(1+steps)) * (1 + steps)
	s.Spend(paid)
	var group [groupDocs][]*Vector
	n, ahead := 0, 1+aheadBytes/(4*p.Dim)
	flush := func() {
		for _, vectors := range group[:n] {
			vecmath.Prefetch(vectors[0], 1)
		}
		for i := -ahead; i < n; i++ {
			if i+ahead < n {
				vecmath.Prefetch(group[i+ahead][0].exact.Load(), 4*p.Dim)
			}
			if i < 0 {
				continue
			}
			if h := f.hit(s.Vector, group[i][0].doc, group[i]); best.admits(h) && (!checkLast || s.Accept(h.Doc)) {
				best.add(h)
			}
		}
		n = 0
	}
	for doc := range docs {
		vectors := f.byDoc.Get(doc)
		if paid -= 1 + len(vectors)*steps; paid < 0 {
			s.Spend(-paid)
			paid = 0
		}
		if len(vectors) > 0 && (!checkFirst || s.Accept(doc)) {
			group[n] = vectors
			if n++; n == groupDocs {
				flush()
			}
		}
	}
	flush()
}

func (f *Field) hit(q *Vector, doc uint32, vectors []*Vector) Hit {
	h := Hit{doc, float32(math.Inf(1))}
	for _, v := range vectors {
		h.Distance = min(h.Distance, f.params.distance(q, v))
	}
	return h
}

// fromGraph finds about ef linked vectors near the given one, and returns up to most of their documents in ascending
// order of distance. It returns nil if comparing all candidates is quicker.
func (f *Field) fromGraph(s *Search, ef, most int) []Hit {
	g, p, candidates := f.graph, f.params, f.docs.Len()
	if s.Candidates != nil {
		candidates = min(candidates, s.CandidatesMax)
	}
	if p.coded() {
		ef += codeSlack
	}
	// The rarer the candidates, the more nodes a search passes until it has enough of them.
	left := candidates * p.exactSteps() / p.graphSteps()
	expected := float64(ef) * float64(p.M) * float64(g.size) / float64(max(candidates, 1))
	if s.Exact || g.size == 0 || expected > float64(left) {
		return nil
	}
	// Paying in advance moves a long search to a copy before it has done work that would be lost.
	paid := int(expected)
	s.Spend(paid * p.graphSteps())
	w := walks.Get().(*walk)
	defer w.release()
	w.proceed = func(distances int) bool {
		if paid -= distances; paid < 0 {
			s.Spend(distances * p.graphSteps())
		}
		left -= distances
		return left >= 0
	}
	q := nodeOf(s.Vector)
	start := g.descend(&q, 0)
	isHit := func(n *node) bool { return n.state() == alive && f.holds(n.vector) && s.Accept(n.vector.doc) }
	// That test takes several cache misses. Without a filter nearly all pass it, so only the best few need to take it.
	if s.Candidates == nil && most < ef {
		w.accept = func(n *node) bool { return n.state() == alive }
		if docs := g.docsOf(g.search(w, &q, start, 0, ef), isHit, most); len(docs) == most {
			return f.rank(s, docs)
		}
	}
	w.accept = isHit
	return f.rank(s, g.docsOf(g.search(w, &q, start, 0, ef), nil, most))
}

// docsOf returns up to most different documents of the nodes that pass a test, which may be nil.
func (g *graph) docsOf(found []candidate, passes func(*node) bool, most int) []uint32 {
	docs := make([]uint32, 0, min(most, len(found)))
	seen := make(map[uint32]bool, cap(docs)) // A document may have several vectors.
	for _, c := range found {
		if len(docs) == most {
			break
		}
		if n := g.nodes.At(c.id); (passes == nil || passes(n)) && !seen[n.vector.doc] {
			vecmath.Prefetch(n.vector.exact.Load(), 256)
			seen[n.vector.doc] = true
			docs = append(docs, n.vector.doc)
		}
	}
	return docs
}

// rank orders documents by their exact distances.
func (f *Field) rank(s *Search, docs []uint32) []Hit {
	s.Spend(len(docs) * f.params.exactSteps())
	hits := make([]Hit, len(docs))
	for i, doc := range docs {
		hits[i] = f.hit(s.Vector, doc, f.byDoc.Get(doc))
	}
	slices.SortFunc(hits, s.order)
	return hits
}

func (s *Search) order(a, b Hit) int {
	if c := cmp.Compare(a.Distance, b.Distance); c != 0 {
		return c
	}
	return s.Before(a.Doc, b.Doc)
}

// nearest collects the k nearest hits up to a bound. It sorts whenever it has twice as many.
type nearest struct {
	k      int
	search *Search
	hits   []Hit
	bound  float64
}

func (n *nearest) admits(h Hit) bool { return float64(h.Distance) <= n.bound }

func (n *nearest) add(h Hit) {
	if !n.admits(h) {
		return
	}
	if n.hits = append(n.hits, h); len(n.hits)/2 >= n.k {
		n.trim()
	}
}

func (n *nearest) trim() {
	n.search.Spend(10 * len(n.hits))
	slices.SortFunc(n.hits, n.search.order)
	if len(n.hits) >= n.k {
		n.hits, n.bound = n.hits[:n.k], float64(n.hits[n.k-1].Distance)
	}
}
