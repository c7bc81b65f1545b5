package dict

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
)

// builtWidth is the number of entries or children in a node that BigOf makes. It leaves room for additions.
const builtWidth = splitAt * 3 / 4

// BigOf returns a big Dict of the entries, several times as fast as Add would. Of equal names the first one counts.
// BigOf replaces the long strings in entries by the Dict's own copies, so that the caller can share them.
func BigOf[V listpack.Value](entries []Entry[V]) Dict[V] {
	// A sort key is the upper half of an entry's hash, followed by the entry's index. Plain numbers sort fastest.
	sortKeys := make([]uint64, len(entries))
	for i, e := range entries {
		if !isShort(e.Name, e.Value) {
			entries[i] = cloneEntry(e.Name, e.Value)
		}
		sortKeys[i] = keyOf(e.Name).hash&^math.MaxUint32 | uint64(i)
	}
	slices.Sort(sortKeys)

	// Half a hash may not tell which of two entries comes first. Those few are added one by one in the end.
	var tied []uint32
	distinct := sortKeys[:0]
	for _, k := range sortKeys {
		if len(distinct) > 0 && k>>32 == distinct[len(distinct)-1]>>32 {
			tied = append(tied, uint32(k))
		} else {
			distinct = append(distinct, k)
		}
	}

	d := Dict[V]{big: newTree[V]()}
	var level []branch[V]
	for part := range slices.Chunk(distinct, builtWidth) {
		level = append(level, d.big.newLeaf(entries, part))
	}
	for len(level) > 1 {
		level = parentsOf(level)
	}
	if len(level) == 1 {
		d.big.subtree = level[0].subtree
	}
	for _, i := range tied {
		d.Add(entries[i].Name, entries[i].Value)
	}
	return d
}

// newLeaf returns a leaf with the entries of some sort keys, and counts their strings as part of t.
func (t *tree[V]) newLeaf(entries []Entry[V], sortKeys []uint64) branch[V] {
	bytes, long := 0, 0
	for _, k := range sortKeys {
		if e := entries[uint32(k)]; isShort(e.Name, e.Value) {
			bytes += listpack.EncodedBytes(e.Name, e.Value)
		} else {
			long++
		}
	}
	n := &node[V]{owner: t.id}
	n.repack(bytes)
	n.refs, n.long = slices.Grow(n.refs, len(sortKeys)), slices.Grow(n.long, long)
	for i, k := range sortKeys {
		e := entries[uint32(k)]
		n.insert(i, keyOf(e.Name).hash, e.Name, e.Value)
		t.texts.add(1, textsOf(e.Name, e.Value))
	}
	return branch[V]{key{hash: sortKeys[0] &^ math.MaxUint32}, subtree[V]{len(sortKeys), n}}
}

// parentsOf returns the level of a tree above the given one.
func parentsOf[V listpack.Value](level []branch[V]) (parents []branch[V]) {
	for children := range slices.Chunk(level, builtWidth) {
		parent := branch[V]{low: children[0].low}
		parent.node = &node[V]{owner: children[0].owner, children: slices.Clone(children)}
		for _, child := range children {
			parent.count += child.count
		}
		parents = append(parents, parent)
	}
	return parents
}
