package lua

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"
)

func (l *Library) openString() {
	t := Funcs("string", map[string]func(c *Call){
		"byte": stringByte, "char": stringChar, "find": stringFind, "format": stringFormat, "gmatch": stringGmatch,
		"gfind": stringGmatch, "gsub": stringGsub, "match": stringMatch, "rep": stringRep, "sub": stringSub,
		"len":     func(c *Call) { c.Push(Int(len(c.String(0)))) },
		"lower":   func(c *Call) { c.PushString(flipCase(c, 'A', 'Z')) },
		"upper":   func(c *Call) { c.PushString(flipCase(c, 'a', 'z')) },
		"reverse": stringReverse,
		"dump":    stringDump,
	})
	l.Set("string", TableValue(t))
	l.strings = &Table{}
	l.strings.SetStr("__index", TableValue(t))
	makeReadonly(l.strings, "string.meta")
}

// flipCase flips the case of the letters between first and last.
func flipCase(c *Call, first, last byte) string {
	s := c.String(0)
	c.st.CheckStringSize(len(s))
	b := []byte(s)
	for i, ch := range b {
		if first <= ch && ch <= last {
			b[i] = ch ^ 0x20
		}
	}
	return string(b)
}

// position converts a possibly negative index to a 1-based one. It returns 0 for an index before the start.
func position(i, n int) int {
	if i < 0 {
		i += n + 1
	}
	return max(i, 0)
}

func stringSub(c *Call) {
	s := c.String(0)
	i, j := position(c.Int(1), len(s)), position(c.OptInt(2, -1), len(s))
	i, j = max(i, 1), min(j, len(s))
	if i > j {
		c.Push(String(""))
		return
	}
	c.Push(c.st.NewSubstring(s[i-1 : j]))
}

func stringByte(c *Call) {
	s := c.String(0)
	i := position(c.OptInt(1, 1), len(s))
	j := min(position(c.OptInt(2, i), len(s)), len(s))
	i = max(i, 1)
	if j-i >= argsMax {
		c.Errorf("string slice too long")
	}
	for ; i <= j; i++ {
		c.Push(Int(int(s[i-1])))
	}
}

func stringChar(c *Call) {
	b := make([]byte, c.NArgs())
	for i := range b {
		n := c.Int(i)
		if n < 0 || n > 255 {
			c.ArgError(i, "invalid value")
		}
		b[i] = byte(n)
	}
	c.PushString(string(b))
}

func stringRep(c *Call) {
	s, n := c.String(0), max(c.Int(1), 0)
	if len(s) > 0 && n > c.st.limits.StringBytes/len(s) {
		c.st.CheckStringSize(c.st.limits.StringBytes + 1)
	}
	c.st.CheckStringSize(len(s) * n)
	c.PushString(strings.Repeat(s, n))
}

func stringReverse(c *Call) {
	s := c.String(0)
	c.st.CheckStringSize(len(s))
	b := []byte(s)
	slices.Reverse(b)
	c.PushString(string(b))
}

// stringDump returns only the bytecode signature. Neither Redis nor this VM loads bytecode.
func stringDump(c *Call) {
	f := c.Arg(0).Function()
	switch {
	case f == nil:
		c.typeError(0, "function")
	case f.builtin != nil:
		c.Errorf("unable to dump given function")
	}
	c.Push(String("\x1bLua"))
}

func stringFind(c *Call)  { find(c, true) }
func stringMatch(c *Call) { find(c, false) }

// find implements string.find if positions is set, and string.match otherwise.
func find(c *Call, positions bool) {
	s, pat := c.String(0), c.String(1)
	at := position(c.OptInt(2, 1), len(s)) - 1
	at = min(max(at, 0), len(s))
	if positions && (c.Arg(3).Truth() || !strings.ContainsAny(pat, specials)) {
		c.st.Spend(len(s) / stepBytes)
		if i := strings.Index(s[at:], pat); i >= 0 {
			c.Push(Int(at+i+1), Int(at+i+len(pat)))
			return
		}
		c.Push(Nil)
		return
	}
	m := newMatcher(c, s, pat)
	anchored := m.anchored()
	for ; at <= len(s); at++ {
		if end := m.matchAt(at); end >= 0 {
			if positions {
				c.Push(Int(at+1), Int(end))
			}
			c.Push(m.captures(at, end, !positions)...)
			return
		}
		if anchored {
			break
		}
	}
	c.Push(Nil)
}

func stringGmatch(c *Call) {
	s, pat := c.String(0), c.String(1)
	at := 0
	c.Push(closureOver(func(c *Call) {
		m := newMatcher(c, s, pat)
		for ; at <= len(s); at++ {
			end := m.matchAt(at)
			if end < 0 {
				continue
			}
			c.Push(m.captures(at, end, true)...)
			at = end
			if end == m.start {
				at++ // Skip a byte after an empty match.
			}
			return
		}
		c.Push(Nil)
	}, String(s), String(pat)))
}

func stringGsub(c *Call) {
	s, pat, repl := c.String(0), c.String(1), c.Arg(2)
	_, text := repl.ToString()
	if !text && repl.Table() == nil && repl.Function() == nil {
		c.ArgError(2, "string/function/table expected")
	}
	limit := c.OptInt(3, len(s)+1)
	m := newMatcher(c, s, pat)
	anchored := m.anchored()
	var b strings.Builder
	at, n := 0, 0
	for n < limit {
		end := m.matchAt(at)
		if end >= 0 {
			n++
			m.replace(&b, repl, at, end)
		}
		switch {
		case end > at:
			at = end
		case at < len(s):
			b.WriteByte(s[at])
			at++
		default:
			at = len(s) + 1
		}
		if at > len(s) || anchored {
			break
		}
	}
	if at < len(s) {
		b.WriteString(s[at:])
	}
	c.PushString(b.String())
	c.Push(Int(n))
}

// replace writes the replacement for one match. A callback can call gsub recursively and so keep many partial results
// alive, which is why the result so far is charged for first.
func (m *matcher) replace(b *strings.Builder, repl Value, at, end int) {
	if grown := 2*b.Len() - m.charged; grown > 0 { // A Builder's capacity can be twice its length.
		m.charged += grown
		m.c.st.Charge(grown)
	}
	var v Value
	switch {
	case repl.Function() != nil:
		v = m.c.t.call1(repl, m.captures(at, end, true)...)
	case repl.Table() != nil:
		v = m.c.t.index(repl, m.capture(0, at, end), false)
	default:
		s, _ := repl.ToString()
		m.expand(b, s, at, end)
		return
	}
	if !v.Truth() {
		b.WriteString(m.s[at:end])
		return
	}
	s, ok := v.ToString()
	if !ok {
		m.c.Errorf("invalid replacement value (a %s)", v.Type())
	}
	m.write(b, s)
}

// write appends s to the result and enforces the string limit.
func (m *matcher) write(b *strings.Builder, s string) {
	m.c.st.CheckStringSize(b.Len() + len(s))
	m.c.st.Spend(len(s) / stepBytes)
	b.WriteString(s)
}

// expand writes a replacement string, substituting captures for %0 to %9.
func (m *matcher) expand(b *strings.Builder, repl string, at, end int) {
	for i := 0; i < len(repl); i++ {
		switch {
		case repl[i] != '%':
			b.WriteByte(repl[i])
			continue
		case i+1 == len(repl): // Lua 5.1 reads the terminating NUL here.
			b.WriteByte(0)
		case !syntax.IsDigit(repl[i+1]):
			b.WriteByte(repl[i+1])
		case repl[i+1] == '0':
			m.write(b, m.s[at:end])
		default:
			s, _ := m.capture(int(repl[i+1]-'1'), at, end).ToString()
			m.write(b, s)
		}
		i++
	}
	m.c.st.Spend(1 + len(repl)/8)
	m.c.st.CheckStringSize(b.Len())
}
