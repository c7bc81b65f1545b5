// Package keyusage sums up the memory of keys by the prefixes of their names, for redoubt usage and the console
// (docs/adr/0080). A Tree takes keys one by one or from a server, and has a bounded size whatever their names are. It
// may move a small prefix under a wildcard, but never drops a key. A Tree belongs to one goroutine at a time.
package keyusage

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	nodesMax     = 40_000
	nameBytesMax = 1000 // that are kept of a large key's name
	// LargestMax is the number of largest keys that a Tree remembers.
	LargestMax = 100
	// More than siblingsMax names in one place are taken for ids, like those of "user:alice" and "user:bob". One of
	// them keeps its name if it has namedShare of their parent's bytes. While keys are still coming, candidateShare
	// is enough.
	siblingsMax    = 64
	namedShare     = 0.02
	candidateShare = 0.002
)

// Key is one measured key.
type Key struct {
	DB      int    `json:"db"`
	Name    string `json:"key"`
	Clipped bool   `json:"clipped,omitempty"` // Name is only the beginning.
	Type    string `json:"type"`
	Bytes   int64  `json:"bytes"`
	Expires bool   `json:"has_ttl"`
}

// tally sums up keys. Its figures are fractions because a key of a sample stands for several.
type tally struct {
	bytes, keys, persistentBytes float64
	bytesByType                  map[string]float64
	// The earlier side of a comparison shares the tree with the later one, so that both are folded alike.
	bytesBefore, keysBefore float64
	measured                int64 // the keys that were seen, on both sides
}

func (t *tally) add(o tally) {
	t.bytes += o.bytes
	t.keys += o.keys
	t.persistentBytes += o.persistentBytes
	t.bytesBefore += o.bytesBefore
	t.keysBefore += o.keysBefore
	t.measured += o.measured
	for name, bytes := range o.bytesByType {
		t.addType(name, bytes)
	}
}

func (t *tally) addKey(k Key, weight float64) {
	bytes := weight * float64(k.Bytes)
	t.bytes += bytes
	t.keys += weight
	t.measured++
	if !k.Expires {
		t.persistentBytes += bytes
	}
	t.addType(k.Type, bytes)
}

func (t *tally) addType(name string, bytes float64) {
	if t.bytesByType == nil {
		t.bytesByType = map[string]float64{}
	}
	t.bytesByType[name] += bytes
}

func (t *tally) scale(weight float64) {
	t.bytes *= weight
	t.keys *= weight
	t.persistentBytes *= weight
	for name := range t.bytesByType {
		t.bytesByType[name] *= weight
	}
}

// size is the bytes of the larger side.
func (t *tally) size() float64 { return max(t.bytes, t.bytesBefore) }

// node is a prefix. If it has children, its tally is the sum of theirs.
type node struct {
	tally
	children map[level]*node
	// tookSiblings is set on a wildcard whose siblings were too many, so that later ones are treated alike.
	tookSiblings bool
}

func (n *node) child(l level) *node {
	if n.children == nil {
		n.children = map[level]*node{}
	}
	if n.children[l] == nil {
		n.children[l] = &node{}
	}
	return n.children[l]
}

func (n *node) merge(o *node) {
	n.add(o.tally)
	n.tookSiblings = n.tookSiblings || o.tookSiblings
	for l, c := range o.children {
		n.child(l).merge(c)
	}
}

// walk visits a node before its children, which visit may change.
func (n *node) walk(visit func(*node)) {
	visit(n)
	for _, c := range n.children {
		c.walk(visit)
	}
}

func (n *node) count() (nodes int) {
	n.walk(func(*node) { nodes++ })
	return nodes
}

// foldSiblings merges children that are too many into a wildcard, except those with the given share of the bytes.
// Each separator counts by itself, so that many keys without a prefix do not hide the few prefixes beside them.
func (n *node) foldSiblings(share float64) {
	bySeparator := map[string][]level{}
	for l := range n.children {
		if l.text != wildcard {
			bySeparator[l.separator] = append(bySeparator[l.separator], l)
		}
	}
	for separator, siblings := range bySeparator {
		anyName := level{wildcard, separator}
		wereTooMany := n.children[anyName] != nil && n.children[anyName].tookSiblings
		if len(siblings) <= siblingsMax && !wereTooMany {
			continue
		}
		for _, l := range siblings {
			if c := n.children[l]; c.size() < share*n.size() {
				into := n.child(anyName)
				into.merge(c)
				into.tookSiblings = true
				delete(n.children, l)
			}
		}
		n.releaseRoom()
	}
}

// prune replaces the children of at most the given size with one that has no children.
func (n *node) prune(size float64) {
	for l, c := range n.children {
		if l != remainder && c.size() <= size {
			n.child(remainder).add(c.tally)
			delete(n.children, l)
		}
	}
	n.releaseRoom()
}

// releaseRoom is needed because a map keeps the room of its deleted entries.
func (n *node) releaseRoom() { n.children = maps.Collect(maps.All(n.children)) }

// Tree holds the sums of keys.
type Tree struct {
	Source
	separators string
	root       node
	nodes      int
	largest    []largeKey // the largest first
}

// largeKey is not yet counted in the nodes, because its weight in a sample depends on the other large keys.
type largeKey struct {
	Key
	levels []level
	weight float64
}

// NewTree returns an empty tree in which each of the separators ends a level.
func NewTree(separators string) *Tree { return &Tree{separators: separators} }

// Add counts a key.
func (t *Tree) Add(k Key) {
	t.Measured++
	levels := split(k.Name, t.separators)
	if len(k.Name) > nameBytesMax {
		cut := nameBytesMax // A cut within a character would make the name look binary.
		for cut > nameBytesMax-utf8.UTFMax && !utf8.RuneStart(k.Name[cut]) {
			cut--
		}
		k.Name, k.Clipped = strings.Clone(k.Name[:cut]), true
	}
	t.rank(largeKey{k, levels, 1})
}

func (t *Tree) rank(k largeKey) {
	at, _ := slices.BinarySearchFunc(t.largest, k, func(a, b largeKey) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name), cmp.Compare(a.DB, b.DB))
	})
	t.largest = slices.Insert(t.largest, at, k)
	if len(t.largest) > LargestMax {
		t.insert(t.largest[LargestMax])
		t.largest = t.largest[:LargestMax]
	}
}

func (t *Tree) insert(k largeKey) {
	n := &t.root
	n.addKey(k.Key, k.weight)
	for _, l := range k.levels {
		if n = n.child(l); n.measured == 0 {
			t.nodes++
		}
		n.addKey(k.Key, k.weight)
	}
	t.shrink()
}

// shrink halves a tree that has too many nodes. If folding is not enough, the smallest prefixes lose their names.
func (t *Tree) shrink() {
	if t.nodes <= nodesMax {
		return
	}
	t.root.walk(func(n *node) { n.foldSiblings(candidateShare) })
	for size := t.root.size() / nodesMax; t.root.count() > nodesMax/2; size *= 2 {
		t.root.walk(func(n *node) { n.prune(size) })
	}
	t.nodes = t.root.count()
}

// merge adds the keys of another database or shard.
func (t *Tree) merge(o *Tree) {
	t.Sampled = t.Sampled || o.Sampled
	t.Measured += o.Measured
	t.Unreadable += o.Unreadable
	t.root.merge(&o.root)
	t.nodes = t.root.count()
	t.shrink()
	for _, k := range o.largest {
		t.rank(k)
	}
}

// extrapolate lets each key of a sample stand for several. An outlier stands only for itself: one huge queue that
// happens to be in the sample is no sign of a hundred more.
func (t *Tree) extrapolate(weight float64) {
	const outlierShare, peerRatio = 0.01, 4
	t.Sampled = true
	for i, k := range t.largest {
		isPeer := func(o largeKey) bool {
			isAboutAsLarge := max(o.Bytes, k.Bytes) <= peerRatio*min(o.Bytes, k.Bytes)
			return o.Name != k.Name && isAboutAsLarge && areSiblings(o.levels, k.levels)
		}
		if float64(k.Bytes) < outlierShare*t.root.bytes || slices.ContainsFunc(t.largest, isPeer) {
			t.largest[i].weight = weight
		}
	}
	t.root.walk(func(n *node) { n.scale(weight) })
}

// areSiblings reports whether two names have the same first level and as many levels.
func areSiblings(a, b []level) bool { return len(a) == len(b) && a[0] == b[0] }
