package lua

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"
)

func (l *Library) openBase() {
	l.Set("_G", Bool(true)) // a placeholder that each State replaces
	l.Set("_VERSION", String("Lua 5.1"))
	for _, e := range Funcs("_G", baseFuncs).ents {
		l.globals.Set(e.key, e.val)
	}
}

var baseFuncs = map[string]func(c *Call){
	"assert": baseAssert, "error": baseError, "pcall": basePcall, "xpcall": baseXpcall,
	"getmetatable": baseGetmetatable, "setmetatable": baseSetmetatable,
	"rawequal": baseRawequal, "rawget": baseRawget, "rawset": baseRawset,
	"next": baseNext, "pairs": basePairs, "ipairs": baseIpairs,
	"select": baseSelect, "unpack": baseUnpack,
	"tonumber": baseTonumber, "tostring": baseTostring,
	"type": func(c *Call) { c.Push(String(c.Any(0).Type())) },
	"load": baseLoad, "loadstring": baseLoadstring,
	"collectgarbage": func(c *Call) { c.Push(Int(0)) },
	"gcinfo":         func(c *Call) { c.Push(Int(0)) },
}

func baseAssert(c *Call) {
	if !c.Any(0).Truth() {
		c.Errorf("%s", c.OptString(1, "assertion failed!"))
	}
	c.Push(c.args...)
}

// baseError implements error(), which prefixes a string with the position at the given stack level.
func baseError(c *Call) {
	level := c.OptInt(1, 1)
	v := c.Arg(0)
	s, ok := v.ToString()
	if ok && level > 0 {
		v = c.st.NewString(c.level(level) + s)
	}
	c.Throw(v)
}

// level returns the position at stack level n, where 1 is the builtin's caller. Builtins have no position.
func (c *Call) level(n int) string {
	host := c.caller == nil
	for at, v := range slices.Backward(c.t.frames) {
		if host {
			n--
		}
		if n == 0 {
			break
		}
		if n--; n == 0 {
			caller := Coroutine{frames: c.t.frames[:at+1]}
			return caller.where()
		}
		host = v.fromBuiltin
	}
	return ""
}

func basePcall(c *Call) {
	c.Any(0)
	c.pushStatus(c.t.try(c.args[0], c.args[1:]))
}

// pushStatus pushes the results of a protected call: true and its values, or false and its error.
func (c *Call) pushStatus(rets []Value, err *Error) {
	if err != nil {
		c.Push(Bool(false), err.Value)
		return
	}
	c.Push(Bool(true))
	c.Push(rets...)
}

func baseXpcall(c *Call) {
	handler := c.Any(1)
	rets, err := c.t.try(c.args[0], nil)
	if err == nil {
		c.pushStatus(rets, nil)
		return
	}
	rets, err = c.t.try(handler, []Value{err.Value})
	c.Push(Bool(false))
	if err != nil {
		c.Push(String("error in error handling"))
		return
	}
	c.Push(rets...)
}

func baseGetmetatable(c *Call) {
	m := c.st.metatable(c.Any(0))
	if m == nil {
		c.Push(Nil)
		return
	}
	if p := m.GetStr("__metatable"); !p.IsNil() {
		c.Push(p)
		return
	}
	c.Push(TableValue(m))
}

func baseSetmetatable(c *Call) {
	t := c.Table(0)
	m := c.Arg(1)
	if !m.IsNil() && m.Table() == nil || c.NArgs() < 2 {
		c.ArgError(1, "nil or table expected")
	}
	if t.meta != nil && !t.meta.GetStr("__metatable").IsNil() {
		c.Errorf("cannot change a protected metatable")
	}
	if !c.st.mayWrite(t) {
		c.t.errorf("Attempt to modify a readonly table")
	}
	t.meta = m.Table()
	c.Push(c.args[0])
}

func baseRawequal(c *Call) {
	c.st.chargeScan(c.Any(0))
	c.Push(Bool(c.args[0].Equal(c.Any(1))))
}

func baseRawget(c *Call) {
	t := c.Table(0)
	c.st.chargeScan(c.Any(1))
	c.Push(t.Get(c.args[1]))
}

func baseRawset(c *Call) {
	t := c.Table(0)
	c.st.chargeScan(c.Any(1))
	c.t.rawSet(t, c.args[1], c.Any(2))
	c.Push(c.args[0])
}

func baseNext(c *Call) {
	t := c.Table(0)
	c.st.chargeScan(c.Arg(1))
	k, v, skipped, ok := t.Next(c.Arg(1))
	if !ok {
		c.t.errorf("invalid key to 'next'")
	}
	c.st.Spend(skipped)
	if k.IsNil() {
		c.Push(Nil)
		return
	}
	c.Push(k, v)
}

var nextFunction = NewBuiltin("_G.next", baseNext)

func basePairs(c *Call) {
	c.Table(0)
	c.Push(FunctionValue(nextFunction), c.args[0], Nil)
}

var ipairsStep = NewBuiltin("_G.ipairs.step", func(c *Call) {
	i := c.Int(1) + 1
	if v := c.Table(0).GetInt(i); !v.IsNil() {
		c.Push(Int(i), v)
		return
	}
	c.Push(Nil)
})

func baseIpairs(c *Call) {
	c.Table(0)
	c.Push(FunctionValue(ipairsStep), c.args[0], Int(0))
}

func baseSelect(c *Call) {
	if s, ok := c.Arg(0).Str(); ok && s == "#" {
		c.Push(Int(c.NArgs() - 1))
		return
	}
	n := c.Int(0)
	switch {
	case n < 0:
		n += c.NArgs()
	case n > c.NArgs():
		n = c.NArgs()
	}
	if n < 1 {
		c.ArgError(0, "index out of range")
	}
	c.Push(c.args[n:]...)
}

// argsMax is how many values a call can pass: LUAI_MAXCSTACK.
const argsMax = 8000

func baseUnpack(c *Call) {
	t := c.Table(0)
	i, j := c.OptInt(1, 1), c.OptInt(2, t.Len())
	if i > j {
		return
	}
	if j-i >= argsMax-c.NArgs() {
		c.Errorf("too many results to unpack")
	}
	for ; i <= j; i++ {
		c.Push(t.GetInt(i))
	}
}

func baseTonumber(c *Call) {
	base := c.OptInt(1, 10)
	if base == 10 {
		if n, ok := c.st.toNumber(c.Any(0)); ok {
			c.Push(Number(n))
			return
		}
		c.Push(Nil)
		return
	}
	s := c.String(0)
	c.st.Spend(len(s) / 2)
	if base < 2 || base > 36 {
		c.ArgError(1, "base out of range")
	}
	if n, ok := parseBase(s, base); ok {
		c.Push(Number(n))
		return
	}
	c.Push(Nil)
}

// parseBase parses like C's strtoul: a minus sign negates modulo 2^64, and overflow saturates.
func parseBase(s string, base int) (float64, bool) {
	s = strings.Trim(s, syntax.Spaces)
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		s = s[2:]
	}
	if s == "" {
		return 0, false
	}
	n, over := uint64(0), false
	for i := range len(s) {
		d := digitOf(s[i])
		if d >= base {
			return 0, false
		}
		if n > (math.MaxUint64-uint64(d))/uint64(base) {
			over = true
		}
		n = n*uint64(base) + uint64(d)
	}
	switch {
	case over:
		n = math.MaxUint64
	case negative:
		n = -n
	}
	return float64(n), true
}

func digitOf(c byte) int {
	switch {
	case syntax.IsDigit(c):
		return int(c - '0')
	case c != '_' && syntax.IsAlpha(c):
		return int(c|0x20-'a') + 10
	}
	return math.MaxInt
}

func baseTostring(c *Call) {
	v := c.Any(0)
	if h := c.st.metamethod(v, "__tostring"); !h.IsNil() {
		c.Push(c.t.call1(h, v))
		return
	}
	if _, ok := v.Str(); ok {
		c.Push(v)
		return
	}
	c.PushString(c.st.display(v))
}
