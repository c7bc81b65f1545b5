package lua

import (
	"cmp"
	"fmt"
	"strconv"
)

// Call is one call of a builtin: its arguments, and its results so far. It is valid until the builtin returns.
type Call struct {
	st     *State
	t      *Coroutine
	args   []Value
	rets   []Value
	caller *frame // nil if the caller is another builtin
	// statement is set if the caller takes no results.
	statement bool
}

// Discarded reports whether the call is a statement, so that the program cannot see its results.
func (c *Call) Discarded() bool { return c.statement }

// State returns the run that the call belongs to.
func (c *Call) State() *State { return c.st }

// NArgs returns the number of arguments.
func (c *Call) NArgs() int { return len(c.args) }

// Arg returns argument i, counted from 0, or Nil if there are fewer.
func (c *Call) Arg(i int) Value {
	if i < len(c.args) {
		return c.args[i]
	}
	return Nil
}

// Push appends results.
func (c *Call) Push(vs ...Value) { c.rets = append(c.rets, vs...) }

// Last returns the result that was pushed last.
func (c *Call) Last() Value { return c.rets[len(c.rets)-1] }

// Drop removes the last n results.
func (c *Call) Drop(n int) { c.rets = c.rets[:len(c.rets)-n] }

// PushString appends a newly built string to the results and charges for it.
func (c *Call) PushString(s string) { c.Push(c.st.NewString(s)) }

// Throw raises v as a Lua error.
func (c *Call) Throw(v Value) { c.st.throw(v) }

// Abort aborts the run with an error that the program cannot catch.
func (c *Call) Abort(text string) { c.st.fatal(text) }

// Errorf raises an error message prefixed with the caller's position.
func (c *Call) Errorf(format string, args ...any) {
	where := ""
	if c.caller != nil {
		where = c.t.where()
	}
	c.st.throw(String(where + fmt.Sprintf(format, args...)))
}

// ArgError raises a "bad argument" error for argument i, counted from 0.
func (c *Call) ArgError(i int, text string) {
	var callee operand
	if c.caller != nil {
		callee = c.caller.names().b
	}
	n := i + 1
	if callee.kind == "method" {
		if n--; n == 0 {
			c.Errorf("calling '%s' on bad self (%s)", callee.name, text)
		}
	}
	c.Errorf("bad argument #%d to '%s' (%s)", n, cmp.Or(callee.name, "?"), text)
}

func (c *Call) typeError(i int, want string) {
	got := "no value"
	if i < len(c.args) {
		got = c.args[i].Type()
	}
	c.ArgError(i, want+" expected, got "+got)
}

// Any returns argument i and raises an error if it is missing.
func (c *Call) Any(i int) Value {
	if i >= len(c.args) {
		c.ArgError(i, "value expected")
	}
	return c.args[i]
}

// Table returns argument i and raises an error unless it is a table.
func (c *Call) Table(i int) *Table {
	t := c.Arg(i).Table()
	if t == nil {
		c.typeError(i, "table")
	}
	return t
}

// String returns argument i and raises an error unless it is a string or a number.
func (c *Call) String(i int) string {
	s, ok := c.Arg(i).ToString()
	if !ok {
		c.typeError(i, "string")
	}
	return s
}

// Number returns argument i and raises an error unless it is a number or a numeric string.
func (c *Call) Number(i int) float64 {
	n, ok := c.st.toNumber(c.Arg(i))
	if !ok {
		c.typeError(i, "number")
	}
	return n
}

// Int returns numeric argument i, truncated toward zero.
func (c *Call) Int(i int) int { return toInt(c.Number(i)) }

// OptInt returns integer argument i, or def if it is nil or missing.
func (c *Call) OptInt(i, def int) int {
	if c.Arg(i).IsNil() {
		return def
	}
	return c.Int(i)
}

// OptString returns string argument i, or def if it is nil or missing.
func (c *Call) OptString(i int, def string) string {
	if c.Arg(i).IsNil() {
		return def
	}
	return c.String(i)
}

// Try calls f in protected mode, like pcall. It does not catch fatal errors.
func (c *Call) Try(f Value, args ...Value) ([]Value, *Error) { return c.t.try(f, args) }

// Args returns all arguments. They are valid until the next call.
func (c *Call) Args() []Value { return c.args }

// Where returns the "source:line: " prefix for the innermost Lua function.
func (c *Call) Where() string { return c.t.where() }

// position returns the current line of the innermost Lua function.
func (t *Coroutine) position() (source string, line int) {
	if n := len(t.frames); n > 0 {
		f := t.frames[n-1]
		return f.fn.proto.source, int(f.fn.proto.lines[max(f.pc-1, 0)])
	}
	return "", 0
}

// where formats the position as the prefix of an error message.
func (t *Coroutine) where() string {
	source, line := t.position()
	if source == "" {
		return ""
	}
	return source + ":" + strconv.Itoa(line) + ": "
}

// errorf raises a runtime error of the VM.
func (t *Coroutine) errorf(format string, args ...any) {
	where := ""
	if !t.inBuiltin {
		where = t.where()
	}
	t.st.throw(String(where + fmt.Sprintf(format, args...)))
}

// typeError raises "attempt to <verb> ...", naming the variable if it is known.
func (t *Coroutine) typeError(verb string, v Value, what operand) {
	if what.kind == "" {
		t.errorf("attempt to %s a %s value", verb, v.Type())
	}
	t.errorf("attempt to %s %s '%s' (a %s value)", verb, what.kind, what.name, v.Type())
}
