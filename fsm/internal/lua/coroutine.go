package lua

import "slices"

// Coroutine is a Lua thread with its own stack. A program starts in the main coroutine.
type Coroutine struct {
	st     *State
	stack  []Value
	frames []*frame // Frames beyond the length are kept for reuse.
	// limit is the first unused stack slot, and top is the end of a variable-length list of values.
	limit, top int
	status     status
	id         uint64
	epoch      uint32   // see heap
	fn         Value    // the body; nil once it has started
	depth      int      // State.depth while it runs
	yielding   bool     // yield was called, and execute is about to return
	yielded    []Value  // the arguments of yield
	pending    resumeAt // where to store the results of yield
	inBuiltin  bool     // a builtin is running, so runtime errors get no position
}

type resumeAt struct{ at, want int }

type status string

const (
	suspended status = "suspended"
	running   status = "running"
	normal    status = "normal" // it has resumed another
	dead      status = "dead"
)

// frame is the activation record of a Lua function.
type frame struct {
	fn          *Function
	pc          int
	base        int  // stack index of register 0
	ret         int  // stack index for the results
	want        int  // number of results wanted, or -1 for all
	fromBuiltin bool // a builtin called it
	varargs     []Value
}

const (
	framesMax      = 20000 // call depth, like LUAI_MAXCALLS
	stackMax       = 1 << 20
	coroutineBytes = 1024
)

func (l *Library) openCoroutine() {
	l.Set("coroutine", TableValue(Funcs("coroutine", map[string]func(c *Call){
		"create": func(c *Call) { c.Push(Value{o: c.newCoroutine()}) },
		"wrap": func(c *Call) {
			co := c.newCoroutine()
			c.Push(closureOver(func(c *Call) { c.wrapped(co) }, Value{o: co}))
		},
		"resume": coResume, "yield": coYield, "status": coStatus,
		"running": func(c *Call) {
			if c.t != c.st.main {
				c.Push(Value{o: c.t})
			}
		},
	})))
}

func (c *Call) newCoroutine() *Coroutine {
	f := c.Arg(0)
	if fn := f.Function(); fn == nil || fn.builtin != nil {
		c.ArgError(0, "Lua function expected")
	}
	c.st.Charge(coroutineBytes)
	return &Coroutine{st: c.st, fn: f, status: suspended}
}

func (c *Call) coroutine() *Coroutine {
	co, _ := c.Arg(0).o.(*Coroutine)
	if co == nil {
		c.ArgError(0, "coroutine expected")
	}
	return co
}

func coResume(c *Call) {
	co := c.coroutine()
	c.pushStatus(c.resume(co, c.args[1:]))
}

func (c *Call) wrapped(co *Coroutine) {
	rets, err := c.resume(co, c.args)
	if err != nil {
		if s, ok := err.Value.Str(); ok && c.caller != nil {
			err.Value = c.st.NewString(c.t.where() + s)
		}
		panic(&thrown{*err})
	}
	c.Push(rets...)
}

func coYield(c *Call) {
	if c.t == c.st.main || c.st.depth != c.t.depth+1 {
		c.t.errorf("attempt to yield across metamethod/C-call boundary")
	}
	c.t.yielded = slices.Clone(c.args)
	c.st.Charge(valueBytes * len(c.args))
	c.t.yielding = true
}

func coStatus(c *Call) { c.Push(String(string(c.coroutine().status))) }

// resume runs a coroutine until it yields or ends.
func (c *Call) resume(co *Coroutine, args []Value) (rets []Value, err *Error) {
	if co.status != suspended {
		return nil, &Error{Value: String("cannot resume " + string(co.status) + " coroutine")}
	}
	st, from, depth := c.st, c.t, c.st.depth
	from.status, co.status, st.cur = normal, running, co
	callbacks := st.heap.callbacks
	defer func() {
		st.heap.callbacks = callbacks
		st.cur, st.depth, from.status = from, depth, running
		if r := recover(); r != nil {
			co.status = dead
			t, ok := r.(*thrown)
			if !ok || t.Fatal {
				panic(r)
			}
			st.Spend(caughtSteps)
			err = &t.Error
		}
	}()
	st.enter(c.t)
	co.depth = st.depth
	return co.proceed(args), nil
}

// proceed starts the coroutine, or continues it after a yield.
func (co *Coroutine) proceed(args []Value) []Value {
	if f := co.fn.Function(); f != nil {
		co.fn = Nil
		co.storeCall(0, FunctionValue(f), args)
		co.pushFrame(f, 0, len(args), -1)
	} else {
		co.storeResults(co.pending.at, co.pending.want, args)
	}
	co.execute(1)
	if co.yielding {
		co.yielding, co.status = false, suspended
		return co.yielded
	}
	co.status = dead
	return co.stack[:co.top]
}
