package lua

import "github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"

// execute runs until fewer than depth frames remain or the coroutine yields. For speed it is one long switch with the
// common cases inline. Any call can move the stack, so r is reloaded after each operation that may make one.
func (t *Coroutine) execute(depth int) {
	st := t.st
enter:
	f := t.frames[len(t.frames)-1]
	p := f.fn.proto
	code, consts := p.code, p.consts
	t.limit = f.base + p.regs
	r := t.stack[f.base:t.limit]
	rk := func(x int32) Value {
		if x >= 0 {
			return r[x]
		}
		return consts[-x-1]
	}
	for {
		if st.steps--; st.steps < 0 {
			st.refillOrAbort()
		}
		i := &code[f.pc]
		f.pc++
		switch i.op {
		case opMove:
			r[i.a] = r[i.b]
		case opLoadK:
			r[i.a] = consts[-i.b-1]
		case opLoadNil:
			clear(r[i.a : i.b+1])
		case opNewCell:
			st.Charge(cellBytes)
			c := &st.cells.take(1)[0]
			c.v, r[i.a] = r[i.a], Value{o: c}
		case opGetCell:
			r[i.a] = r[i.b].o.(*cell).v
		case opSetCell:
			r[i.a].o.(*cell).v = rk(i.b)
		case opGetUp:
			r[i.a] = f.fn.cells[i.b].v
		case opSetUp:
			c := f.fn.cells[i.a]
			st.noteChange(c.epoch)
			c.v = rk(i.b)
		case opGetGlobal:
			k := consts[-i.b-1]
			name, _ := k.Str()
			v := st.hints.get(st.globals, name)
			if v.IsNil() {
				v = t.index(TableValue(st.globals), k, false)
				r = t.stack[f.base:t.limit]
			}
			r[i.a] = v
		case opSetGlobal:
			t.setIndex(TableValue(st.globals), consts[-i.a-1], rk(i.b), false)
			r = t.stack[f.base:t.limit]
		case opGetTable:
			obj, key := rk(i.b), rk(i.c)
			if tab, ok := obj.o.(*Table); ok && tab.meta == nil {
				if name, ok := key.Str(); ok && i.c < 0 && len(name) <= freeScanBytesMax {
					r[i.a] = st.hints.get(tab, name)
					continue
				}
				st.chargeScan(key)
				r[i.a] = tab.Get(key)
				continue
			}
			v := t.index(obj, key, true)
			r = t.stack[f.base:t.limit]
			r[i.a] = v
		case opSetTable:
			obj, key := r[i.a], rk(i.b)
			if tab, ok := obj.o.(*Table); ok && tab.meta == nil {
				if val := rk(i.c); !tab.setInArray(key, val) {
					st.chargeScan(key)
					t.rawSet(tab, key, val)
				}
				continue
			}
			t.setIndex(obj, key, rk(i.c), true)
			r = t.stack[f.base:t.limit]
		case opNewTable:
			r[i.a] = TableValue(st.newTable(int(i.b), int(i.c)))
		case opSetList:
			t.setList(f, i)
		case opSelf:
			obj := r[i.b]
			v := t.index(obj, consts[-i.c-1], true)
			r = t.stack[f.base:t.limit]
			r[i.a+1] = obj
			r[i.a] = v
		case opAdd, opSub, opMul, opDiv, opMod, opPow:
			a, b := rk(i.b), rk(i.c)
			if a.IsNumber() && b.IsNumber() && i.op != opPow {
				r[i.a] = Number(compute(i.op, a.n, b.n))
				continue
			}
			v := t.arith(i.op, a, b)
			r = t.stack[f.base:t.limit]
			r[i.a] = v
		case opUnm:
			a := rk(i.b)
			v := t.arith(opUnm, a, a)
			r = t.stack[f.base:t.limit]
			r[i.a] = v
		case opNot:
			r[i.a] = Bool(!rk(i.b).Truth())
		case opLen:
			r[i.a] = t.length(rk(i.b))
		case opConcat:
			v := t.concat(r[i.b : i.c+1])
			r = t.stack[f.base:t.limit]
			r[i.a] = v
		case opJump:
			f.pc = int(i.a)
		case opTest:
			if rk(i.b).Truth() == i.flag {
				f.pc = int(i.a)
			}
		case opEq, opLt, opLe:
			a, b := rk(i.b), rk(i.c)
			var ok bool
			if a.IsNumber() && b.IsNumber() {
				ok = i.op != opEq && a.n < b.n || i.op != opLt && a.n == b.n
			} else {
				ok = t.compare(i.op, a, b)
				r = t.stack[f.base:t.limit]
			}
			if ok == i.flag {
				f.pc = int(i.a)
			}
		case opCall, opTailCall:
			if t.callOp(f, i) {
				goto enter
			}
			if t.yielding {
				return
			}
			r = t.stack[f.base:t.limit]
		case opReturn:
			t.returnOp(f, i)
			if len(t.frames) < depth {
				return
			}
			goto enter
		case opForPrep:
			t.forPrep(r[i.a : i.a+syntax.ForHidden])
			f.pc = int(i.b)
		case opForLoop:
			step := r[i.a+2].n
			n := r[i.a].n + step
			r[i.a].n = n
			if limit := r[i.a+1].n; step > 0 && n <= limit || step <= 0 && n >= limit {
				r[i.a+3] = Number(n)
				f.pc = int(i.b)
			}
		case opForCall:
			if st.depth < depthMax && stepInArray(t.stack[f.base+int(i.a):], int(i.c)) {
				continue
			}
			if t.forCall(f, i) {
				goto enter
			}
			if t.yielding {
				return
			}
			r = t.stack[f.base:t.limit]
		case opForTest:
			if v := r[i.a+3]; !v.IsNil() {
				r[i.a+2] = v
				f.pc = int(i.b)
			}
		case opClosure:
			r[i.a] = FunctionValue(t.closure(f, p.protos[i.b]))
		case opArgTable:
			r[i.a] = TableValue(st.argTable(f.varargs))
		case opVararg:
			n := int(i.b)
			if n < 0 {
				n = len(f.varargs)
			}
			st.Spend(n / 8)
			t.storeResults(f.base+int(i.a), int(i.b), f.varargs[:min(n, len(f.varargs))])
			r = t.stack[f.base:t.limit]
		}
	}
}

const cellBytes = 32

func (st *State) newTable(array, hash int) *Table {
	st.Charge(tableBytes + array*valueBytes)
	tab := &st.tables.take(1)[0]
	if array > 0 {
		tab.arr = st.values.take(array)[:0]
	}
	if hash > 0 {
		tab.ents = st.entries.take(hash)[:0]
	}
	return tab
}

// NewTable returns an empty table and charges the run for it.
func (st *State) NewTable() *Table { return st.newTable(0, 0) }

// Put assigns t[k] without metamethods and charges for any growth. k must not be nil or NaN.
func (st *State) Put(t *Table, k, v Value) { st.chargeGrowth(t, t.set(k, v, &st.arena)) }

// NewTableDeferred and PutDeferred are like NewTable and Put, for callers that charge with ChargeDeferred.
func (st *State) NewTableDeferred() *Table { return &st.tables.take(1)[0] }

// NewArrayDeferred returns a table with room for n elements, which it charges for like ChargeDeferred.
func (st *State) NewArrayDeferred(n int) (t *Table, ok bool) {
	if !st.ChargeDeferred(n*valueBytes, 0) {
		return nil, false
	}
	return &Table{arr: make([]Value, 0, n)}, true
}

// PutDeferred returns the growth in bytes.
func (st *State) PutDeferred(t *Table, k, v Value) (grown int) { return t.set(k, v, &st.arena) }

func (t *Coroutine) setList(f *frame, i *instr) {
	at := f.base + int(i.a)
	n := int(i.b)
	if n < 0 {
		n = t.top - at - 1
	}
	tab := t.stack[at].Table()
	t.st.Spend(n / 8)
	for j, v := range t.stack[at+1 : at+1+n] {
		k := int(i.c) + j + 1
		if v.IsNil() && k == len(tab.arr)+1 { // {1, nil, 3} is an array of 3
			t.st.Charge(tab.extend(v, &t.st.arena))
			continue
		}
		t.st.Put(tab, Int(k), v)
	}
}

func (t *Coroutine) compare(op opcode, a, b Value) bool {
	if op == opEq {
		return t.equal(a, b)
	}
	return t.less(a, b, op == opLe)
}

// callOp executes a call instruction and reports whether there is a new Lua frame to enter.
func (t *Coroutine) callOp(f *frame, i *instr) bool {
	at, n, want := f.base+int(i.a), int(i.b), int(i.c)
	if n < 0 {
		n = t.top - at - 1
	}
	fn, ok := t.stack[at].o.(*Function)
	if !ok {
		fn = t.callable(at, n, f.names().b)
		n++
	}
	if fn.builtin != nil {
		t.callBuiltin(fn, at, n, want, f) // A tail call continues with the opReturn that follows it.
		return false
	}
	if i.op == opCall {
		t.pushFrame(fn, at, n, want)
		return true
	}
	t.st.Spend(n / 8)
	copy(t.stack[f.base-1:], t.stack[at:at+1+n])
	f.fn = fn
	t.initFrame(f, n)
	return true
}

// returnOp pops f and passes its results to the caller.
func (t *Coroutine) returnOp(f *frame, i *instr) {
	from, n := f.base+int(i.a), int(i.b)
	if n < 0 {
		n = t.top - from
	}
	t.st.Spend(n / 8)
	f.varargs = nil
	t.frames = t.frames[:len(t.frames)-1]
	t.storeResults(f.ret, f.want, t.stack[from:from+n])
}

func (t *Coroutine) forPrep(r []Value) {
	for j, what := range [syntax.ForHidden]string{"initial value", "limit", "step"} {
		n, ok := t.st.toNumber(r[j])
		if !ok {
			t.errorf("'for' %s must be a number", what)
		}
		r[j] = Number(n)
	}
	r[0].n -= r[2].n
}

// stepInArray is the common case of forCall, without the call: the iterator is that of ipairs or pairs, and the next
// element of the array part is not nil. It returns false in any other case. loop is the stack from the loop's hidden
// variables on, and want is the number of its declared ones.
//
// Collect counts what the stack refers to, also in slots that are no longer in use. So stepInArray leaves the same
// values behind the results as forCall does.
func stepInArray(loop []Value, want int) bool {
	if want > 2 || len(loop) < 2*syntax.ForHidden {
		return false
	}
	fn, tab, last := loop[0].Function(), loop[1].Table(), loop[2]
	if tab == nil || !last.IsNumber() {
		return false
	}
	i := int(last.n)
	walksArray := fn == ipairsStep && i >= 0 || fn == nextFunction && i >= 1
	if !walksArray || float64(i) != last.n || i >= len(tab.arr) || tab.arr[i].IsNil() {
		return false
	}
	second := tab.arr[i]
	if want < 2 {
		second = loop[1]
	}
	loop[3], loop[4], loop[5] = Int(i+1), second, last
	return true
}

// forCall calls the iterator of a generic for loop and reports whether there is a new Lua frame to enter.
func (t *Coroutine) forCall(f *frame, i *instr) bool {
	at := f.base + int(i.a) + syntax.ForHidden
	t.growStack(at + syntax.ForHidden)
	copy(t.stack[at:at+syntax.ForHidden], t.stack[at-syntax.ForHidden:at])
	n := 2
	fn := t.stack[at].Function()
	if fn == nil {
		fn, n = t.callable(at, n, operand{}), n+1
	}
	if fn.builtin != nil {
		t.callBuiltin(fn, at, n, int(i.c), f)
		return false
	}
	t.pushFrame(fn, at, n, int(i.c))
	return true
}

func (t *Coroutine) closure(f *frame, p *Proto) *Function {
	t.st.Charge(functionBytes + 8*len(p.upvals))
	fn := &t.st.functions.take(1)[0]
	fn.proto, fn.cells = p, t.st.upvalues.take(len(p.upvals))
	for i, u := range p.upvals {
		if u.Local != nil {
			fn.cells[i] = t.stack[f.base+u.Local.Reg].o.(*cell)
		} else {
			fn.cells[i] = f.fn.cells[u.Index]
		}
	}
	return fn
}

const functionBytes = 80
