package zset

import (
	"slices"
	"sort"
	"sync/atomic"
)

// A node splits when it has splitAt entries or children. Neighbours merge when they have mergeAt together.
const (
	splitAt = 64
	mergeAt = 40
)

// order is a copy-on-write B+ tree of distinct entries that counts those of each subtree. Its shape differs between the
// nodes of a cluster and affects no result.
type order struct {
	subtree
	id uint64 // Nodes with another owner may be shared with a copy.
}

var lastOrderID atomic.Uint64

type subtree struct {
	// first is the least entry. Unlike a separator it never outlives that entry, whose member may be huge.
	first Entry
	count int
	*node
}

type node struct {
	owner    uint64
	children []subtree // nil in a leaf; none is empty
	leaf
}

func newOrder() *order { return &order{subtree: subtree{node: new(node)}} }

func (o *order) copy() *order {
	o.id = lastOrderID.Add(1)
	return &order{o.subtree, lastOrderID.Add(1)}
}

func (n *node) width() int { return len(n.children) + len(n.slots) }

// childFor returns the position of the child in which e belongs.
func (n *node) childFor(e Entry) int {
	i := 1
	for end := len(n.children); i < end; {
		if mid := (i + end) / 2; less(e, n.children[mid].first) {
			end = mid
		} else {
			i = mid + 1
		}
	}
	return i - 1
}

// childAt returns the position of the child that has a rank, and the rank within that child.
func (n *node) childAt(rank int) (i, within int) {
	for ; rank >= n.children[i].count; i++ {
		rank -= n.children[i].count
	}
	return i, rank
}

func (n *node) at(rank int) Entry {
	for n.children != nil {
		var i int
		i, rank = n.childAt(rank)
		n = n.children[i].node
	}
	return n.entry(rank)
}

// rank counts the entries that are less than e.
func (n *node) rank(e Entry) (rank int) {
	for n.children != nil {
		i := n.childFor(e)
		for before := range i {
			rank += n.children[before].count
		}
		n = n.children[i].node
	}
	return rank + n.search(e)
}

// firstScore counts the entries whose score does not satisfy match, which must be false up to some score and true
// after it.
func (n *node) firstScore(match func(score float64) bool) (rank int) {
	for n.children != nil {
		i := sort.Search(len(n.children)-1, func(i int) bool { return match(n.children[i+1].first.Score) })
		for before := range i {
			rank += n.children[before].count
		}
		n = n.children[i].node
	}
	return rank + sort.Search(len(n.slots), func(i int) bool { return match(n.slots[i].score) })
}

// walk yields entries from a valid rank on, upward if step is 1 and downward if it is -1. It returns false if yield
// did.
func (n *node) walk(rank, step int, yield func(Entry) bool) bool {
	if n.children == nil {
		for ; rank >= 0 && rank < len(n.slots); rank += step {
			if !yield(n.entry(rank)) {
				return false
			}
		}
		return true
	}
	i, rank := n.childAt(rank)
	for n.children[i].walk(rank, step, yield) {
		i += step
		if i < 0 || i == len(n.children) {
			return true
		}
		rank = 0
		if step < 0 {
			rank = n.children[i].count - 1
		}
	}
	return false
}

// add inserts an entry that is not there yet. It retains a long member.
func (o *order) add(e Entry) {
	o.addBelow(o.id, e)
	if o.width() >= splitAt {
		left, right := o.split()
		o.node = &node{owner: o.id, children: []subtree{left, right}}
		o.refreshFirst()
	}
}

// addBelow is add for a subtree, whose own width it leaves to the caller.
func (s *subtree) addBelow(owner uint64, e Entry) {
	s.unshare(owner)
	if s.children == nil {
		s.insert(s.search(e), e)
	} else {
		i := s.childFor(e)
		s.children[i].addBelow(owner, e)
		if s.children[i].width() >= splitAt {
			left, right := s.children[i].split()
			s.children = slices.Replace(s.children, i, i+1, left, right)
		}
	}
	s.count++
	s.refreshFirst()
}

// removeAt removes and returns the entry of a valid rank.
func (o *order) removeAt(rank int) Entry {
	e := o.removeBelow(o.id, rank)
	for len(o.children) == 1 {
		o.node = o.children[0].node
	}
	return e
}

func (s *subtree) removeBelow(owner uint64, rank int) (e Entry) {
	s.unshare(owner)
	if s.children == nil {
		e = s.entry(rank)
		s.remove(rank)
	} else {
		i, within := s.childAt(rank)
		child := &s.children[i]
		e = child.removeBelow(owner, within)
		switch {
		case child.count == 0:
			s.children = slices.Delete(s.children, i, i+1)
		case child.width() <= mergeAt/2 && len(s.children) > 1:
			s.merge(max(i-1, 0))
		}
	}
	s.count--
	s.refreshFirst()
	return e
}

// refreshFirst follows every change, also of another entry, so that first keeps no former buffer of its leaf alive.
func (s *subtree) refreshFirst() {
	switch {
	case s.count == 0:
		s.first = Entry{}
	case s.children == nil:
		s.first = s.entry(0)
	default:
		s.first = s.children[0].first
	}
}

func (s *subtree) unshare(owner uint64) {
	if s.owner != owner {
		s.node = &node{owner, slices.Clone(s.children), s.clone()}
	}
}

func (n *node) split() (left, right subtree) {
	half := n.width() / 2
	return n.part(0, half), n.part(half, n.width())
}

// part returns a new subtree with the entries or children at positions [from, to).
func (n *node) part(from, to int) subtree {
	s := subtree{node: &node{owner: n.owner}}
	if n.children == nil {
		s.extend(&n.leaf, n.slots[from:to])
		s.count = to - from
	} else {
		s.children = slices.Clone(n.children[from:to])
		for _, child := range s.children {
			s.count += child.count
		}
	}
	s.refreshFirst()
	return s
}

// merge joins the children at i and i+1 if they are small.
func (n *node) merge(i int) {
	left, right := &n.children[i], n.children[i+1]
	if left.width()+right.width() > mergeAt {
		return
	}
	left.unshare(n.owner)
	if left.children == nil {
		left.extend(&right.leaf, right.slots)
	} else {
		left.children = append(left.children, right.children...)
	}
	left.count += right.count
	left.refreshFirst()
	n.children = slices.Delete(n.children, i+1, i+2)
}
