package lua

// Go frees a run's garbage, but at other moments on every node. To stop charging for it, Collect measures what the
// program can still reach. The result depends on the program alone: a string counts once for each reference to it,
// because whether two strings share their bytes differs between nodes. A SharedString does not count.

const (
	// LiveStringBytes is what a string takes beyond its length. A Value holds its header, so this is only for rounding.
	LiveStringBytes = 16
	// entrySlotBytes is the size of an unused entry.
	entrySlotBytes = 2 * valueBytes
	// objectSteps is the cost of visiting an object. Each of its values costs one more step.
	objectSteps = 10
)

// BytesUsed returns the memory that the run is charged for.
func (st *State) BytesUsed() int64 { return st.limits.Bytes + st.heap.granted - st.bytes }

// BytesLeft returns what the run can allocate without asking MoreBytes.
func (st *State) BytesLeft() int64 { return st.bytes }

// heap is what a run keeps for Collect.
type heap struct {
	granted int64  // by MoreBytes, less what Collect has handed back
	code    int64  // charged for compiling, which is never handed back
	epoch   uint32 // marks the objects that the latest collection has reached
	// callbacks counts the calls of Lua in progress whose callers keep values in variables of Go.
	callbacks int
	// oldStacks are those that the main coroutine has outgrown. A pcall in progress may still point to them.
	oldStacks [][]Value
}

// CanCollect reports whether all values of the program are where Collect finds them. They are not within a coroutine, a
// metamethod, or a callback of a builtin such as table.sort.
func (c *Call) CanCollect() bool { return c.t == c.st.main && c.st.heap.callbacks == 0 }

// Collect stops charging for the garbage and returns its size. If the memory came from MoreBytes, it is the host's
// again. CanCollect must hold, and the builtin must not have pushed a result. Tables and functions that only the host
// refers to must not be used afterwards.
func (c *Call) Collect() (freed int64) {
	st := c.st
	st.keepInstance()
	st.heap.epoch++
	m := marker{arena: &st.arena, epoch: st.heap.epoch, bytes: st.heap.code}
	m.visit(Value{o: st.main})
	m.scanTable(st.globals)
	m.drain()
	st.dropGarbage(c)
	freed = max(st.BytesUsed()-m.bytes, 0)
	if st.MoreBytes == nil {
		st.bytes += freed
	} else {
		st.heap.granted -= freed
	}
	st.Spend(m.steps)
	return freed
}

// dropGarbage clears the interpreter's own references to what the program cannot reach, so that Go really frees it.
func (st *State) dropGarbage(current *Call) {
	st.sweep()
	for _, stack := range st.heap.oldStacks {
		clear(stack)
	}
	st.heap.oldStacks = nil
	for _, c := range st.calls {
		clear(c.rets[:cap(c.rets)])
		if c != current {
			c.args = nil
		}
		if c.t != st.main {
			c.t, c.caller = nil, nil
		}
	}
}

// marker visits each reachable object once.
type marker struct {
	*arena
	epoch   uint32
	pending []any // objects that are marked, but whose values have not been visited
	bytes   int64
	steps   int
}

func (m *marker) visit(v Value) {
	m.steps++
	switch o := v.o.(type) {
	case stringData:
		if !v.IsShared() {
			m.bytes += LiveStringBytes + int64(v.n)
		}
	case *Table:
		if o.readonly { // Runs share it, unless it is a copy of a library's globals.
			keepOne(&m.tables, o)
			keep(&m.entries, o.ents)
			return
		}
		m.mark(o, &o.epoch)
	case *Function:
		if o.builtin != nil && o.cells == nil { // Runs may share it.
			m.bytes += functionBytes
			return
		}
		m.mark(o, &o.epoch)
	case *cell:
		m.mark(o, &o.epoch)
	case *Coroutine:
		m.mark(o, &o.epoch)
	}
}

func (m *marker) mark(object any, epoch *uint32) {
	if *epoch != m.epoch {
		*epoch = m.epoch
		m.pending = append(m.pending, object)
	}
}

func (m *marker) drain() {
	for len(m.pending) > 0 {
		last := len(m.pending) - 1
		object := m.pending[last]
		m.pending = m.pending[:last]
		m.steps += objectSteps
		switch o := object.(type) {
		case *Table:
			m.scanTable(o)
		case *Function:
			m.scanFunction(o)
		case *Coroutine:
			m.scanCoroutine(o)
		case *cell:
			keepOne(&m.cells, o)
			m.bytes += cellBytes
			m.visit(o.v)
		}
	}
}

func (m *marker) scanValues(values []Value) {
	keep(&m.values, values)
	m.bytes += int64(len(values)) * valueBytes
	for _, v := range values {
		m.visit(v)
	}
}

func (m *marker) scanTable(t *Table) {
	keepOne(&m.tables, t)
	keep(&m.entries, t.ents)
	m.bytes += tableBytes + int64(max(len(t.ents)*entryBytes, cap(t.ents)*entrySlotBytes))
	m.scanValues(t.arr[:cap(t.arr)])
	for _, e := range t.ents {
		m.visit(e.key)
		m.visit(e.val)
	}
	if t.meta != nil {
		m.visit(TableValue(t.meta))
	}
}

func (m *marker) scanFunction(f *Function) {
	keepOne(&m.functions, f)
	keep(&m.upvalues, f.cells)
	m.bytes += functionBytes + 8*int64(len(f.cells))
	for _, c := range f.cells {
		m.visit(Value{o: c})
	}
}

func (m *marker) scanCoroutine(t *Coroutine) {
	m.bytes += coroutineBytes
	m.visit(t.fn)
	m.scanValues(t.stack)
	m.scanValues(t.yielded)
	for _, f := range t.frames[:cap(t.frames)] {
		if f == nil {
			break
		}
		keepOne(&m.frames, f)
		m.bytes += frameBytes
		m.visit(FunctionValue(f.fn))
		m.scanValues(f.varargs)
	}
}

// closureOver returns a builtin that keeps the given values alive, in a way that Collect can see.
func closureOver(builtin func(c *Call), values ...Value) Value {
	f := &Function{builtin: builtin}
	for _, v := range values {
		f.cells = append(f.cells, &cell{v: v})
	}
	return FunctionValue(f)
}
