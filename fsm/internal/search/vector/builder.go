package vector

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
)

// builder changes a graph, of which searches see the copies that it publishes.
type builder struct {
	graph
	gen    cow.Gen
	random uint64
	free   []uint32
	// buried are the dead nodes that the next sweep removes, and doomed those of the running one. That has repaired the
	// nodes below swept.
	buried, doomed []uint32
	swept          uint32
}

func newBuilder(p *Params) *builder { return &builder{graph: graph{params: p}, gen: 1} }

func (b *builder) publish() *graph {
	b.gen++
	return new(b.graph)
}

const layersMax = 16

// drawLayer returns the top layer of a new node. Each layer has one in M of the nodes below it.
func (b *builder) drawLayer() int {
	b.random += 0x9e3779b97f4a7c15 // SplitMix64
	z := (b.random ^ b.random>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	uniform := float64(z>>11+1) / (1 << 53)
	return min(int(-math.Log(uniform)/math.Log(float64(b.params.M))), layersMax)
}

func (b *builder) insert(v *Vector) {
	id, top := b.span, b.drawLayer()
	if last := len(b.free) - 1; last >= 0 {
		id, b.free = b.free[last], b.free[:last]
	} else {
		b.span++
	}
	n := b.nodes.Edit(b.gen, id)
	*n, v.node = nodeOf(v), id
	if top > 0 {
		n.more = &extra{upper: make([][]uint32, top)}
	}
	b.changes++
	if b.size++; b.size == 1 {
		b.entry = id
		return
	}
	w := walks.Get().(*walk)
	defer w.release()
	w.proceed, w.accept = func(int) bool { return true }, func(n *node) bool { return n.state() == alive }
	highest, start := b.nodes.At(b.entry).top(), b.descend(n, top)
	for layer := min(top, highest); layer >= 0; layer-- {
		found := b.search(w, n, start, layer, max(b.params.EFConstruction, b.params.M))
		if len(found) > 0 {
			start = found[0]
		}
		links := b.diverse(found, b.params.M)
		b.setLinks(id, layer, links)
		for _, other := range links {
			b.linkBack(other, id, layer)
		}
	}
	if top > highest {
		b.entry = id
	}
}

// diverse picks up to most neighbours from candidates in ascending order. It skips one that is nearer to a picked one
// than to the node, since a search gets there anyway. Of equal vectors it picks only a few, or many copies of one
// would link to nothing but each other.
func (b *builder) diverse(candidates []candidate, most int) []uint32 {
	links, twins := make([]uint32, 0, min(most, len(candidates))), 0
	for i, c := range candidates {
		if len(links) == most {
			break
		}
		n := b.nodes.At(c.id)
		if i > 0 && c.distance == candidates[i-1].distance && b.params.same(n.vector, b.nodes.At(candidates[i-1].id).vector) {
			if twins++; twins > most/4 {
				continue
			}
		}
		if !slices.ContainsFunc(links, func(id uint32) bool { return b.distance(n, b.nodes.At(id)) < c.distance }) {
			links = append(links, c.id)
		}
	}
	return links
}

func (b *builder) setLinks(id uint32, layer int, links []uint32) {
	n := b.nodes.Edit(b.gen, id)
	if layer == 0 {
		n.base = linkListOf(links)
		return
	}
	n.more = &extra{n.more.state, slices.Clone(n.more.upper)}
	n.more.upper[layer-1] = links
}

func (b *builder) linkBack(from, to uint32, layer int) {
	n, most := b.nodes.At(from), b.params.M
	if layer == 0 {
		most *= 2
	}
	links := n.links(layer)
	if len(links) < cap(links) { // Every list that is left behind makes a hole among the living ones.
		links = append(links, to)
	} else {
		links = slices.Concat(links, []uint32{to}) // Unlike append, it does not double the capacity.
	}
	if len(links) > most {
		candidates := make([]candidate, len(links))
		for i, id := range links {
			candidates[i] = candidate{b.distance(n, b.nodes.At(id)), id}
		}
		slices.SortFunc(candidates, compareCandidates)
		links = b.diverse(candidates, most)
	}
	b.setLinks(from, layer, links)
}

func (b *builder) bury(v *Vector) {
	b.nodes.Edit(b.gen, v.node).setState(dead)
	b.changes++
	b.buried = append(b.buried, v.node)
	b.dead++
}

// sweep continues the removal of dead nodes for up to limit nodes. Links are not stored at the node that they lead to,
// so it visits all, and frees the dead ones at the end. No new link leads to a dead node.
func (b *builder) sweep(limit int, yield func()) {
	if !b.wantsSweep(0) {
		return
	}
	if !b.sweeping {
		b.sweeping, b.swept, b.doomed, b.buried = true, 0, b.buried, nil
		for _, id := range b.doomed {
			b.nodes.Edit(b.gen, id).setState(condemned)
		}
	}
	for ; b.swept < b.span && limit > 0; b.swept, limit = b.swept+1, limit-1 {
		if n := b.nodes.At(b.swept); n.vector != nil && n.state() != condemned {
			for layer := range n.top() + 1 {
				b.repair(b.swept, layer)
			}
			yield()
		}
	}
	if b.swept == b.span {
		b.endSweep()
	}
}

// repair replaces each link to a condemned node by one to the nearest of that node's living neighbours.
func (b *builder) repair(id uint32, layer int) {
	n := b.nodes.At(id)
	gone := func(id uint32) bool { return b.nodes.At(id).state() == condemned }
	old := n.links(layer)
	if !slices.ContainsFunc(old, gone) {
		return
	}
	links := slices.DeleteFunc(slices.Clone(old), gone)
	for _, lost := range old {
		if !gone(lost) {
			continue
		}
		best := candidate{id: id}
		for _, next := range b.nodes.At(lost).links(layer) {
			if other := b.nodes.At(next); next != id && other.state() == alive && !slices.Contains(links, next) {
				if d := b.distance(n, other); best.id == id || d < best.distance {
					best = candidate{d, next}
				}
			}
		}
		if best.id != id {
			links = append(links, best.id)
		}
	}
	b.setLinks(id, layer, links)
}

func (b *builder) endSweep() {
	for _, id := range b.doomed {
		*b.nodes.Edit(b.gen, id) = node{}
	}
	b.free = append(b.free, b.doomed...)
	b.size, b.dead = b.size-len(b.doomed), b.dead-len(b.doomed)
	b.sweeping, b.doomed = false, nil
	if b.nodes.At(b.entry).vector != nil {
		return
	}
	highest := -1
	for id := range b.span {
		if n := b.nodes.At(id); n.vector != nil && n.top() > highest {
			b.entry, highest = id, n.top()
		}
	}
}
