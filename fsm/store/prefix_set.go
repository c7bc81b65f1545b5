package store

import "slices"

// A prefixSet holds the keys of one slot for the slot index of a keyspace.

// prefixSet is a copy-on-write multiset of the upper halves of key hashes, which is enough to find the keys in their
// keyspace. It is a trie whose leaves are unsorted, so an insertion is usually one append. Hashes are uniform, so the
// trie needs no balancing, however many keys share a slot.
type prefixSet struct {
	leaf     []uint32
	children *[1 << digitBits]prefixSet // nil in a leaf
	gen      uint32                     // The arrays of an older generation may be shared with a snapshot.
	n        uint32                     // the number of prefixes, with repetitions
}

const (
	// Bits is the length of a prefix.
	Bits      = 32
	digitBits = 4
	leafMax   = 256
)

// prefixOf returns the prefix of a hash.
func prefixOf(hash uint64) uint32 { return uint32(hash >> Bits) }

// digitOf selects the child of a node whose prefixes share their first depth bits.
func digitOf(prefix uint32, depth int) uint32 {
	return prefix << depth >> (Bits - digitBits)
}

func (s *prefixSet) unshare(gen uint32) {
	if s.gen == gen {
		return
	}
	s.gen, s.leaf = gen, slices.Clone(s.leaf)
	if s.children != nil {
		s.children = new(*s.children)
	}
}

func (s *prefixSet) add(prefix uint32, depth int, gen uint32) {
	s.unshare(gen)
	s.n++
	if s.children != nil {
		s.children[digitOf(prefix, depth)].add(prefix, depth+digitBits, gen)
		return
	}
	if s.leaf = append(s.leaf, prefix); len(s.leaf) == leafMax && depth < Bits {
		full := s.leaf
		s.leaf, s.children = nil, new([1 << digitBits]prefixSet)
		for _, p := range full {
			s.children[digitOf(p, depth)].add(p, depth+digitBits, gen)
		}
	}
}

func (s *prefixSet) remove(prefix uint32, depth int, gen uint32) {
	s.unshare(gen)
	s.n--
	if s.children != nil {
		child := &s.children[digitOf(prefix, depth)]
		child.remove(prefix, depth+digitBits, gen)
		if !inUse(*child) && !slices.ContainsFunc(s.children[:], inUse) {
			s.children = nil
		}
		return
	}
	last := len(s.leaf) - 1
	s.leaf[slices.Index(s.leaf, prefix)] = s.leaf[last]
	s.leaf = s.leaf[:last]
	if last == 0 {
		s.leaf = nil
	}
}

func inUse(s prefixSet) bool { return s.leaf != nil || s.children != nil }

// ascend sorts each leaf, because the shape of the trie and the order in a leaf differ between nodes.
func (s *prefixSet) ascend(from uint32, depth int, yield func(uint32) bool) bool {
	if s.children != nil {
		for i := int(digitOf(from, depth)); i < len(s.children); i, from = i+1, 0 {
			if !s.children[i].ascend(from, depth+digitBits, yield) {
				return false
			}
		}
		return true
	}
	sorted := append(make([]uint32, 0, leafMax), s.leaf...)
	slices.Sort(sorted)
	for _, prefix := range slices.Compact(sorted) {
		if prefix >= from && !yield(prefix) {
			return false
		}
	}
	return true
}

// Add adds a prefix. Arrays of another generation than gen are copied before they change.
func (s *prefixSet) Add(prefix, gen uint32) { s.add(prefix, 0, gen) }

// Remove removes one occurrence of a prefix that is in the set.
func (s *prefixSet) Remove(prefix, gen uint32) { s.remove(prefix, 0, gen) }

// Ascend yields the distinct prefixes that are not less than from, and returns false if yield did.
func (s *prefixSet) Ascend(from uint32, yield func(uint32) bool) bool {
	return s.ascend(from, 0, yield)
}

// Len returns the number of prefixes, with repetitions.
func (s *prefixSet) Len() int { return int(s.n) }

// At returns the prefix of a rank in ascending order. The rank must be less than Len.
func (s *prefixSet) At(rank int) uint32 {
	for s.children != nil {
		i := 0
		for ; rank >= s.children[i].Len(); i++ {
			rank -= s.children[i].Len()
		}
		s = &s.children[i]
	}
	sorted := append(make([]uint32, 0, leafMax), s.leaf...)
	slices.Sort(sorted)
	return sorted[rank]
}

// Empty reports whether the set holds no prefix, and so no memory.
func (s *prefixSet) Empty() bool { return !inUse(*s) }
