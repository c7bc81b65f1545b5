package deadlines

import (
	"math"
	"slices"
)

// A snapshot has its keys in the order of their hashes, so each deadline would go to another leaf and miss the cache.
// While one is loaded, the entries are therefore sorted in batches that fit into the cache. At the end the batches are
// merged, and the tree is built from its leaves up. The batches take less memory than the tree, which reuses it.

const (
	batchEntriesMax = 1 << 16
	// builtSize is how full the nodes of a built tree are. Full ones would all split at the first writes.
	builtSize = runEntriesMax * 3 / 4
	radixBits = 11
)

// load holds the entries that were added since BeginLoad.
type load struct {
	unsorted, scratch []Entry
	batches           []batch
}

// batch is the rest of some sorted entries. next is the entry at an offset in the first run.
type batch struct {
	next   Entry
	offset int
	runs   []*run
}

// BeginLoad makes it cheaper to fill an empty index. It counts as a write until EndLoad, which a removal or a read
// implies.
func (x *Index) BeginLoad() {
	if x.length == 0 {
		x.settled()
		x.load = new(load)
	}
}

// EndLoad builds the tree. It does nothing unless a load has begun.
func (x *Index) EndLoad() {
	if l := x.load; l != nil {
		x.load = nil
		l.endBatch()
		x.root = build(l.merge(x.gen), x.gen)
	}
}

func (l *load) add(e Entry) {
	l.unsorted = append(l.unsorted, e)
	if len(l.unsorted) == batchEntriesMax {
		l.endBatch()
	}
}

func (l *load) endBatch() {
	if len(l.unsorted) == 0 {
		return
	}
	l.scratch = slices.Grow(l.scratch[:0], len(l.unsorted))[:len(l.unsorted)]
	sorted := sortEntries(l.unsorted, l.scratch)
	b := batch{next: sorted[0]}
	for entries := range slices.Chunk(sorted, runEntriesMax) {
		b.runs = append(b.runs, newLeaf(entries, 0).leaf)
	}
	l.batches = append(l.batches, b)
	l.unsorted = l.unsorted[:0]
}

func order(a, b Entry) int { return b.below(a) - a.below(b) }

// sortEntries returns one of its two arguments, which have the same length, with the entries in order. A stable radix
// sort of the deadlines suffices if the hashes ascend.
func sortEntries(entries, scratch []Entry) []Entry {
	least, most := int64(math.MaxInt64), int64(math.MinInt64)
	for _, e := range entries {
		least = min(least, e.At)
		most = max(most, e.At)
	}
	for shift := 0; uint64(most-least)>>shift != 0; shift += radixBits {
		digit := func(e Entry) uint64 { return uint64(e.At-least) >> shift % (1 << radixBits) }
		var starts [1<<radixBits + 1]int32
		for _, e := range entries {
			starts[digit(e)+1]++
		}
		for d := 1; d < len(starts); d++ {
			starts[d] += starts[d-1]
		}
		for _, e := range entries {
			at := &starts[digit(e)]
			scratch[*at] = e
			*at++
		}
		entries, scratch = scratch, entries
	}
	if !slices.IsSortedFunc(entries, order) {
		slices.SortStableFunc(entries, order)
	}
	return entries
}

// merge returns leaves with the entries of all batches. It keeps the batches in a heap by their next entries.
func (l *load) merge(gen uint64) (leaves []subtree) {
	var heap []*batch
	for i := range l.batches {
		heap = append(heap, &l.batches[i])
	}
	slices.SortStableFunc(heap, func(a, b *batch) int { return order(a.next, b.next) })
	var free []*run
	pending := make([]Entry, 0, builtSize)
	for len(heap) > 0 {
		b := heap[0]
		pending = append(pending, b.next)
		if b.offset++; b.offset == b.runs[0].n {
			free = append(free, b.runs[0])
			b.runs = b.runs[1:]
			b.offset = 0
		}
		if len(b.runs) > 0 {
			b.next = b.runs[0].entries[b.offset]
		} else {
			heap[0] = heap[len(heap)-1]
			heap = heap[:len(heap)-1]
		}
		siftDown(heap)
		if len(pending) == builtSize || len(heap) == 0 {
			leaf := takeRun(&free)
			leaf.gen = gen
			leaf.set(pending)
			leaves = append(leaves, subtree{leaf: leaf, count: leaf.n})
			pending = pending[:0]
		}
	}
	return leaves
}

// takeRun returns a run that is no longer in use, or a new one.
func takeRun(free *[]*run) *run {
	last := len(*free) - 1
	if last < 0 {
		return new(run)
	}
	r := (*free)[last]
	*free = (*free)[:last]
	return r
}

// siftDown restores the order of a heap whose first batch has changed.
func siftDown(heap []*batch) {
	for i, child := 0, 1; child < len(heap); i, child = child, 2*child+1 {
		if child+1 < len(heap) {
			child += heap[child+1].next.below(heap[child].next)
		}
		if heap[child].next.below(heap[i].next) == 0 {
			return
		}
		heap[i], heap[child] = heap[child], heap[i]
	}
}

// build returns the tree that has the given nodes as one of its levels.
func build(level []subtree, gen uint64) subtree {
	switch len(level) {
	case 0:
		return subtree{}
	case 1:
		return level[0]
	}
	parents := make([]subtree, (len(level)+builtSize-1)/builtSize)
	var bounds []Entry
	for i := range parents {
		children := level[i*len(level)/len(parents) : (i+1)*len(level)/len(parents)]
		bounds = bounds[:0]
		for _, child := range children[1:] {
			bounds = append(bounds, child.first())
		}
		parents[i] = newInner(children, bounds, gen)
	}
	return build(parents, gen)
}

// first returns the least entry of a subtree that was just built.
func (t subtree) first() Entry {
	for t.inner != nil {
		t = t.inner.children[0]
	}
	return t.leaf.entries[0]
}
