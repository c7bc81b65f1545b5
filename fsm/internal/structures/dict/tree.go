package dict

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
)

// A node splits when it has splitAt entries or children. Neighbours merge when they have mergeAt together.
const (
	splitAt = 64
	mergeAt = 40
)

// key orders the entries. Ties between hashes are broken by name, so crafted collisions cannot unbalance the tree.
type key struct {
	hash uint64
	name string
}

// hashMask is a variable so that tests can provoke collisions.
var hashMask = ^uint64(0)

func keyOf(name string) key { return key{xxhash.Sum64String(name) & hashMask, name} }

func (k key) less(o key) bool { return k.hash < o.hash || k.hash == o.hash && k.name < o.name }

// tree is a copy-on-write B+ tree that counts the entries of each subtree. Its shape differs between the nodes of a
// cluster and affects no result.
type tree[V listpack.Value] struct {
	subtree[V]
	id    uint64 // Nodes with another owner may be shared with a copy.
	texts Texts
}

var lastTreeID atomic.Uint64

type subtree[V listpack.Value] struct {
	count int
	*node[V]
}

// branch is a subtree below the root.
type branch[V listpack.Value] struct {
	low key // separates it from the previous child; unused in a first child
	subtree[V]
}

type node[V listpack.Value] struct {
	owner    uint64
	children []branch[V] // nil in a leaf
	leaf[V]
}

func newTree[V listpack.Value]() *tree[V] {
	return &tree[V]{subtree: subtree[V]{node: new(node[V])}}
}

func (t *tree[V]) copy() *tree[V] {
	t.id = lastTreeID.Add(1)
	return &tree[V]{t.subtree, lastTreeID.Add(1), t.texts}
}

func (n *node[V]) width() int { return len(n.children) + len(n.refs) }

// childFor returns the position of the child that covers k.
func (n *node[V]) childFor(k key) int {
	i := 1
	for end := len(n.children); i < end; {
		if mid := (i + end) / 2; k.less(n.children[mid].low) {
			end = mid
		} else {
			i = mid + 1
		}
	}
	return i - 1
}

func (n *node[V]) get(k key) (v V, ok bool) {
	for n.children != nil {
		n = n.children[n.childFor(k)].node
	}
	i, ok := n.find(k)
	if ok {
		_, v = n.entry(i)
	}
	return v, ok
}

func (n *node[V]) at(rank int) (name string, v V) {
	for n.children != nil {
		i := 0
		for ; rank >= n.children[i].count; i++ {
			rank -= n.children[i].count
		}
		n = n.children[i].node
	}
	return n.entry(rank)
}

// rank counts the entries that are less than k.
func (n *node[V]) rank(k key) (rank int) {
	for n.children != nil {
		i := n.childFor(k)
		for before := range i {
			rank += n.children[before].count
		}
		n = n.children[i].node
	}
	within, _ := n.find(k)
	return rank + within
}

// ascend yields the entries that are not less than from, and returns false if yield did.
func (n *node[V]) ascend(from key, yield func(string, V) bool) bool {
	for i := n.childFor(from); i < len(n.children); i++ {
		if !n.children[i].ascend(from, yield) {
			return false
		}
	}
	for i, _ := n.find(from); i < len(n.refs); i++ {
		if !yield(n.entry(i)) {
			return false
		}
	}
	return true
}

// modify calls change with the leaf that covers k, and then rebalances the tree. change may add or remove one entry.
func (t *tree[V]) modify(k key, change func(*leaf[V])) {
	t.descend(t.id, k, change)
	if t.width() >= splitAt {
		left, right := t.split(key{})
		t.node = &node[V]{owner: t.id, children: []branch[V]{left, right}}
	}
	for len(t.children) == 1 {
		t.node = t.children[0].node
	}
}

// descend is modify for a subtree, whose own width it leaves to the caller. It returns the change of the count.
func (s *subtree[V]) descend(owner uint64, k key, change func(*leaf[V])) (added int) {
	s.unshare(owner)
	if s.children == nil {
		change(&s.leaf)
		added, s.count = len(s.refs)-s.count, len(s.refs)
		return added
	}
	i := s.childFor(k)
	child := &s.children[i]
	added = child.descend(owner, k, change)
	s.count += added
	switch {
	case child.width() >= splitAt:
		left, right := child.split(child.low)
		s.children = slices.Replace(s.children, i, i+1, left, right)
	case child.count == 0:
		s.children = slices.Delete(s.children, i, i+1)
	case added < 0 && child.width() <= mergeAt/2 && len(s.children) > 1:
		s.merge(max(i-1, 0))
	}
	return added
}

func (s *subtree[V]) unshare(owner uint64) {
	if s.owner != owner {
		s.node = &node[V]{owner, slices.Clone(s.children), s.clone()}
	}
}

// split returns the halves of a subtree whose separator is low.
func (s *subtree[V]) split(low key) (left, right branch[V]) {
	left.low, left.node, right.node = low, &node[V]{owner: s.owner}, &node[V]{owner: s.owner}
	half := s.width() / 2
	if s.children != nil {
		left.children, right.children = slices.Clone(s.children[:half]), slices.Clone(s.children[half:])
		right.low = right.children[0].low
		for _, child := range left.children {
			left.count += child.count
		}
	} else {
		left.extend(&s.leaf, s.refs[:half])
		right.extend(&s.leaf, s.refs[half:])
		left.count, right.low = half, separator(s.key(half-1), s.key(half))
	}
	right.count = s.count - left.count
	return left, right
}

// separator returns a key above a and not above b that keeps no buffer alive.
func separator(a, b key) key {
	if a.hash < b.hash {
		return key{hash: b.hash}
	}
	return key{b.hash, strings.Clone(b.name)}
}

// merge joins the children at i and i+1 if they are small.
func (n *node[V]) merge(i int) {
	left, right := &n.children[i], n.children[i+1]
	if left.width()+right.width() > mergeAt {
		return
	}
	left.unshare(n.owner)
	if left.children == nil {
		left.extend(&right.leaf, right.refs)
	} else {
		first := len(left.children)
		left.children = append(left.children, right.children...)
		left.children[first].low = right.low
	}
	left.count += right.count
	n.children = slices.Delete(n.children, i+1, i+2)
}
