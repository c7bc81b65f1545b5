package lua

import (
	"math"
	"slices"
)

// Table is a Lua table, with an array part for the keys from 1 up and a hash part for the rest. The hash part keeps
// insertion order, so next is deterministic.
type Table struct {
	arr      []Value
	ents     []entry
	index    *index // nil while ents is short enough for a linear search
	dead     int    // deleted entries, which stay until the table grows so that next can find them
	meta     *Table
	readonly bool   // see State.mayWrite
	epoch    uint32 // see heap
	id       uint64
}

type entry struct{ key, val Value }

// index has the position of each key in ents. Strings are kept apart because Go looks them up several times faster.
type index struct {
	strings map[string]int32
	others  map[valueKey]int32
	// shared is set for the index of a Template's table. Copies of that table use the index until they get a new key.
	shared bool
}

func (x *index) set(k Value, at int) {
	if s, ok := k.Str(); ok {
		x.strings[s] = int32(at)
		return
	}
	if x.others == nil {
		x.others = map[valueKey]int32{}
	}
	x.others[k.key()] = int32(at)
}

const (
	// scanMax is the largest hash part that has no index.
	scanMax = 16
	// firstCapacity is the capacity that an empty part grows to.
	firstCapacity = 4

	valueBytes = 24
	tableBytes = 96
	// entryBytes is the amortized size of an entry, including spare capacity and the index.
	entryBytes = 120
)

// SetMeta gives the table a metatable.
func (t *Table) SetMeta(m *Table) { t.meta = m }

// Meta returns the metatable, or nil.
func (t *Table) Meta() *Table { return t.meta }

// Get returns the value of a key, without metamethods.
func (t *Table) Get(k Value) Value {
	if k.IsNumber() {
		if i := int(k.n); i > 0 && i <= len(t.arr) && float64(i) == k.n {
			return t.arr[i-1]
		}
	}
	if i := t.find(k); i >= 0 {
		return t.ents[i].val
	}
	return Nil
}

// GetInt returns t[i] without metamethods.
func (t *Table) GetInt(i int) Value {
	if i > 0 && i <= len(t.arr) {
		return t.arr[i-1]
	}
	return t.Get(Int(i))
}

// GetStr returns t[s] without metamethods.
func (t *Table) GetStr(s string) Value {
	if i := t.findString(s); i >= 0 {
		return t.ents[i].val
	}
	return Nil
}

// fieldHints remembers where constant names, such as "redis" and "call", were last found among a table's entries. A
// hint is checked before it is used, so a wrong one, from another table, name or run, only costs the usual search.
type fieldHints [256]uint8

// get is t.GetStr(name).
func (h *fieldHints) get(t *Table, name string) Value {
	if name == "" {
		return t.GetStr(name)
	}
	hint := &h[uint8(len(name))*37+name[0]*11+name[len(name)-1]]
	if int(*hint) < len(t.ents) {
		if key, _ := t.ents[*hint].key.Str(); key == name {
			return t.ents[*hint].val
		}
	}
	i := t.findString(name)
	if i < 0 {
		return Nil
	}
	*hint = uint8(i)
	return t.ents[i].val
}

func (t *Table) findString(s string) int {
	if t.index != nil {
		if i, ok := t.index.strings[s]; ok {
			return int(i)
		}
		return -1
	}
	for i := range t.ents {
		if k, ok := t.ents[i].key.Str(); ok && k == s {
			return i
		}
	}
	return -1
}

// find returns the index of k in ents, or -1.
func (t *Table) find(k Value) int {
	if s, ok := k.Str(); ok {
		return t.findString(s)
	}
	if t.index != nil {
		if i, ok := t.index.others[k.key()]; ok {
			return int(i)
		}
		return -1
	}
	for i := range t.ents {
		if k.Equal(t.ents[i].key) {
			return i
		}
	}
	return -1
}

// Set assigns t[k] without metamethods and returns the growth in bytes. k must not be nil or NaN.
func (t *Table) Set(k, v Value) (grown int) { return t.set(k, v, &arena{}) }

// set is Set, with an arena from which the table grows.
func (t *Table) set(k, v Value, a *arena) (grown int) {
	if k.IsNumber() {
		i := int(k.n)
		if float64(i) == k.n {
			switch {
			case i > 0 && i <= len(t.arr):
				t.arr[i-1] = v
				return 0
			case i == len(t.arr)+1 && !v.IsNil():
				return t.push(v, a)
			}
			k.n = float64(i) // -0 is 0
		}
	}
	if i := t.find(k); i >= 0 {
		t.replace(i, v)
		return 0
	}
	if v.IsNil() {
		return 0
	}
	return t.add(k, v, a)
}

// setInArray is the common case of an assignment by a program, which costs no further steps and cannot fail: it
// replaces an element, or appends one for which the array part has room. It returns false in any other case.
func (t *Table) setInArray(k, v Value) bool {
	i := int(k.n)
	switch {
	case !k.IsNumber() || float64(i) != k.n || i < 1 || t.readonly:
		return false
	case i <= len(t.arr):
		t.arr[i-1] = v
		return true
	case i > len(t.arr)+1 || i > cap(t.arr) || v.IsNil() || len(t.ents) > 0:
		return false
	}
	t.arr = append(t.arr, v)
	return true
}

// SetStr assigns t[s] without metamethods and returns the growth in bytes.
func (t *Table) SetStr(s string, v Value) int { return t.Set(String(s), v) }

// push appends v to the array part and moves the following integer keys there from the hash part.
func (t *Table) push(v Value, a *arena) (grown int) {
	grown = t.extend(v, a)
	for len(t.ents) > t.dead {
		i := t.find(Int(len(t.arr) + 1))
		if i < 0 || t.ents[i].val.IsNil() {
			break
		}
		grown += t.extend(t.ents[i].val, a)
		t.replace(i, Nil)
	}
	return grown
}

func (t *Table) extend(v Value, a *arena) (grown int) {
	before := cap(t.arr)
	t.arr = append(a.values.growForAppend(t.arr), v)
	return (cap(t.arr) - before) * valueBytes
}

func (t *Table) replace(i int, v Value) {
	e := &t.ents[i]
	switch {
	case e.val.IsNil() && !v.IsNil():
		t.dead--
	case !e.val.IsNil() && v.IsNil():
		t.dead++
	}
	e.val = v
}

// add inserts a new key. If the hash part is full and mostly deleted entries, it is compacted first.
func (t *Table) add(k, v Value, a *arena) (grown int) {
	if len(t.ents) == cap(t.ents) && t.dead > len(t.ents)/2 {
		t.compact()
	}
	t.ents = append(a.entries.growForAppend(t.ents), entry{k, v})
	n := len(t.ents)
	switch {
	case t.index != nil && !t.index.shared:
		t.index.set(k, n-1)
	case n > scanMax:
		t.reindex()
	}
	return entryBytes
}

func (t *Table) compact() {
	t.ents = slices.DeleteFunc(t.ents, func(e entry) bool { return e.val.IsNil() })
	t.dead, t.index = 0, nil
	if len(t.ents) > scanMax {
		t.reindex()
	}
}

func (t *Table) reindex() {
	t.index = &index{strings: make(map[string]int32, len(t.ents))}
	for i := range t.ents {
		t.index.set(t.ents[i].key, i)
	}
}

// Len implements the # operator. It returns a border: an n for which t[n] is set (or n is 0) and t[n+1] is nil.
func (t *Table) Len() int {
	n := len(t.arr)
	if n > 0 && t.arr[n-1].IsNil() {
		lo, hi := 0, n // Invariant: arr[lo-1] is set or lo is 0, and arr[hi-1] is nil.
		for hi-lo > 1 {
			if mid := (lo + hi) / 2; t.arr[mid-1].IsNil() {
				hi = mid
			} else {
				lo = mid
			}
		}
		return lo
	}
	return n // push ensures that key n+1 is never in the hash part.
}

// Next returns the entry after k, or the first one if k is nil, and the number of empty slots skipped. key is nil at
// the end. ok is false if k is not in the table.
func (t *Table) Next(k Value) (key, val Value, skipped int, ok bool) {
	i := 0 // in arr, and then in ents
	if !k.IsNil() {
		switch at, inArray := t.locate(k); {
		case inArray:
			i = at
		case at < 0:
			return Nil, Nil, 0, false
		default:
			return t.nextEntry(at+1, 0)
		}
	}
	for ; i < len(t.arr); i++ {
		if !t.arr[i].IsNil() {
			return Int(i + 1), t.arr[i], skipped, true
		}
		skipped++
	}
	return t.nextEntry(0, skipped)
}

func (t *Table) nextEntry(i, skipped int) (key, val Value, total int, ok bool) {
	for ; i < len(t.ents); i++ {
		if e := &t.ents[i]; !e.val.IsNil() {
			return e.key, e.val, skipped, true
		}
		skipped++
	}
	return Nil, Nil, skipped, true
}

// locate returns the 1-based index of k in the array part, or else its index in ents, or -1.
func (t *Table) locate(k Value) (at int, inArray bool) {
	if k.IsNumber() {
		if i := int(k.n); i > 0 && i <= len(t.arr) && float64(i) == k.n {
			return i, true
		}
	}
	return t.find(k), false
}

// Size returns the number of slots, which bounds the cost of a traversal.
func (t *Table) Size() int { return len(t.arr) + len(t.ents) }

func isNaN(v Value) bool { return v.IsNumber() && math.IsNaN(v.n) }
