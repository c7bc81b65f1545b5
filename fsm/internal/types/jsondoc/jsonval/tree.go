package jsonval

import (
	"encoding/binary"
	"slices"
	"sort"
	"strings"
)

// cursor reads entries, which are values, or keys with values.
type cursor struct {
	enc   string
	refs  []Value // the values that tagRef stands for, in order
	keyed bool
}

func (c *cursor) more() bool { return c.enc != "" }

func (c *cursor) next() (key string, v Value) {
	if c.keyed {
		n, rest := cutUvarint(c.enc)
		key, c.enc = rest[:n], rest[n:]
	}
	if c.enc[0] == tagRef {
		v, c.enc, c.refs = c.refs[0], c.enc[1:], c.refs[1:]
		return key, v
	}
	n := encodedBytes(c.enc)
	v.enc, c.enc = c.enc[:n], c.enc[n:]
	return key, v
}

// find returns the value of a key and its rank, or a value of kind None. Every path with a name spends most of its
// time here, so it reads no more of the other entries than it needs to pass them.
func (c cursor) find(key string) (v Value, rank int) {
	refs := 0
	for enc := c.enc; enc != ""; rank++ {
		n, rest := cutUvarint(enc)
		have, value := rest[:n], rest[n:]
		// Neighbours mostly differ in their last bytes.
		if len(have) == len(key) && (n == 0 || have[n-1] == key[n-1]) && have == key {
			_, v = (&cursor{enc: value, refs: c.refs[refs:]}).next()
			return v, rank
		}
		switch tag := value[0]; {
		case tag >= tagShortString && tag < tagSmallInt:
			enc = value[1+tag-tagShortString:]
		case tag == tagRef:
			enc, refs = value[1:], refs+1
		default:
			enc = value[encodedBytes(value):]
		}
	}
	return Value{}, 0
}

func (c *cursor) skip(n int) {
	for range n {
		c.next()
	}
}

// before returns the entries of c that rest has passed.
func (c cursor) before(rest cursor) cursor {
	return cursor{c.enc[:len(c.enc)-len(rest.enc)], c.refs[:len(c.refs)-len(rest.refs)], c.keyed}
}

// run collects entries.
type run struct {
	enc  []byte
	refs []Value
}

func (r *run) addKey(prefix, name string) {
	r.enc = append(append(binary.AppendUvarint(r.enc, uint64(len(prefix)+len(name))), prefix...), name...)
}

func (r *run) addValue(v Value) {
	if v.Small() {
		r.enc = append(r.enc, v.enc...)
	} else {
		r.enc, r.refs = append(r.enc, tagRef), append(r.refs, v)
	}
}

func (r *run) cursor(keyed bool) cursor { return cursor{view(r.enc), r.refs, keyed} }

// tree is an immutable B-tree of entries that finds them by rank, and by key if those ascend. Its shape depends on its
// history.
type tree struct {
	count int
	first string  // the key of the first entry
	leaf  cursor  // unless there are kids
	kids  []*tree // of equal height
	// guides has an element for each kid. With it a search visits only the kid into which it descends.
	guides []guide
}

type guide struct {
	prefix uint64 // of the kid's first key
	before int    // the number of entries in earlier kids
}

// prefixOf returns the first bytes of a key as a number. If the prefixes of two keys differ, they tell their order.
func prefixOf(key string) uint64 {
	var b [8]byte
	copy(b[:], key)
	return binary.BigEndian.Uint64(b[:])
}

// A change copies one leaf and the nodes above it, and a search scans them.
const (
	leafBytesMax   = 1024
	leafEntriesMax = 128
	kidsMax        = 32
)

// newLeaf copies the parts.
func newLeaf(count int, parts ...cursor) *tree {
	bytes, refs := 0, 0
	for _, p := range parts {
		bytes, refs = bytes+len(p.enc), refs+len(p.refs)
	}
	r := run{make([]byte, 0, bytes), make([]Value, 0, refs)}
	for _, p := range parts {
		r.enc, r.refs = append(r.enc, p.enc...), append(r.refs, p.refs...)
	}
	t := &tree{count: count, leaf: r.cursor(parts[0].keyed)}
	c := t.leaf
	t.first, _ = c.next()
	return t
}

// appendLeaves copies count entries into leaves of similar size.
func appendLeaves(dst []*tree, c cursor, count int) []*tree {
	bytesGoal := len(c.enc)/(len(c.enc)/leafBytesMax+1) + 1
	entriesGoal := count/(count/leafEntriesMax+1) + 1
	for c.more() {
		start, n := c, 0
		for ; c.more() && n < entriesGoal && len(start.enc)-len(c.enc) < bytesGoal; n++ {
			c.next()
		}
		dst = append(dst, newLeaf(n, start.before(c)))
	}
	return dst
}

// leafWriter makes a tree of keyed entries that arrive one by one, without holding them twice.
type leafWriter struct {
	run    // the entries of the next leaf
	count  int
	leaves []*tree
}

// endEntry follows the key and the value of an entry.
func (w *leafWriter) endEntry() {
	// The leaves get some room, so that the first change of each does not split it.
	const bytesGoal, entriesGoal = leafBytesMax * 7 / 8, leafEntriesMax * 7 / 8
	if w.count++; w.count >= entriesGoal || len(w.enc) >= bytesGoal {
		w.flush()
	}
}

func (w *leafWriter) flush() {
	if w.count > 0 {
		w.leaves = append(w.leaves, newLeaf(w.count, w.cursor(true)))
		w.enc, w.refs, w.count = w.enc[:0], w.refs[:0], 0
	}
}

func (w *leafWriter) root() *tree {
	w.flush()
	return rootOf(w.leaves)
}

func newInner(kids []*tree) *tree {
	t := &tree{first: kids[0].first, kids: kids, guides: make([]guide, len(kids))}
	for i, k := range kids {
		t.guides[i] = guide{prefixOf(k.first), t.count}
		t.count += k.count
	}
	return t
}

// appendParents takes over kids, and puts them below nodes of similar size.
func appendParents(dst, kids []*tree) []*tree {
	if 0 < len(kids) && len(kids) <= kidsMax {
		return append(dst, newInner(kids))
	}
	for group := range slices.Chunk(kids, len(kids)/(len(kids)/kidsMax+1)+1) {
		dst = append(dst, newInner(slices.Clone(group)))
	}
	return dst
}

// rootOf returns one tree for nodes of equal height, or nil if there are none.
func rootOf(nodes []*tree) *tree {
	for len(nodes) > 1 {
		nodes = appendParents(nil, nodes)
	}
	if len(nodes) == 0 {
		return nil
	}
	t := nodes[0]
	for len(t.kids) == 1 {
		t = t.kids[0]
	}
	return t
}

// kidAt returns the index of the kid that has a rank, or of the last one, and the rank within it.
func (t *tree) kidAt(rank int) (i, within int) {
	for i < len(t.guides)-1 && rank >= t.guides[i+1].before {
		i++
	}
	return i, rank - t.guides[i].before
}

func (t *tree) at(rank int) (key string, v Value) {
	for t.kids != nil {
		i, within := t.kidAt(rank)
		t, rank = t.kids[i], within
	}
	c := t.leaf
	c.skip(rank)
	return c.next()
}

// leafOf returns the leaf in which a key is or would be, and the number of entries before that leaf.
func (t *tree) leafOf(key string) (leaf cursor, before int) {
	prefix := prefixOf(key)
	for t.kids != nil {
		guides, kids := t.guides[1:], t.kids[1:]
		i := sort.Search(len(guides), func(i int) bool {
			return guides[i].prefix > prefix || guides[i].prefix == prefix && kids[i].first > key
		})
		t, before = t.kids[i], before+t.guides[i].before
	}
	return t.leaf, before
}

// rankOf returns the rank that a key has or would have.
func (t *tree) rankOf(key string) int {
	c, rank := t.leafOf(key)
	for ; c.more(); rank++ {
		if have, _ := c.next(); have >= key {
			break
		}
	}
	return rank
}

// find returns the value of a key and its rank, or a value of kind None.
func (t *tree) find(key string) (v Value, rank int) {
	c, before := t.leafOf(key)
	if v, rank = c.find(key); v.Kind() == None {
		return v, 0
	}
	return v, before + rank
}

func (t *tree) each(from int, yield func(string, Value) bool) bool {
	if t.kids == nil {
		c := t.leaf
		for c.skip(from); c.more(); {
			if !yield(c.next()) {
				return false
			}
		}
		return true
	}
	for i, from := t.kidAt(from); i < len(t.kids); i, from = i+1, 0 {
		if !t.kids[i].each(from, yield) {
			return false
		}
	}
	return true
}

// replaced returns a tree with another value at a rank, and the value that was there. It is the short way for the most
// common change, and returns nil if the shape of the tree might have to change.
func (t *tree) replaced(rank int, v Value) (result *tree, old Value) {
	if t.kids == nil {
		return t.replacedInLeaf(rank, v)
	}
	i, within := t.kidAt(rank)
	kid, old := t.kids[i].replaced(within, v)
	if kid == nil {
		return nil, old
	}
	kids := slices.Clone(t.kids)
	kids[i] = kid
	return &tree{count: t.count, first: kids[0].first, kids: kids, guides: t.guides}, old
}

func (t *tree) replacedInLeaf(rank int, v Value) (result *tree, old Value) {
	leaf, rest := t.leaf, t.leaf
	rest.skip(rank)
	_, old = rest.next()
	switch size := len(leaf.enc) - len(old.enc) + len(v.enc); {
	case v.Small() != old.Small():
		return nil, old
	case !v.Small():
		leaf.refs = slices.Clone(leaf.refs)
		leaf.refs[len(leaf.refs)-len(rest.refs)-1] = v
	case size > len(leaf.enc) && size > leafBytesMax, size < len(leaf.enc) && size <= leafBytesMax/2:
		return nil, old
	default:
		leaf.enc = leaf.enc[:len(leaf.enc)-len(rest.enc)-len(old.enc)] + v.enc + rest.enc
		if size == len(v.enc) { // The sum of strings is then v.enc itself, which may lie in a buffer of the caller.
			leaf.enc = strings.Clone(leaf.enc)
		}
	}
	result = &tree{count: t.count, leaf: leaf}
	result.first, _ = leaf.next()
	return result, old
}

// spliced returns a tree with the n entries of add in place of those with ranks in [from, to), or nil if it is empty.
func (t *tree) spliced(from, to int, add cursor, n int) *tree {
	return rootOf(t.appendSpliced(nil, from, to, add, n))
}

// appendSpliced appends the nodes that replace t, which have its height.
func (t *tree) appendSpliced(dst []*tree, from, to int, add cursor, n int) []*tree {
	if t.kids == nil {
		return t.appendSplicedLeaf(dst, from, to, add, n)
	}
	first, within := t.kidAt(from)
	kids := append(make([]*tree, 0, len(t.kids)+1), t.kids[:first]...)
	i := first
	for left := to - from; i == first || left > 0; i++ {
		k := t.kids[i]
		gone := min(left, k.count-within)
		if gone < k.count || n > 0 {
			kids = k.appendSpliced(kids, within, within+gone, add, n)
		}
		left, within, add, n = left-gone, 0, cursor{keyed: add.keyed}, 0
	}
	changed := len(kids)
	kids = append(kids, t.kids[i:]...)
	for j := min(changed, len(kids)-1); j >= max(first, 1); j-- {
		if joined := join(kids[j-1], kids[j]); joined != nil {
			kids = slices.Replace(kids, j-1, j+1, joined)
		}
	}
	return appendParents(dst, kids)
}

func (t *tree) appendSplicedLeaf(dst []*tree, from, to int, add cursor, n int) []*tree {
	tail := t.leaf
	tail.skip(from)
	head := t.leaf.before(tail)
	tail.skip(to - from)
	count := t.count - (to - from) + n
	if count == 0 {
		return dst
	}
	whole := newLeaf(count, head, add, tail)
	if len(whole.leaf.enc) <= leafBytesMax && count <= leafEntriesMax {
		return append(dst, whole)
	}
	return appendLeaves(dst, whole.leaf, count)
}

// join returns one node for two neighbours that fill at most half of it, or nil. This keeps removals from leaving many
// small nodes behind.
func join(a, b *tree) *tree {
	switch {
	case a.kids != nil && len(a.kids)+len(b.kids) <= kidsMax/2:
		return newInner(slices.Concat(a.kids, b.kids))
	case a.kids == nil && a.count+b.count <= leafEntriesMax/2 && len(a.leaf.enc)+len(b.leaf.enc) <= leafBytesMax/2:
		return newLeaf(a.count+b.count, a.leaf, b.leaf)
	}
	return nil
}
