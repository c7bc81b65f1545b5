package zset

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
)

// builtWidth is the number of entries or children in a node that BigOf makes. It leaves room for additions.
const builtWidth = splitAt * 3 / 4

// BigOf returns a big set with copies of the entries, several times as fast as Append would. ok is false unless there
// are entries, they are in order, and their members differ.
func BigOf(entries []Entry) (s Set, ok bool) {
	if len(entries) == 0 || !slices.IsSortedFunc(entries, Compare) {
		return Set{}, false
	}
	shared := make([]dict.Entry[float64], len(entries))
	for i, e := range entries {
		shared[i] = dict.Entry[float64]{Name: e.Member, Value: e.Score}
	}
	scores := dict.BigOf(shared)
	if scores.Len() < len(entries) {
		return Set{}, false
	}
	var level []subtree
	for part := range slices.Chunk(shared, builtWidth) {
		level = append(level, leafOf(part))
	}
	for len(level) > 1 {
		level = parentsOf(level)
	}
	return Set{order: &order{subtree: level[0]}, scores: scores}, true
}

// leafOf returns a leaf of some entries that are in order. It retains their long members.
func leafOf(entries []dict.Entry[float64]) subtree {
	bytes, long := 0, 0
	for _, e := range entries {
		if isLong(e.Name) {
			long++
		} else {
			bytes += len(e.Name)
		}
	}
	s := subtree{count: len(entries), node: new(node)}
	s.repack(bytes)
	s.slots, s.long = slices.Grow(s.slots, len(entries)), slices.Grow(s.long, long)
	for i, e := range entries {
		s.insert(i, Entry{e.Name, e.Value})
	}
	s.refreshFirst()
	return s
}

// parentsOf returns the level of a tree above the given one.
func parentsOf(level []subtree) (parents []subtree) {
	for children := range slices.Chunk(level, builtWidth) {
		parent := subtree{first: children[0].first, node: &node{children: slices.Clone(children)}}
		for _, child := range children {
			parent.count += child.count
		}
		parents = append(parents, parent)
	}
	return parents
}
