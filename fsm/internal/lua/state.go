package lua

import (
	"maps"
	"slices"
	"strings"
)

// Limits bound a run. Nodes must agree on them.
type Limits struct {
	// Steps limits the instructions executed. Slow operations count as several.
	Steps int64
	// Bytes limits the total allocation, including garbage unless the host calls Collect.
	Bytes int64
	// StringBytes limits the length of a string.
	StringBytes int
}

// Messages of the fatal errors.
const (
	ErrSteps  = "script ran for too long"
	ErrBytes  = "script used too much memory"
	ErrString = "string is too long"
)

// Error is a compile-time or runtime error.
type Error struct {
	// Value is what the program threw.
	Value Value
	// Source and Line are where it was thrown, or zero if that is unknown.
	Source string
	Line   int
	// Fatal marks an error that the program cannot catch, such as an exhausted limit.
	Fatal bool
}

// Error implements error.
func (e *Error) Error() string {
	if s, ok := e.Value.ToString(); ok {
		return s
	}
	return "(error object is a " + e.Value.Type() + " value)"
}

// thrown is the panic value that carries a Lua error.
type thrown struct{ Error }

// Library is a set of globals. It must not be modified once a State uses it.
type Library struct {
	globals *Table
	strings *Table // the metatable of strings
}

// NewEmptyLibrary returns a library with no globals. String methods still work.
func NewEmptyLibrary() *Library { return &Library{globals: &Table{}, strings: NewLibrary().strings} }

// NewLibrary returns the subset of the standard library that scripts may use.
func NewLibrary() *Library {
	l := &Library{globals: &Table{}}
	l.openBase()
	l.openCoroutine()
	l.openMath()
	l.openTable()
	l.openString()
	return l
}

// Set sets a global. Tables are made read-only, recursively.
func (l *Library) Set(name string, v Value) {
	if t := v.Table(); t != nil {
		makeReadonly(t, name)
	}
	l.globals.SetStr(name, v)
}

// Constant makes t read-only, so that all runs can share it, and returns it. name determines its address.
func Constant(name string, t *Table) *Table {
	makeReadonly(t, name)
	return t
}

func makeReadonly(t *Table, name string) {
	t.readonly = true
	if t.id == 0 {
		t.id = fixedID(name)
	}
	for i := range t.ents {
		k, _ := t.ents[i].key.Str()
		if sub := t.ents[i].val.Table(); sub != nil && !sub.readonly {
			makeReadonly(sub, name+"."+k)
		}
	}
}

// SetMeta gives the globals a metatable, which is made read-only.
func (l *Library) SetMeta(m *Table) {
	makeReadonly(m, "_G.meta")
	l.globals.meta = m
}

// Funcs returns a table of builtins, inserted in sorted order so that iteration is deterministic.
func Funcs(lib string, fs map[string]func(c *Call)) *Table {
	t := &Table{}
	for _, n := range slices.Sorted(maps.Keys(fs)) {
		t.SetStr(n, FunctionValue(NewBuiltin(lib+"."+n, fs[n])))
	}
	return t
}

// State is one run of a program.
type State struct {
	arena
	lib     *Library
	globals *Table
	limits  Limits
	steps   int64 // remaining
	extra   int64 // the steps that MoreSteps has granted
	bytes   int64 // remaining
	heap    heap
	ids     uint64
	random  uint64
	main    *Coroutine
	cur     *Coroutine
	depth   int // nesting of Go calls
	slots   map[any]any
	// instance has the objects of the Template that the run began with, if any, until the first Collect.
	instance *instance
	// Host is arbitrary context for the embedder's builtins.
	Host any
	// UnpackPadding makes struct.unpack skip "x", as Redis does. Release 0.1.0 raises an error instead, so the host
	// must set this according to the cluster level.
	UnpackPadding bool
	// PortableMath makes ^ and the math library give the same bits on every processor. The host must set this according
	// to the cluster level too.
	PortableMath bool
	// LongStringsFatal makes Limits.StringBytes end the run as the other limits do, instead of raising an ordinary
	// error. It also depends on the cluster level.
	LongStringsFatal bool
	// ArgTables gives functions with the parameter "..." the variable arg. It also depends on the cluster level.
	ArgTables bool
	// MoreSteps, if set, is called whenever the steps run out. It returns additional steps, or 0 to end the run. After
	// returning 0 it must keep returning 0.
	MoreSteps func() int64
	// MoreBytes, if set, is called when the memory runs out. It returns at least the missing bytes, or 0 to end the run.
	MoreBytes func(missing int64) int64
}

// NewState starts a run with a private copy of l's globals. seed initializes math.random.
func NewState(l *Library, limits Limits, seed uint64) *State {
	st := states.Get().(*State)
	st.limits, st.steps, st.bytes, st.random = limits, limits.Steps, limits.Bytes, seed
	st.UseLibrary(l)
	st.main.st, st.main.status, st.cur = st, running, st.main
	return st
}

// UseLibrary replaces the run's globals with those of l.
func (st *State) UseLibrary(l *Library) {
	g := &st.tables.take(1)[0]
	*g = *l.globals
	g.ents = append(st.entries.take(len(g.ents))[:0], g.ents...)
	g.id = fixedID("_G")
	st.lib, st.globals = l, g
	st.SetGlobal("_G", TableValue(g))
	g.readonly = true
}

// SetGlobal overrides a global for this run. It does nothing unless the Library defines name.
func (st *State) SetGlobal(name string, v Value) {
	if i := st.globals.findString(name); i >= 0 {
		st.globals.ents[i].val = v
	}
}

// Steps returns how many steps are left.
func (st *State) Steps() int64 { return st.steps }

// StepsTaken returns how many steps the run has been charged so far.
func (st *State) StepsTaken() int64 { return st.limits.Steps + st.extra - st.steps }

// Spend charges steps and aborts the run if they are exhausted.
func (st *State) Spend(steps int) {
	if st.steps -= int64(steps); st.steps < 0 {
		st.refillOrAbort()
	}
}

// refillOrAbort asks for more steps and aborts the run if there are none.
func (st *State) refillOrAbort() {
	if !st.refill() {
		st.fatal(ErrSteps)
	}
}

func (st *State) refill() bool {
	for st.steps < 0 && st.MoreSteps != nil {
		n := st.MoreSteps()
		if n <= 0 {
			break
		}
		st.steps += n
		st.extra += n
	}
	return st.steps >= 0
}

// Charge charges the bytes and steps of an allocation, and aborts the run if either is exhausted.
func (st *State) Charge(bytes int) {
	if st.bytes -= int64(bytes); st.bytes < 0 && !st.hasBytes(0) {
		st.Exhaust()
	}
	st.SpendOnCopy(bytes)
}

// SpendOnCopy charges only the steps of an allocation.
func (st *State) SpendOnCopy(bytes int) { st.Spend(CopySteps(bytes)) }

// CopySteps returns the steps of an allocation.
func CopySteps(bytes int) int { return allocSteps + bytes/allocStepBytes }

// hasBytes reports whether n bytes are left, after asking for more if necessary.
func (st *State) hasBytes(n int64) bool {
	if st.bytes < n && st.MoreBytes != nil {
		more := st.MoreBytes(n - st.bytes)
		st.bytes += more
		st.heap.granted += more
	}
	return st.bytes >= n
}

// Exhaust aborts the run for lack of memory.
func (st *State) Exhaust() { st.fatal(ErrBytes) }

// ChargeDeferred charges bytes and steps without raising an error, for callers that cannot be interrupted. It reports
// whether anything is left. If not, the caller must end the run: Spend does so only if it lacks steps.
func (st *State) ChargeDeferred(bytes, steps int) bool {
	st.bytes -= int64(bytes)
	st.steps -= int64(steps + bytes/allocStepBytes)
	return st.hasBytes(0) && (st.steps >= 0 || st.refill())
}

const stringBytes = 32 // overhead per string

// NewString charges for a newly built string and returns it as a Value.
func (st *State) NewString(s string) Value {
	st.ChargeString(len(s))
	return String(s)
}

// NewSubstring is NewString for a part of another string. It makes a copy, or the part would keep all of that alive.
func (st *State) NewSubstring(s string) Value {
	st.ChargeString(len(s))
	return String(strings.Clone(s))
}

// ChargeString charges for a new string of n bytes.
func (st *State) ChargeString(n int) {
	st.CheckStringSize(n)
	st.Charge(stringBytes + n)
}

// CheckStringSize raises an error if a string of n bytes would exceed a limit. Call it before building the string.
func (st *State) CheckStringSize(n int) {
	switch {
	case n > st.limits.StringBytes && st.LongStringsFatal:
		st.fatal(ErrString)
	case n > st.limits.StringBytes:
		st.throw(String(st.cur.where() + ErrString))
	case !st.hasBytes(int64(n)):
		st.Exhaust()
	}
}

// Slot returns the per-run value stored under key, calling create on first use.
func (st *State) Slot(key any, create func() any) any {
	v, ok := st.slots[key]
	if !ok {
		if st.slots == nil {
			st.slots = map[any]any{}
		}
		v = create()
		st.slots[key] = v
	}
	return v
}

func (st *State) throw(v Value) { st.raise(Error{Value: v}) }

// fatal ends the run with an error that the program cannot catch.
func (st *State) fatal(text string) { st.raise(Error{Value: String(text), Fatal: true}) }

func (st *State) raise(e Error) {
	e.Source, e.Line = st.cur.position()
	panic(&thrown{e})
}

// Protect calls f and catches any Lua error. It is for host code that charges the run outside a call, for example to
// convert results.
func (st *State) Protect(f func()) (err *Error) {
	defer func() {
		if r := recover(); r != nil {
			t, ok := r.(*thrown)
			if !ok {
				panic(r)
			}
			err = &t.Error
		}
	}()
	f()
	return nil
}

// Load returns a compiled chunk as a function.
func (st *State) Load(p *Proto) Value {
	if st.ArgTables && p.withArg != nil {
		p = p.withArg
	}
	return FunctionValue(&Function{proto: p})
}

// Run calls a compiled chunk without arguments and returns its results.
func (st *State) Run(p *Proto) ([]Value, *Error) { return st.Call(st.Load(p)) }

// Call calls f from the host. It must not be used inside a builtin.
func (st *State) Call(f Value, args ...Value) (rets []Value, err *Error) {
	st.cur, st.depth = st.main, 0
	st.main.frames, st.main.limit, st.main.inBuiltin = st.main.frames[:0], 0, false
	err = st.Protect(func() { rets = slices.Clone(st.main.call(f, args...)) })
	return rets, err
}
