package revert

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
)

// recordedKeysMax limits the number of key ids in ties.record, which lists the keys of each write to several keys. At
// 4 bytes for each id, that is 128 MiB. If the window needs more, the list is dropped. The groups are still exact
// then, but the plan cannot look for keys that many writes share, and so suggests no --ignore.
const recordedKeysMax = 32 << 20

// keyID is the number of a key that is tied to another key. The numbers begin at 1, and 0 stands for any key without
// ties.
type keyID int32

// forest is a union-find structure, in which each tree is one group of tied keys. f[id] is the parent of the key id,
// and the root of a tree is its own parent.
type forest []keyID

func (f forest) root(id keyID) keyID {
	for f[id] != id {
		f[id] = f[f[id]]
		id = f[id]
	}
	return id
}

func (f forest) join(a, b keyID) { f[f.root(b)] = f.root(a) }

// The type ties knows which keys were written together.
type ties struct {
	ids    map[fsm.ChangedKey]keyID
	keys   []fsm.ChangedKey // by id
	groups forest
	// The field record lists the writes that tie keys, so that the groups can be formed again without some keys. Each
	// write appears as the ids of its keys, followed by a 0. If the record would reach recordedKeysMax, it becomes nil
	// for good, and overflowed is set.
	record     []keyID
	overflowed bool
	swaps      []swap
}

// swap is a SWAPDB of the databases a and b. The field recorded is the length that the list of writes, ties.record, had
// at that moment. So it says which writes came before the swap.
type swap struct{ a, b, recorded int }

func newTies() *ties {
	return &ties{ids: map[fsm.ChangedKey]keyID{}, keys: []fsm.ChangedKey{{}}, groups: forest{0}}
}

// id returns the number of a key, and assigns the next free number if the key has none yet.
func (t *ties) id(key fsm.ChangedKey) keyID {
	id := t.ids[key]
	if id == 0 {
		id = keyID(len(t.keys))
		t.ids[key] = id
		t.keys = append(t.keys, key)
		t.groups = append(t.groups, id)
	}
	return id
}

// addWrite ties the keys of one write to each other. A key may appear more than once in keys. A write to a single key
// ties nothing, and is not recorded.
func (t *ties) addWrite(keys []fsm.ChangedKey) {
	if !slices.ContainsFunc(keys, func(key fsm.ChangedKey) bool { return key != keys[0] }) {
		return
	}
	ids := make([]keyID, len(keys))
	for i, key := range keys {
		ids[i] = t.id(key)
		t.groups.join(ids[0], ids[i])
	}
	if t.overflowed || len(t.record)+len(ids) >= recordedKeysMax {
		t.overflowed = true
		t.record = nil
		return
	}
	slices.Sort(ids)
	t.record = append(t.record, slices.Compact(ids)...)
	t.record = append(t.record, 0)
}

// addSwap notes a SWAPDB of the databases a and b. The swap does not tie the keys that it moves. But values that were
// tied before the swap must stay tied in their new place. For example, if x and y are tied in database 0, then after
// SWAPDB 0 1 the keys x and y of database 1 are tied too.
func (t *ties) addSwap(a, b int) {
	s := swap{a, b, len(t.record)}
	t.swaps = append(t.swaps, s)
	for _, key := range t.keys[1:] {
		t.id(s.move(key))
	}
	t.repeatGroups(t.groups, s)
}

func (s swap) move(key fsm.ChangedKey) fsm.ChangedKey {
	switch key.DB {
	case s.a:
		key.DB = s.b
	case s.b:
		key.DB = s.a
	}
	return key
}

// repeatGroups copies the ties in f across a swap: for any two tied keys, it also ties the two keys to which the swap
// moves their values.
func (t *ties) repeatGroups(f forest, s swap) {
	for id, parent := range slices.Clone(f) {
		if keyID(id) != parent {
			f.join(t.ids[s.move(t.keys[id])], t.ids[s.move(t.keys[parent])])
		}
	}
}

// without returns the groups as they would be if the keys with the given names were ignored. It forms them anew from
// the list of writes in t.record.
func (t *ties) without(names []string) forest {
	f := make(forest, len(t.keys))
	ignored := make([]bool, len(t.keys))
	for id, key := range t.keys {
		f[id] = keyID(id)
		ignored[id] = slices.Contains(names, key.Name)
	}
	from := 0
	for _, s := range t.swaps {
		f.joinWrites(t.record[from:s.recorded], ignored)
		t.repeatGroups(f, s)
		from = s.recorded
	}
	f.joinWrites(t.record[from:], ignored)
	return f
}

func (f forest) joinWrites(record []keyID, ignored []bool) {
	var first keyID
	for _, id := range record {
		switch {
		case id == 0:
			first = 0
		case ignored[id]:
		case first == 0:
			first = id
		default:
			f.join(first, id)
		}
	}
}

// countWrites counts the window's writes that have changed several keys, as t.record lists them. ofKey has the count
// for each key, indexed by the key's id. ofGroup has the count for each group, indexed by the id of the group's root.
func (t *ties) countWrites() (ofKey, ofGroup []int) {
	ofKey = make([]int, len(t.keys))
	ofGroup = make([]int, len(t.keys))
	for i, id := range t.record {
		if id == 0 {
			ofGroup[t.groups.root(t.record[i-1])]++
		} else {
			ofKey[id]++
		}
	}
	return ofKey, ofGroup
}
