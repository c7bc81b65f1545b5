package vector

import (
	"math"
	"slices"
	"sync"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/internal/base/vecmath"
)

// graph is a hierarchy of ever sparser neighbourhood graphs. Layer 0 has all nodes.
type graph struct {
	params *Params
	nodes  cow.Array[node]
	span   uint32 // exceeds every node's number
	entry  uint32 // a node of the top layer
	// size counts the nodes. The dead ones among them still lead a search to others, until a sweep removes them.
	size, dead int
	sweeping   bool
	// changes counts the nodes that were added or have died since the graph was begun or loaded.
	changes int
}

// A node must be smaller than 64 bytes. A page of them then fits into the allocator's class of 4 KiB, of which a span
// has only two. Linking replaces pages all the time, and in the next class the survivors keep twice their size in use.
type node struct {
	// code is that of the vector, which saves a cache miss for each distance.
	code   code
	vector *Vector
	// A list of neighbours is only ever appended to, so copies of the graph can share it. The few nodes that are in
	// further layers have upper.
	base linkList
	more *extra
}

// linkList is a slice in two words.
type linkList struct {
	first           *uint32
	count, capacity uint32
}

func linkListOf(ids []uint32) linkList {
	return linkList{unsafe.SliceData(ids), uint32(len(ids)), uint32(cap(ids))}
}

func (l linkList) ids() []uint32 { return unsafe.Slice(l.first, l.capacity)[:l.count] }

// extra is what most nodes do not need. It is immutable.
type extra struct {
	state state
	upper [][]uint32
}

type state uint8

const (
	alive state = iota
	dead
	condemned // the running sweep removes it
)

func nodeOf(v *Vector) node { return node{code: v.code, vector: v} }

func (n *node) extra() extra {
	if n.more == nil {
		return extra{}
	}
	return *n.more
}

func (n *node) state() state { return n.extra().state }

func (n *node) setState(s state) { n.more = &extra{s, n.extra().upper} }

// top returns the highest layer that has the node.
func (n *node) top() int { return len(n.extra().upper) }

func (n *node) links(layer int) []uint32 {
	if layer == 0 {
		return n.base.ids()
	}
	return n.more.upper[layer-1]
}

// sweepShare is the fraction of dead nodes at which a sweep begins.
const sweepShare = 8

func (g *graph) wantsSweep(dropped int) bool {
	return g.sweeping || (g.dead+dropped)*sweepShare > g.size
}

// distance is approximate if there are codes.
func (g *graph) distance(a, b *node) float32 {
	if a.code.first != nil {
		if d, ok := g.params.estimate(&a.code, &b.code); ok {
			return d
		}
	}
	return g.params.distance(a.vector, b.vector)
}

// descend walks from the entry down to a layer, always towards q, and returns the node at which it arrives.
func (g *graph) descend(q *node, to int) candidate {
	top := g.nodes.At(g.entry)
	best := candidate{g.distance(q, top), g.entry}
	for layer := top.top(); layer > to; {
		from := best.id
		for _, id := range g.nodes.At(from).links(layer) {
			if d := g.distance(q, g.nodes.At(id)); d < best.distance {
				best = candidate{d, id}
			}
		}
		if best.id == from {
			layer--
		}
	}
	return best
}

// walk is the working memory of a search in one layer.
type walk struct {
	visited []uint64
	// frontier has negated distances, so that the nearest is on top.
	frontier, found heap
	fresh           []neighbour
	// proceed is told the number of distances that are about to be computed. If it returns false, the search ends.
	proceed func(distances int) bool
	accept  func(*node) bool
}

type neighbour struct {
	id uint32
	*node
}

var walks = sync.Pool{New: func() any { return new(walk) }}

func (w *walk) release() {
	w.proceed, w.accept = nil, nil
	clear(w.fresh[:cap(w.fresh)])
	walks.Put(w)
}

func (w *walk) visit(id uint32) (first bool) {
	word, bit := &w.visited[id/64], uint64(1)<<(id%64)
	first = *word&bit == 0
	*word |= bit
	return first
}

// search returns up to ef accepted nodes near q in ascending order of distance, or nil if it was ended. The result is
// valid until w is used again.
func (g *graph) search(w *walk, q *node, start candidate, layer, ef int) []candidate {
	n := int(g.span/64 + 1)
	w.visited = slices.Grow(w.visited[:0], n)[:n]
	clear(w.visited)
	w.frontier, w.found = w.frontier[:0], w.found[:0]
	bound := float32(math.Inf(1))
	reach := func(c candidate, n *node) {
		w.frontier.push(candidate{-c.distance, c.id})
		vecmath.Prefetch(n.base.first, 4*int(n.base.count))
		if w.accept(n) {
			w.found.keepNearest(c, ef)
			if len(w.found) == ef {
				bound = w.found[0].distance
			}
		}
	}
	w.visit(start.id)
	reach(start, g.nodes.At(start.id))
	for len(w.frontier) > 0 && -w.frontier[0].distance <= bound {
		g.collectFresh(w, g.nodes.At(w.frontier.pop().id).links(layer))
		if !w.proceed(len(w.fresh)) {
			return nil
		}
		for i, n := range w.fresh {
			if i+lookahead < len(w.fresh) {
				g.prefetch(w.fresh[i+lookahead].node)
			}
			if d := g.distance(q, n.node); d < bound || len(w.found) < ef {
				reach(candidate{d, n.id}, n.node)
			}
		}
	}
	slices.SortFunc(w.found, compareCandidates)
	return w.found
}

// lookahead is how many vectors are on their way from memory while a distance is computed. Waiting for memory is most
// of the time of a search.
const lookahead = 3

// collectFresh finds the nodes that have not been visited, and starts to load them.
func (g *graph) collectFresh(w *walk, links []uint32) {
	w.fresh = w.fresh[:0]
	for _, id := range links {
		if w.visit(id) {
			n := g.nodes.At(id)
			vecmath.Prefetch(n, 1)
			vecmath.Prefetch(&n.more, 1) // Most nodes lie across two cache lines.
			w.fresh = append(w.fresh, neighbour{id, n})
		}
	}
	for _, n := range w.fresh[:min(lookahead, len(w.fresh))] {
		g.prefetch(n.node)
	}
}

func (g *graph) prefetch(n *node) {
	if n.code.first != nil {
		vecmath.Prefetch(n.code.first, g.params.Dim)
	} else {
		vecmath.Prefetch(n.vector.exact.Load(), 4*g.params.Dim)
	}
}

type candidate struct {
	distance float32
	id       uint32
}

func compareCandidates(a, b candidate) int {
	switch {
	case a.distance < b.distance:
		return -1
	case a.distance > b.distance:
		return 1
	}
	return 0
}

// heap has the greatest distance at index 0.
type heap []candidate

func (h *heap) push(c candidate) {
	*h = append(*h, c)
	s, i := *h, len(*h)-1
	for ; i > 0 && s[(i-1)/2].distance < c.distance; i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i] = c
}

func (h *heap) pop() candidate {
	top, last := (*h)[0], (*h)[len(*h)-1]
	if *h = (*h)[:len(*h)-1]; len(*h) > 0 {
		h.replaceTop(last)
	}
	return top
}

func (h heap) replaceTop(c candidate) {
	i := 0
	for child := 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].distance > h[child].distance {
			child++
		}
		if h[child].distance <= c.distance {
			break
		}
		h[i], i = h[child], child
	}
	h[i] = c
}

// keepNearest adds c to a heap of at most n.
func (h *heap) keepNearest(c candidate, n int) {
	if len(*h) < n {
		h.push(c)
	} else if c.distance < (*h)[0].distance {
		h.replaceTop(c)
	}
}
