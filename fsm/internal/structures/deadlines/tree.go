package deadlines

// subtree is a leaf or an inner node, with the number of its entries. Only an empty root is neither.
type subtree struct {
	leaf  *run
	inner *inner
	count int
}

// inner has one more child than bounds. No entry of child i is greater than bound i, and none of child i+1 is less.
type inner struct {
	bounds   run
	children [runEntriesMax + 1]subtree
}

// mergeEntriesMax is the combined size up to which two neighbours merge. It is low enough to avoid an immediate split.
const mergeEntriesMax = runEntriesMax * 3 / 4

func newLeaf(entries []Entry, gen uint64) subtree {
	leaf := &run{gen: gen}
	leaf.set(entries)
	return subtree{leaf: leaf, count: len(entries)}
}

func newInner(children []subtree, bounds []Entry, gen uint64) subtree {
	t := subtree{inner: &inner{bounds: run{gen: gen}}}
	t.inner.bounds.set(bounds)
	for i, child := range children {
		t.inner.children[i] = child
		t.count += child.count
	}
	return t
}

func (t *subtree) run() *run {
	if t.leaf != nil {
		return t.leaf
	}
	return &t.inner.bounds
}

// size returns the length of the node's run. It does not touch a leaf, which is unlikely to be in the cache.
func (t *subtree) size() int {
	if t.leaf != nil {
		return t.count
	}
	return t.inner.bounds.n
}

// unshare clones the node if a copy may share it.
func (t *subtree) unshare(gen uint64) {
	if t.run().gen == gen {
		return
	}
	if t.leaf != nil {
		t.leaf = new(*t.leaf)
	} else {
		t.inner = new(*t.inner)
	}
	t.run().gen = gen
}

// addToRoot splits full nodes on its way down, so that each parent has room for one more child.
func (t *subtree) addToRoot(e Entry, gen uint64) {
	if t.count == 0 {
		*t = newLeaf(nil, gen)
	}
	if t.size() == runEntriesMax {
		*t = newInner([]subtree{*t}, nil, gen)
	}
	for {
		t.unshare(gen)
		t.count++
		if t.leaf != nil {
			t.leaf.insert(t.leaf.search(e), e)
			return
		}
		n := t.inner
		i := n.bounds.search(e)
		if n.children[i].size() == runEntriesMax {
			n.split(i, gen)
			i = n.bounds.search(e)
		}
		t = &n.children[i]
	}
}

// split halves a full child.
func (n *inner) split(i int, gen uint64) {
	const half = firstStep
	left := &n.children[i]
	left.unshare(gen)
	entries := left.run().used()
	bound := entries[half-1]
	var right subtree
	if left.leaf != nil {
		right = newLeaf(entries[half:], gen)
		left.leaf.set(entries[:half])
	} else {
		right = newInner(left.inner.children[half:], entries[half:], gen)
		clear(left.inner.children[half:])
		left.inner.bounds.set(entries[:half-1])
	}
	left.count -= right.count
	copy(n.children[i+2:], n.children[i+1:n.bounds.n+1])
	n.children[i+1] = right
	n.bounds.insert(i, bound)
}

func (t *subtree) removeFromRoot(e Entry, gen uint64) {
	if t.count == 0 || !t.remove(e, gen) {
		return
	}
	for t.inner != nil && t.size() == 0 {
		*t = t.inner.children[0]
	}
	if t.count == 0 {
		*t = subtree{}
	}
}

func (t *subtree) remove(e Entry, gen uint64) (found bool) {
	t.unshare(gen)
	r := t.run()
	i := r.search(e)
	holds := func(i int) bool { return i < r.n && r.entries[i] == e }
	if t.leaf != nil {
		if !holds(i) {
			return false
		}
		r.delete(i)
		t.count--
		return true
	}
	for ; !t.inner.children[i].remove(e, gen); i++ {
		if !holds(i) { // An entry that equals a bound may be on either side of it.
			return false
		}
	}
	t.count--
	t.inner.shrink(i, gen)
	return true
}

// shrink drops a child that has become empty, or merges a small one with a neighbour.
func (n *inner) shrink(i int, gen uint64) {
	size := n.children[i].size()
	switch {
	case n.bounds.n == 0 || size > runEntriesMax/2:
	case n.children[i].count == 0:
		n.drop(i)
	case i > 0 && size+n.children[i-1].size() <= mergeEntriesMax:
		n.merge(i-1, gen)
	case i < n.bounds.n && size+n.children[i+1].size() <= mergeEntriesMax:
		n.merge(i, gen)
	}
}

// merge moves the contents of child i+1 into child i.
func (n *inner) merge(i int, gen uint64) {
	left, right := &n.children[i], &n.children[i+1]
	left.unshare(gen)
	if left.inner != nil {
		copy(left.inner.children[left.size()+1:], right.inner.children[:right.size()+1])
		left.inner.bounds.append(n.bounds.entries[i])
	}
	left.run().append(right.run().used()...)
	left.count += right.count
	n.drop(i + 1)
}

// drop removes a child and the bound before it. The first child has none, and loses the one after it.
func (n *inner) drop(i int) {
	last := n.bounds.n
	copy(n.children[i:], n.children[i+1:last+1])
	n.children[last] = subtree{}
	n.bounds.delete(max(i-1, 0))
}

// ascend returns false if yield did.
func (t *subtree) ascend(from Entry, yield func(Entry) bool) bool {
	r := t.run()
	first := r.search(from)
	if t.leaf != nil {
		for _, e := range r.entries[first:r.n] {
			if !yield(e) {
				return false
			}
		}
		return true
	}
	for i := first; i <= r.n; i++ {
		if !t.inner.children[i].ascend(from, yield) {
			return false
		}
	}
	return true
}

// prefetchEntriesMin is the smallest index that is prefetched. A smaller one mostly stays in the cache.
const prefetchEntriesMin = 1 << 15

const entriesPerCacheLine = 4

// prefetch loads the nodes that some changes will touch, like exthash.Table.Prefetch. Each loop takes all searches one
// step further. The result only keeps the compiler from removing the loads.
//
//go:noinline
func prefetch(root *subtree, changes []change) (sum int64) {
	var at [queueChangesMax]subtree
	for i := range changes {
		at[i] = *root
	}
	for at[0].inner != nil { // All leaves have the same depth.
		var child [queueChangesMax]int
		for step := firstStep; step > 0; step >>= 1 {
			for i := range changes {
				child[i] += step & -at[i].inner.bounds.entries[child[i]+step-1].below(changes[i].Entry)
			}
		}
		for i := range changes {
			sum += int64(at[i].inner.bounds.n)
			at[i] = at[i].inner.children[child[i]]
		}
	}
	// The first loop overlaps the translations of the addresses, which in a virtual machine take longer than the loads.
	for _, t := range at[:len(changes)] {
		sum += int64(t.leaf.n)
	}
	for _, t := range at[:len(changes)] {
		for i := entriesPerCacheLine - 1; i < t.count; i += entriesPerCacheLine {
			sum += t.leaf.entries[i].At
		}
	}
	return sum
}
