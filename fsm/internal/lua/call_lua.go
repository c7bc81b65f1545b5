package lua

// enter counts a nested Go call against depthMax. The caller decrements st.depth afterwards.
func (st *State) enter(t *Coroutine) {
	if st.depth++; st.depth > depthMax {
		st.depth--
		t.errorf("C stack overflow")
	}
}

// depthMax limits the nesting of Go calls, like LUAI_MAXCCALLS.
const depthMax = 200

// growStack grows the stack to at least n slots, which may move it.
func (t *Coroutine) growStack(n int) {
	if n <= len(t.stack) {
		return
	}
	if n > stackMax {
		t.errorf("stack overflow")
	}
	size := max(64, len(t.stack)*2, n)
	t.st.Charge((size - len(t.stack)) * valueBytes)
	grown := t.st.values.take(size)
	copy(grown, t.stack)
	if t == t.st.main && t.stack != nil {
		t.st.heap.oldStacks = append(t.st.heap.oldStacks, t.stack)
	}
	t.stack = grown
}

// storeCall copies a function and its arguments to the stack.
func (t *Coroutine) storeCall(at int, f Value, args []Value) {
	t.growStack(at + 1 + len(args))
	t.stack[at] = f
	copy(t.stack[at+1:], args)
}

// call calls a value from Go. The results are valid until the next call.
func (t *Coroutine) call(f Value, args ...Value) []Value {
	at, limit := t.limit, t.limit
	t.storeCall(at, f, args)
	n := len(args)
	fn := f.Function()
	if fn == nil {
		fn, n = t.callable(at, n, operand{}), n+1
	}
	if fn.builtin != nil {
		t.callBuiltin(fn, at, n, -1, nil)
	} else {
		t.st.enter(t)
		t.st.Spend(goSteps)
		t.pushFrame(fn, at, n, -1)
		t.frames[len(t.frames)-1].fromBuiltin = t.inBuiltin
		host := t.inBuiltin
		t.inBuiltin = false
		t.execute(len(t.frames))
		t.inBuiltin = host
		t.st.depth--
	}
	t.limit = limit
	return t.stack[at:t.top]
}

// call1 calls f and returns its first result.
func (t *Coroutine) call1(f Value, args ...Value) Value {
	t.st.heap.callbacks++
	rets := t.call(f, args...)
	t.st.heap.callbacks--
	if len(rets) > 0 {
		return rets[0]
	}
	return Nil
}

// callable replaces a non-function on the stack with its __call metamethod, and makes it the first argument.
func (t *Coroutine) callable(at, n int, what operand) *Function {
	v := t.stack[at]
	h := t.st.metamethod(v, "__call").Function()
	if h == nil {
		t.typeError("call", v, what)
	}
	t.growStack(at + n + 2)
	copy(t.stack[at+1:at+n+2], t.stack[at:at+n+1])
	t.stack[at] = FunctionValue(h)
	return h
}

// pushFrame pushes a frame for the Lua function at stack index at, which is followed by n arguments.
func (t *Coroutine) pushFrame(fn *Function, at, n, want int) {
	if len(t.frames) >= framesMax {
		t.errorf("stack overflow")
	}
	i := len(t.frames)
	if i == cap(t.frames) || t.frames[:i+1][i] == nil {
		t.st.Charge(frameBytes)
		t.frames = append(t.frames, &t.st.frames.take(1)[0])
	} else {
		t.frames = t.frames[:i+1]
	}
	f := t.frames[i]
	*f = frame{fn: fn, base: at + 1, ret: at, want: want}
	t.initFrame(f, n)
}

const frameBytes = 104

// initFrame initializes a frame: missing parameters become nil, and extra arguments become varargs.
func (t *Coroutine) initFrame(f *frame, n int) {
	t.st.Spend(enterSteps)
	p := f.fn.proto
	f.pc, f.varargs = 0, nil
	if extra := n - p.params; p.vararg && extra > 0 {
		t.st.Charge(extra * valueBytes)
		f.varargs = append([]Value(nil), t.stack[f.base+p.params:f.base+n]...)
	}
	t.growStack(f.base + p.regs)
	for i := n; i < p.params; i++ {
		t.stack[f.base+i] = Nil
	}
}

// storeResults stores vs at stack index at, padded or truncated to want values. If want < 0, it stores all and sets
// top.
func (t *Coroutine) storeResults(at, want int, vs []Value) {
	n := want
	if want < 0 {
		n = len(vs)
		t.top = at + n
	}
	t.growStack(at + n)
	m := copy(t.stack[at:at+n], vs)
	clear(t.stack[at+m : at+n])
}

// callBuiltin calls the builtin at stack index at. f is the calling frame, or nil for a call from Go. It returns false
// if the coroutine yields.
func (t *Coroutine) callBuiltin(fn *Function, at, n, want int, f *frame) bool {
	st := t.st
	st.enter(t)
	for len(st.calls) <= st.depth {
		st.calls = append(st.calls, &Call{})
	}
	c := st.calls[st.depth]
	c.st, c.t, c.args, c.rets, c.caller = st, t, t.stack[at+1:at+1+n], c.rets[:0], f
	c.statement = want == 0
	limit, host := t.limit, t.inBuiltin
	t.limit, t.inBuiltin = max(limit, at+1+n), true
	st.Spend(n / 8)
	fn.builtin(c)
	st.depth--
	t.limit, t.inBuiltin = limit, host
	if t.yielding {
		t.pending = resumeAt{at, want}
		return false
	}
	st.Spend(len(c.rets) / 8)
	t.storeResults(at, want, c.rets)
	return true
}

// try calls f and catches any error that is not fatal.
func (t *Coroutine) try(f Value, args []Value) (rets []Value, err *Error) {
	st, depth, frames, limit, host := t.st, t.st.depth, len(t.frames), t.limit, t.inBuiltin
	callbacks := st.heap.callbacks
	defer func() {
		if r := recover(); r != nil {
			th, ok := r.(*thrown)
			if !ok || th.Fatal {
				panic(r)
			}
			st.cur, st.depth, t.frames, t.limit, t.inBuiltin = t, depth, t.frames[:frames], limit, host
			st.heap.callbacks = callbacks
			st.Spend(caughtSteps)
			rets, err = nil, &th.Error
		}
	}()
	return t.call(f, args...), nil
}
