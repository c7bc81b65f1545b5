package lua

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
)

// metatable returns a value's metatable, nil if it has none.
func (st *State) metatable(v Value) *Table {
	switch o := v.o.(type) {
	case *Table:
		return o.meta
	case stringData:
		return st.lib.strings
	}
	return nil
}

func (st *State) metamethod(v Value, event string) Value {
	if m := st.metatable(v); m != nil {
		return m.GetStr(event)
	}
	return Nil
}

// names returns the operand names of the current instruction.
func (f *frame) names() operandNames { return f.fn.proto.names[int32(f.pc-1)] }

func (t *Coroutine) operandName(named bool) operand {
	if !named {
		return operand{}
	}
	return t.frames[len(t.frames)-1].names().b
}

// metaLoopsMax limits the length of an __index or __newindex chain.
const metaLoopsMax = 100

// freeScanBytesMax is the length of the longest string that chargeScan does not charge for.
const freeScanBytesMax = 2 * stepBytes

// chargeScan charges for hashing or scanning k if it is a long string.
func (st *State) chargeScan(k Value) {
	if s, ok := k.Str(); ok && len(s) > freeScanBytesMax {
		st.Spend(len(s) / stepBytes)
	}
}

// toNumber converts v to a number and charges for scanning a long string.
func (st *State) toNumber(v Value) (float64, bool) {
	st.chargeScan(v)
	return v.ToNumber()
}

// index returns v[k]. If named is set, v is the current instruction's operand, and errors mention its name.
func (t *Coroutine) index(v, k Value, named bool) Value {
	t.st.chargeScan(k)
	for range metaLoopsMax {
		var h Value
		if tab := v.Table(); tab != nil {
			if val := tab.Get(k); !val.IsNil() || tab.meta == nil {
				return val
			}
			if h = tab.meta.GetStr("__index"); h.IsNil() {
				return Nil
			}
		} else if h = t.st.metamethod(v, "__index"); h.IsNil() {
			t.typeError("index", v, t.operandName(named))
		}
		if h.Function() != nil {
			return t.call1(h, v, k)
		}
		v, named = h, false
	}
	t.errorf("loop in gettable")
	return Nil
}

// setIndex performs v[k] = val.
func (t *Coroutine) setIndex(v, k, val Value, named bool) {
	t.st.chargeScan(k)
	for range metaLoopsMax {
		var h Value
		if tab := v.Table(); tab != nil {
			if tab.meta != nil && tab.Get(k).IsNil() {
				h = tab.meta.GetStr("__newindex")
			}
			if h.IsNil() {
				t.rawSet(tab, k, val)
				return
			}
		} else if h = t.st.metamethod(v, "__newindex"); h.IsNil() {
			t.typeError("index", v, t.operandName(named))
		}
		if h.Function() != nil {
			t.call(h, v, k, val)
			return
		}
		v, named = h, false
	}
	t.errorf("loop in settable")
}

func (t *Coroutine) rawSet(tab *Table, k, val Value) {
	switch {
	case !t.st.mayWrite(tab):
		t.errorf("Attempt to modify a readonly table")
	case k.IsNil():
		t.errorf("table index is nil")
	case isNaN(k):
		t.errorf("table index is NaN")
	}
	t.st.Put(tab, k, val)
}

var arithEvents = map[opcode]string{
	opAdd: "__add", opSub: "__sub", opMul: "__mul", opDiv: "__div", opMod: "__mod", opPow: "__pow", opUnm: "__unm",
}

// arith is the slow path of arithmetic, with string coercion and metamethods.
func (t *Coroutine) arith(op opcode, a, b Value) Value {
	x, okX := t.st.toNumber(a)
	y, okY := t.st.toNumber(b)
	if okX && okY && op == opPow {
		return Number(t.st.power(x, y))
	}
	if okX && okY {
		return Number(compute(op, x, y))
	}
	event := arithEvents[op]
	h := t.st.metamethod(a, event)
	if h.IsNil() {
		h = t.st.metamethod(b, event)
	}
	if !h.IsNil() {
		return t.call1(h, a, b)
	}
	n := t.frames[len(t.frames)-1].names()
	if okX {
		t.typeError("perform arithmetic on", b, n.c)
	}
	t.typeError("perform arithmetic on", a, n.b)
	return Nil
}

// compute performs any arithmetic but opPow. It is small enough to be inlined.
func compute(op opcode, x, y float64) float64 {
	switch op {
	case opAdd:
		return x + y
	case opSub:
		return x - y
	case opMul:
		return x * y
	case opDiv:
		return x / y
	case opMod:
		return modulo(x, y)
	}
	return -x
}

// modulo returns a result with the sign of y. The conversion prevents a fused multiply-subtract.
func modulo(x, y float64) float64 { return x - float64(math.Floor(x/y)*y) }

func (st *State) power(x, y float64) float64 {
	switch {
	case y == 2:
		return x * x
	case st.PortableMath:
		st.Spend(mathSteps)
		return portable.FastPow(x, y)
	}
	return math.Pow(x, y)
}

// length returns #v. Lua 5.1 ignores __len on tables.
func (t *Coroutine) length(v Value) Value {
	switch o := v.o.(type) {
	case stringData:
		return Int(int(v.n))
	case *Table:
		t.st.Spend(lengthSteps(o))
		return Int(o.Len())
	}
	t.typeError("get length of", v, t.operandName(true))
	return Nil
}

func (t *Coroutine) equal(a, b Value) bool {
	t.st.chargeScan(a)
	if a.Equal(b) {
		return true
	}
	x, y := a.Table(), b.Table()
	if x == nil || y == nil || x.meta == nil || y.meta == nil {
		return false
	}
	h := x.meta.GetStr("__eq")
	if h.IsNil() || !h.Equal(y.meta.GetStr("__eq")) {
		return false
	}
	return t.call1(h, a, b).Truth()
}

// less reports whether a < b, or a <= b if orEqual is set.
func (t *Coroutine) less(a, b Value, orEqual bool) bool {
	if a.IsNumber() && b.IsNumber() {
		return a.n < b.n || orEqual && a.n == b.n
	}
	x, okX := a.Str()
	y, okY := b.Str()
	if okX && okY {
		t.st.Spend(min(len(x), len(y)) / stepBytes)
		return x < y || orEqual && x == y
	}
	if a.Type() == b.Type() {
		event := "__lt"
		if orEqual {
			event = "__le"
		}
		if h := t.orderMetamethod(a, b, event); !h.IsNil() {
			return t.call1(h, a, b).Truth()
		}
		if orEqual {
			if h := t.orderMetamethod(b, a, "__lt"); !h.IsNil() {
				return !t.call1(h, b, a).Truth()
			}
		}
		t.errorf("attempt to compare two %s values", a.Type())
	}
	t.errorf("attempt to compare %s with %s", a.Type(), b.Type())
	return false
}

// orderMetamethod returns the metamethod for event if a and b have the same one.
func (t *Coroutine) orderMetamethod(a, b Value, event string) Value {
	h := t.st.metamethod(a, event)
	if h.IsNil() || !h.Equal(t.st.metamethod(b, event)) {
		return Nil
	}
	return h
}

// concat joins values from the right to the left. vs is overwritten.
func (t *Coroutine) concat(vs []Value) Value {
	count := len(vs)
	for len(vs) > 1 {
		n := joinable(vs)
		if n >= 2 {
			vs = append(vs[:len(vs)-n], t.join(vs[len(vs)-n:]))
			continue
		}
		last := len(vs) - 1
		a, b := vs[last-1], vs[last]
		h := t.st.metamethod(a, "__concat")
		if h.IsNil() {
			h = t.st.metamethod(b, "__concat")
		}
		if h.IsNil() {
			t.concatError(vs, count)
		}
		vs = append(vs[:last-1], t.call1(h, a, b))
	}
	return vs[0]
}

// concatError reports the operand that cannot be concatenated. It is named only if it is one of the instruction's count
// operands and not an intermediate result.
func (t *Coroutine) concatError(vs []Value, count int) {
	bad := len(vs) - 2
	if _, ok := vs[bad].ToString(); ok {
		bad++
	}
	var what operand
	if list := t.frames[len(t.frames)-1].names().list; bad < len(list) && (bad < len(vs)-1 || len(vs) == count) {
		what = list[bad]
	}
	t.typeError("concatenate", vs[bad], what)
}

// joinable counts the strings and numbers at the end.
func joinable(vs []Value) int {
	n := 0
	for _, v := range slices.Backward(vs) {
		if _, ok := v.Str(); !ok && !v.IsNumber() {
			break
		}
		n++
	}
	return n
}

func (t *Coroutine) join(vs []Value) Value {
	size := 0
	var number [32]byte
	for _, v := range vs {
		if s, ok := v.Str(); ok {
			size += len(s)
		} else {
			size += len(AppendNumber(number[:0], v.n))
		}
	}
	t.st.ChargeString(size)
	var b strings.Builder
	b.Grow(size)
	for _, v := range vs {
		if s, ok := v.Str(); ok {
			b.WriteString(s)
		} else {
			b.Write(AppendNumber(number[:0], v.n))
		}
	}
	return String(b.String())
}
