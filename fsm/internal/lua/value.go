package lua

import (
	"fmt"
	"strconv"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"
)

// Value is a Lua value. The zero Value is nil.
type Value struct {
	_ [0]func() // == would compare the addresses of strings; see Equal
	o any       // nil, boolTag, numTag, stringData, *Table, *Function, *Coroutine or *Userdata
	n float64   // the number; 1 for true; the length of a string, plus sharedMark if it is shared
}

// Equal implements rawequal.
func (v Value) Equal(w Value) bool {
	if s, ok := v.Str(); ok {
		other, ok := w.Str()
		return ok && s == other
	}
	return v.n == w.n && v.o == w.o
}

// valueKey is a Value as the key of a Go map.
type valueKey struct {
	o any
	n float64
}

func (v Value) key() valueKey {
	if s, ok := v.Str(); ok {
		return valueKey{o: s}
	}
	return valueKey{v.o, v.n}
}

type (
	numTag  struct{}
	boolTag struct{}
	// stringData points to the bytes of a string. A pointer fits into an interface, whereas a string would be
	// allocated.
	stringData *byte
)

// Userdata is a host value that is opaque to programs.
type Userdata struct{ Name string }

// Nil is the nil value.
var Nil Value

// Number makes a number.
func Number(n float64) Value { return Value{o: numTag{}, n: n} }

// Int makes a number from an integer.
func Int(n int) Value { return Number(float64(n)) }

// Bool makes a boolean.
func Bool(b bool) Value {
	if b {
		return Value{o: boolTag{}, n: 1}
	}
	return Value{o: boolTag{}}
}

// String makes a string without charging for it. Use State.NewString if the program controls the length.
func String(s string) Value { return Value{o: stringData(unsafe.StringData(s)), n: float64(len(s))} }

// sharedMark is a fraction, so that it takes no room in a Value and vanishes when the length becomes an int.
const sharedMark = 0.5

// SharedString makes a string whose bytes the host keeps alive and accounts for until the run ends. Collect does not
// count them. A program cannot tell it from any other string.
func SharedString(s string) Value {
	v := String(s)
	v.n += sharedMark
	return v
}

// IsShared reports whether v comes from SharedString.
func (v Value) IsShared() bool {
	s, ok := v.Str()
	return ok && v.n != float64(len(s))
}

// TableValue wraps t in a Value.
func TableValue(t *Table) Value { return Value{o: t} }

// FunctionValue wraps f in a Value.
func FunctionValue(f *Function) Value { return Value{o: f} }

// UserdataValue wraps u in a Value.
func UserdataValue(u *Userdata) Value { return Value{o: u} }

// IsNil reports whether v is nil.
func (v Value) IsNil() bool { return v.o == nil }

// IsNumber reports whether v is a number. Numeric strings do not count.
func (v Value) IsNumber() bool {
	_, ok := v.o.(numTag)
	return ok
}

// Truth reports whether v is neither nil nor false.
func (v Value) Truth() bool {
	if v.o == nil {
		return false
	}
	if _, ok := v.o.(boolTag); ok {
		return v.n != 0
	}
	return true
}

// IsBool reports whether v is a boolean.
func (v Value) IsBool() bool {
	_, ok := v.o.(boolTag)
	return ok
}

// Str returns a string value.
func (v Value) Str() (s string, ok bool) {
	if data, ok := v.o.(stringData); ok {
		return unsafe.String(data, int(v.n)), true
	}
	return "", false
}

// Num returns a number value.
func (v Value) Num() (n float64, ok bool) {
	if _, isString := v.o.(stringData); isString {
		return 0, false
	}
	return v.n, v.IsNumber()
}

// Table returns the table in v, or nil if v has another type.
func (v Value) Table() *Table {
	t, _ := v.o.(*Table)
	return t
}

// Function returns the function in v, or nil if v has another type.
func (v Value) Function() *Function {
	f, _ := v.o.(*Function)
	return f
}

// Type returns the result of type(v).
func (v Value) Type() string {
	switch v.o.(type) {
	case nil:
		return "nil"
	case boolTag:
		return "boolean"
	case numTag:
		return "number"
	case stringData:
		return "string"
	case *Table:
		return "table"
	case *Function:
		return "function"
	case *Coroutine:
		return "thread"
	}
	return "userdata"
}

// ToNumber converts a number or numeric string, as arithmetic does.
func (v Value) ToNumber() (n float64, ok bool) {
	if v.IsNumber() {
		return v.n, true
	}
	if s, ok := v.Str(); ok {
		return syntax.ParseNumber(s)
	}
	return 0, false
}

// ToString converts a string or number, as concatenation does.
func (v Value) ToString() (s string, ok bool) {
	if v.IsNumber() {
		return FormatNumber(v.n), true
	}
	return v.Str()
}

// Function is a closure over a Proto, or a builtin.
type Function struct {
	proto   *Proto
	cells   []*cell
	builtin func(c *Call)
	id      uint64
	epoch   uint32 // see heap
}

// NewBuiltin wraps a Go function. Its printed address is derived from the qualified name, such as "string.rep".
func NewBuiltin(name string, f func(c *Call)) *Function {
	return &Function{builtin: f, id: fixedID(name)}
}

// cell is a local variable that closures share.
type cell struct {
	v     Value
	epoch uint32 // see heap
}

// fixedID derives the ID of a library object from its name, so that it does not depend on earlier runs.
func fixedID(name string) uint64 {
	h := uint64(14695981039346656037) // FNV-1a
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	return h&0xffffffffff | 1<<40
}

// display implements tostring for values without a __tostring metamethod.
func (st *State) display(v Value) string {
	switch o := v.o.(type) {
	case nil:
		return "nil"
	case boolTag:
		return strconv.FormatBool(v.n != 0)
	case numTag, stringData:
		s, _ := v.ToString()
		return s
	case *Table:
		st.noteChange(o.epoch)
		return "table: " + st.address(&o.id)
	case *Function:
		st.noteChange(o.epoch)
		return "function: " + st.address(&o.id)
	case *Coroutine:
		return "thread: " + st.address(&o.id)
	case *Userdata:
		return "userdata: " + o.Name
	}
	return "?"
}

// address returns a deterministic substitute for an address. Objects are numbered in the order they are first printed.
func (st *State) address(id *uint64) string {
	if *id == 0 {
		st.ids++
		*id = st.ids
	}
	return fmt.Sprintf("0x%012x", *id)
}
