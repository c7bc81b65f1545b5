package lua

// copies remembers the objects that have been copied, so that each has only one copy.
type copies struct {
	pairs []pair
	// filled counts the pairs whose copy no longer refers to originals.
	filled int
	// places has, by an object's number, its index in pairs. An element counts only if that pair has the object, so
	// places needs no clearing, and a run pays only for what it copies.
	places []uint32
}

type pair struct{ original, copy any }

// placesMax is the capacity of the largest copies.places that is kept for a later run.
const placesMax = 32 << 10

func (c *copies) reset() {
	clear(c.pairs)
	c.pairs, c.filled = c.pairs[:0], 0
	if cap(c.pairs) > 2*slabItemsMax {
		c.pairs = nil
	}
	if cap(c.places) > placesMax {
		c.places = nil
	}
}

// copier copies objects into an arena, without charging for them. It keeps all that a program or its charges can depend
// on: which references are to the same object, the order of keys, deleted entries, and spare capacity.
type copier struct {
	*arena
	// numbers is set if the copies are for a Template, whose objects get their numbers here. Otherwise the originals are
	// those of a Template.
	numbers map[any]uint32
}

// value returns v, or its copy if a run could change it. The copy is complete once fillNext has returned nil.
func (c *copier) value(v Value) Value {
	switch o := v.o.(type) {
	case *Table:
		if !o.readonly {
			v.o = begin(c, &c.tables, o, o.epoch)
		}
	case *Function:
		if o.builtin == nil || o.cells != nil {
			v.o = begin(c, &c.functions, o, o.epoch)
		}
	case *cell:
		v.o = begin(c, &c.cells, o, o.epoch)
	}
	return v
}

// begin returns the copy of an object. A new one is shallow, and waits for fillNext, because a chain of tables may be
// too long for recursion.
func begin[T any](c *copier, from *slab[T], original *T, number uint32) *T {
	all := &c.copies
	if c.numbers != nil {
		known := false
		if number, known = c.numbers[original]; !known {
			number = uint32(len(c.numbers))
			c.numbers[original], all.places = number, append(all.places, 0)
		}
	}
	if at := int(all.places[number]); at < len(all.pairs) && all.pairs[at].original == any(original) {
		return all.pairs[at].copy.(*T)
	}
	made := &from.take(1)[0]
	*made = *original
	all.places[number] = uint32(len(all.pairs))
	all.pairs = append(all.pairs, pair{original, made})
	return made
}

// fillNext completes the oldest shallow copy and returns it, or nil if there is none.
func (c *copier) fillNext() any {
	all := &c.copies
	if all.filled == len(all.pairs) {
		return nil
	}
	made, epoch := all.pairs[all.filled].copy, uint32(0)
	if c.numbers != nil {
		epoch = uint32(all.filled) // the object's number
	}
	all.filled++
	switch o := made.(type) {
	case *cell:
		o.epoch, o.v = epoch, c.value(o.v)
	case *Function:
		originals := o.cells
		o.epoch, o.cells = epoch, c.upvalues.take(len(originals))
		for i, original := range originals {
			o.cells[i] = begin(c, &c.cells, original, original.epoch)
		}
	case *Table:
		o.epoch = epoch
		c.fillTable(o)
	}
	return made
}

func (c *copier) fillTable(t *Table) {
	arr, ents := c.values.take(cap(t.arr)), c.entries.take(cap(t.ents))
	for i, v := range t.arr[:cap(t.arr)] {
		arr[i] = c.value(v)
	}
	for i, e := range t.ents {
		ents[i] = entry{c.value(e.key), c.value(e.val)}
	}
	t.arr, t.ents = arr[:len(t.arr)], ents[:len(t.ents)]
	if t.meta != nil {
		t.meta = c.value(TableValue(t.meta)).Table()
	}
	if t.index != nil && !t.index.shared {
		t.reindex()
	}
}
