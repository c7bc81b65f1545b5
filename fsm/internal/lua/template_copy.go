package lua

// copier copies objects without charging for them. It keeps all that a program or its charges can depend on: which
// references are to the same object, the order of keys, deleted entries, and spare capacity.
//
// The objects have numbers from 1 up. A copy has its number in the field epoch, which is otherwise 0 until a run's
// first Collect.
type copier struct {
	// copies has the copy of each object by its number, or nil. shallow has the numbers of the copies that still refer
	// to originals, because a chain of tables may be too long for recursion.
	copies  []any
	shallow []uint32
	// numbers is set if the copies are for a Template, whose objects get their numbers here. Otherwise the originals are
	// those of a Template.
	numbers map[any]uint32
}

// value returns v, or its copy if a run could change it. The copy is complete once fillNext has returned nil.
func (c *copier) value(v Value) Value {
	switch o := v.o.(type) {
	case *Table:
		if !o.readonly {
			v.o = begin(c, o, o.epoch)
		}
	case *Function:
		if o.builtin == nil || o.cells != nil {
			v.o = begin(c, o, o.epoch)
		}
	case *cell:
		v.o = begin(c, o, o.epoch)
	}
	return v
}

// begin returns the copy of an object. A new one is shallow.
func begin[T any](c *copier, original *T, number uint32) *T {
	if c.numbers != nil {
		if number = c.numbers[original]; number == 0 {
			number = uint32(len(c.copies))
			c.numbers[original], c.copies = number, append(c.copies, nil)
		}
	}
	if c.copies[number] == nil {
		c.copies[number], c.shallow = new(*original), append(c.shallow, number)
	}
	return c.copies[number].(*T)
}

// fillNext completes a shallow copy and returns it, or nil if there is none.
func (c *copier) fillNext() any {
	last := len(c.shallow) - 1
	if last < 0 {
		return nil
	}
	number := c.shallow[last]
	c.shallow = c.shallow[:last]
	switch o := c.copies[number].(type) {
	case *cell:
		o.epoch, o.v = number, c.value(o.v)
	case *Function:
		originals := o.cells
		o.epoch, o.cells = number, make([]*cell, len(originals))
		for i, original := range originals {
			o.cells[i] = begin(c, original, original.epoch)
		}
	case *Table:
		o.epoch = number
		c.fillTable(o)
	}
	return c.copies[number]
}

func (c *copier) fillTable(t *Table) {
	arr, ents := make([]Value, cap(t.arr)), make([]entry, cap(t.ents))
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

// instance has copies of a Template's objects, for one run at a time. Only the objects that a run has changed are
// copied again for the next, so a run pays nothing for a large table that it only reads.
//
// A run must announce each change with State.noteChange. The instance's tables are marked as read-only until then, so
// that the check which protects the standard library finds every write to them.
type instance struct {
	copier
	template *Template
	// changed lists the numbers of the objects that differ from the Template, and isChanged has the same by number.
	changed   []uint32
	isChanged []bool
}

// copyOf returns the instance's copy of a value of the Template, with all that the value can reach.
func (in *instance) copyOf(v Value) Value {
	v = in.value(v)
	in.finish()
	return v
}

func (in *instance) finish() {
	for o := in.fillNext(); o != nil; o = in.fillNext() {
		if t, ok := o.(*Table); ok {
			t.readonly = true
		}
	}
}

// release takes back the changes of a run, and offers the instance to the next.
func (in *instance) release() {
	for _, number := range in.changed {
		switch original := in.template.objects[number].(type) {
		case *cell:
			*in.copies[number].(*cell) = *original
		case *Function:
			*in.copies[number].(*Function) = *original
		case *Table:
			*in.copies[number].(*Table) = *original
		}
		in.isChanged[number] = false
	}
	in.shallow, in.changed = append(in.shallow, in.changed...), in.changed[:0]
	in.finish()
	in.template.instances.Put(in)
}

// noteChange must precede a change of an object that may belong to the run's instance. It takes the object's field
// epoch, and reports whether the object does.
func (st *State) noteChange(epoch uint32) bool {
	in := st.instance
	if in == nil || epoch == 0 {
		return false
	}
	if !in.isChanged[epoch] {
		in.isChanged[epoch], in.changed = true, append(in.changed, epoch)
	}
	return true
}

// mayWrite reports whether the program may change t, and prepares for that.
func (st *State) mayWrite(t *Table) bool {
	if t.readonly && st.noteChange(t.epoch) {
		t.readonly = false
	}
	return !t.readonly
}

// keepInstance turns the objects of the instance into ordinary objects of the run, for Collect. It also copies the
// leftovers that calls have not overwritten. Only Collect needs those, so other runs do not pay for them.
func (st *State) keepInstance() {
	in := st.instance
	if in == nil {
		return
	}
	for i, v := range st.main.stack {
		if _, ok := v.o.(leftover); ok {
			st.main.stack[i] = in.copyOf(in.template.stack[int(v.n)])
		}
	}
	for i, f := range st.main.frames[:len(in.template.frames)] {
		if f.fn == nil {
			f.fn = in.copyOf(FunctionValue(in.template.frames[i])).Function()
		}
	}
	for _, object := range in.copies {
		switch o := object.(type) {
		case *cell:
			o.epoch = 0
		case *Function:
			o.epoch = 0
		case *Table:
			o.epoch, o.readonly = 0, false
		}
	}
	st.instance = nil
}
