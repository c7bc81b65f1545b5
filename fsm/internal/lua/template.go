package lua

import "sync"

// Template is what a run has built and spent up to some point. Later runs can begin at that point instead of repeating
// the work, and no program or limit can tell the difference. It is safe for concurrent use.
type Template struct {
	// roots are the values that the host has kept. They and all that they reach belong to the Template, and no run gets
	// to see them. objects has those tables, functions and cells by their numbers (see copier).
	roots   map[string]Value
	objects []any
	// instances has the copies of those objects that no run is using.
	instances sync.Pool
	// stack and frames are what the finished calls have left in the main coroutine. No program can read those values,
	// but Collect counts them. A later call is not charged for the room that they take.
	stack  []Value
	frames []*Function
	// requests are the calls of MoreBytes, on whose exact sizes a host's budget depends.
	requests     []request
	steps, bytes int64
	ids          uint64
	size         int
}

// request is a call of MoreBytes, and the steps that the run had taken by then.
type request struct{ steps, missing int64 }

// leftover stands in the stack for the value that Template.stack has at the index Value.n.
type leftover struct{}

// Size estimates the heap that the Template and one instance take beside the Protos, for caches.
func (t *Template) Size() int { return t.size }

// Record calls build, which runs a program in the new State st and returns the values to keep, or nil if it has failed.
// The program must have only the methods of strings and builtins that return the same in every run.
//
// Record returns a Template of the outcome, or nil if that would take more than bytesMax or cannot be copied. The run
// can go on in either case.
func (st *State) Record(bytesMax int, build func() map[string]Value) *Template {
	t := new(Template)
	if more := st.MoreBytes; more != nil {
		st.MoreBytes = func(missing int64) int64 {
			t.requests = append(t.requests, request{st.StepsTaken(), missing})
			return more(missing)
		}
		defer func() { st.MoreBytes = more }()
	}
	roots := build()
	if roots == nil {
		return nil
	}
	t.steps, t.bytes, t.ids = st.StepsTaken(), st.BytesUsed(), st.ids
	k := keeper{copier: copier{copies: []any{nil}, numbers: map[any]uint32{}}, room: bytesMax / 2}
	t.roots = make(map[string]Value, len(roots))
	for name, v := range roots { // The order decides only the objects' numbers.
		k.room -= entryBytes + len(name)
		t.roots[name] = k.value(v)
	}
	if !k.finish() || k.hasGoState {
		return nil
	}
	for _, v := range st.main.stack {
		t.stack = append(t.stack, k.value(v))
		k.count(v)
	}
	for _, f := range st.main.frames[:cap(st.main.frames)] {
		if f != nil {
			t.frames = append(t.frames, k.value(FunctionValue(f.fn)).Function())
		}
	}
	k.room -= arrayBytes(t.stack) + arrayBytes(t.frames) + arrayBytes(t.requests)
	if !k.finish() {
		return nil
	}
	t.objects, t.size = k.copies, bytesMax-2*k.room
	return t
}

// Resume brings the new State st to the point at which t was recorded, and returns a private copy of one root. It fails
// where the recorded program would have exhausted the steps, or been refused memory. Apart from its steps, st must be
// set up like the recorded State, and MoreBytes must grant either the same as it did then, or nothing.
func (st *State) Resume(t *Template, root string) (Value, *Error) {
	if err := st.Protect(func() { st.repeatCharges(t) }); err != nil {
		return Nil, err
	}
	main := st.main
	main.stack = st.values.take(len(t.stack))
	for i := range main.stack {
		main.stack[i] = Value{o: leftover{}, n: float64(i)}
	}
	for range t.frames {
		main.frames = append(main.frames, &st.frames.take(1)[0])
	}
	main.frames = main.frames[:0]
	in, _ := t.instances.Get().(*instance)
	if in == nil {
		in = &instance{copier: copier{copies: make([]any, len(t.objects))}, template: t, isChanged: make([]bool, len(t.objects))}
	}
	st.instance, st.ids = in, t.ids
	return in.copyOf(t.roots[root]), nil
}

func (st *State) repeatCharges(t *Template) {
	for _, r := range t.requests {
		st.Spend(int(r.steps - st.StepsTaken()))
		if !st.hasBytes(st.bytes + r.missing) {
			st.Exhaust()
		}
	}
	st.Spend(int(t.steps - st.StepsTaken()))
	st.bytes -= t.bytes
}

// keeper copies the objects of a run into a Template.
type keeper struct {
	copier
	room int // bytes for the Template; an instance takes as much again
	// hasGoState is set by a builtin such as the iterator of gmatch, whose position cannot be copied.
	hasGoState bool
}

// finish completes the copies that have been begun, and reports whether they fit.
func (k *keeper) finish() bool {
	const placeBytes = 32 // in the lists by number
	for ; k.room >= 0; k.room -= placeBytes {
		switch o := k.fillNext().(type) {
		case nil:
			return true
		case *cell:
			k.room -= cellBytes
			k.count(o.v)
		case *Function:
			k.room -= functionBytes + arrayBytes(o.cells)
			k.hasGoState = k.hasGoState || o.builtin != nil
		case *Table:
			k.keepTable(o)
		}
	}
	return false
}

func (k *keeper) keepTable(t *Table) {
	k.room -= tableBytes + arrayBytes(t.arr) + cap(t.ents)*entryBytes
	for _, v := range t.arr[:cap(t.arr)] {
		k.count(v)
	}
	byAddress := false
	for _, e := range t.ents {
		k.count(e.key)
		k.count(e.val)
		byAddress = byAddress || e.key.Table() != nil || e.key.Function() != nil
	}
	if t.index != nil {
		t.index.shared = !byAddress
	}
}

// count takes the room of a string, once for each reference.
func (k *keeper) count(v Value) {
	if s, ok := v.Str(); ok {
		k.room -= LiveStringBytes + len(s)
	}
}
