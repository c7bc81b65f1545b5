package lualib

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// decoder parses one JSON value. kind, begin and val describe the current token.
type decoder struct {
	c     *lua.Call
	o     *jsonOptions
	s     string
	pos   int
	kind  tokenKind
	begin int // of the token
	val   lua.Value
	depth int
	// problem describes an invalid token.
	problem string
	// recent holds short strings by a hash, because the objects of an array repeat their keys.
	recent [16]lua.Value
}

type tokenKind uint8

const (
	tokInvalid tokenKind = iota
	tokObjBegin
	tokObjEnd
	tokArrBegin
	tokArrEnd
	tokString
	tokNumber
	tokBoolean
	tokNull
	tokColon
	tokComma
	tokEnd
)

// tokenNames are those of cjson's error messages.
var tokenNames = [...]string{
	tokObjBegin: "T_OBJ_BEGIN", tokObjEnd: "T_OBJ_END", tokArrBegin: "T_ARR_BEGIN", tokArrEnd: "T_ARR_END",
	tokString: "T_STRING", tokNumber: "T_NUMBER", tokBoolean: "T_BOOLEAN", tokNull: "T_NULL", tokColon: "T_COLON",
	tokComma: "T_COMMA", tokEnd: "T_END",
}

func jsonDecode(c *lua.Call, o *jsonOptions) {
	if c.NArgs() != 1 {
		c.ArgError(0, "expected 1 argument")
	}
	d := &decoder{c: c, o: o, s: c.String(0)}
	if len(d.s) >= 2 && (d.s[0] == 0 || d.s[1] == 0) {
		c.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	d.next()
	v := d.value()
	d.next()
	if d.kind != tokEnd {
		d.fail("the end")
	}
	c.Push(v)
}

func (d *decoder) fail(expected string) {
	found := cmp.Or(tokenNames[d.kind], d.problem)
	d.c.Errorf("Expected %s but found %s at character %d", expected, found, d.begin+1)
}

func (d *decoder) invalid(at int, problem string) {
	d.kind, d.begin, d.problem = tokInvalid, at, problem
}

var punctuation = [256]tokenKind{
	'{': tokObjBegin, '}': tokObjEnd, '[': tokArrBegin, ']': tokArrEnd, ':': tokColon, ',': tokComma,
}

// next reads a token.
func (d *decoder) next() {
	d.c.State().Spend(2)
	for d.pos < len(d.s) && isSpace(d.s[d.pos]) {
		d.pos++
	}
	d.begin = d.pos
	if d.pos == len(d.s) {
		d.kind = tokEnd
		return
	}
	switch ch := d.s[d.pos]; {
	case punctuation[ch] != tokInvalid:
		d.kind = punctuation[ch]
		d.pos++
	case ch == '"':
		d.string()
	case '1' <= ch && ch <= '9' && d.integer():
	case d.word("true", tokBoolean, lua.Bool(true)), d.word("false", tokBoolean, lua.Bool(false)),
		d.word("null", tokNull, jsonNull):
	default:
		d.number()
	}
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// integer reads a positive integer without a leading zero, which is what most numbers are.
func (d *decoder) integer() bool {
	n, digits := syntax.LeadingInteger(d.s[d.pos:])
	if end := d.pos + digits; end < len(d.s) && isNumeral(d.s[end]) {
		return false
	}
	d.kind, d.val = tokNumber, lua.Number(n)
	d.pos += digits
	return true
}

func (d *decoder) word(w string, kind tokenKind, v lua.Value) bool {
	if !strings.HasPrefix(d.s[d.pos:], w) {
		return false
	}
	d.kind, d.val = kind, v
	d.pos += len(w)
	return true
}

func isNumeral(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '.' || c == '+' || c == '-'
}

// number reads the longest valid numeral, as strtod does.
func (d *decoder) number() {
	end := d.pos
	for end < len(d.s) && isNumeral(d.s[end]) && end-d.pos < numeralMax {
		end++
	}
	text := d.s[d.pos:end]
	if !numeralStart(text, d.o.decodeInvalid) {
		d.invalid(d.begin, "invalid token")
		return
	}
	if !d.o.decodeInvalid && isNonJSONNumber(text) {
		d.invalid(d.begin, "invalid number")
		return
	}
	for ; len(text) > 0; text = text[:len(text)-1] {
		if n, ok := syntax.ParseNumber(text); ok {
			d.kind, d.val = tokNumber, lua.Number(n)
			d.pos += len(text)
			return
		}
	}
	d.invalid(d.begin, "invalid number")
}

const numeralMax = 400

// numeralStart reports whether s starts with a digit or sign, or, if words is set, with "inf" or "nan".
func numeralStart(s string, words bool) bool {
	s = unicode15.ToLower(s)
	return s != "" && (strings.IndexByte("+-0123456789", s[0]) >= 0 ||
		words && (strings.HasPrefix(s, "inf") || strings.HasPrefix(s, "nan")))
}

// isNonJSONNumber reports whether s has a form that strtod accepts and JSON does not.
func isNonJSONNumber(s string) bool {
	s = unicode15.ToLower(strings.TrimLeft(s, "+-"))
	if len(s) > 1 && s[0] == '0' {
		return s[1] == 'x' || '0' <= s[1] && s[1] <= '9'
	}
	return strings.HasPrefix(s, "inf") || strings.HasPrefix(s, "nan")
}

func (d *decoder) string() {
	var b []byte
	from := d.pos + 1
	i := from
	for {
		if i >= len(d.s) {
			d.invalid(i, "unexpected end of string")
			return
		}
		switch d.s[i] {
		case '"':
			d.c.State().Spend((i - from) / 16)
			s := d.s[from:i]
			if b != nil {
				s = string(append(b, s...))
			}
			d.kind, d.val = tokString, d.newString(s)
			d.pos = i + 1
			return
		case '\\':
			b = append(b, d.s[from:i]...)
			out, n, errMsg := unescape(b, d.s[i:])
			if errMsg != "" {
				d.invalid(i, errMsg)
				return
			}
			b, i = out, i+n
			from = i
			continue
		}
		i++
	}
}

// newString charges for a copy of s, and returns it or an equal one.
func (d *decoder) newString(s string) lua.Value {
	const keyBytesMax = 32
	d.c.State().ChargeString(len(s))
	if s == "" || len(s) > keyBytesMax {
		return lua.String(strings.Clone(s))
	}
	v := &d.recent[(len(s)+int(s[0])+3*int(s[len(s)/2]))%len(d.recent)]
	if old, _ := v.Str(); old != s {
		*v = lua.String(strings.Clone(s))
	}
	return *v
}

var plainEscapes = map[byte]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// unescape decodes the escape sequence at the start of s and returns its length, or an error message.
func unescape(dst []byte, s string) (out []byte, n int, errMsg string) {
	if len(s) < 2 {
		return nil, 0, "invalid escape code"
	}
	if s[1] != 'u' {
		c, ok := plainEscapes[s[1]]
		if !ok {
			return nil, 0, "invalid escape code"
		}
		return append(dst, c), 2, ""
	}
	const sequence = 6 // \u0000
	r := hex4(s, 2)
	switch {
	case r < 0:
		return nil, 0, "invalid unicode escape code"
	case r&0xf800 != 0xd800:
		return utf8.AppendRune(dst, rune(r)), sequence, ""
	case r&0xfc00 != 0xd800 || len(s) < sequence+2 || s[sequence] != '\\' || s[sequence+1] != 'u':
		return nil, 0, "invalid unicode escape code"
	}
	low := hex4(s, sequence+2)
	if low < 0 || low&0xfc00 != 0xdc00 {
		return nil, 0, "invalid unicode escape code"
	}
	return utf8.AppendRune(dst, rune(r&0x3ff<<10+low&0x3ff+0x10000)), 2 * sequence, ""
}

// hex4 parses four hex digits, or returns -1.
func hex4(s string, at int) int {
	if len(s) < at+4 {
		return -1
	}
	n := 0
	for i := at; i < at+4; i++ {
		digit := strings.IndexByte(hexDigits, s[i]|0x20)
		if digit < 0 || digit < 10 && s[i] != s[i]|0x20 {
			return -1
		}
		n = n<<4 + digit
	}
	return n
}

func (d *decoder) value() lua.Value {
	switch d.kind {
	case tokString, tokNumber, tokBoolean, tokNull:
		return d.val
	case tokObjBegin:
		return d.object()
	case tokArrBegin:
		return d.array()
	}
	d.fail("value")
	return lua.Nil
}

func (d *decoder) enterTable() *lua.Table {
	if d.depth++; d.depth > min(d.o.decodeDepth, depthCap) {
		d.c.Errorf("Found too many nested data structures (%d) at character %d", d.depth, d.pos)
	}
	return d.c.State().NewTable()
}

func (d *decoder) object() lua.Value {
	t := d.enterTable()
	d.next()
	if d.kind == tokObjEnd {
		d.depth--
		return lua.TableValue(t)
	}
	for {
		if d.kind != tokString {
			d.fail("object key string")
		}
		key := d.val
		d.next()
		if d.kind != tokColon {
			d.fail("colon")
		}
		d.next()
		d.c.State().Put(t, key, d.value())
		d.next()
		switch d.kind {
		case tokObjEnd:
			d.depth--
			return lua.TableValue(t)
		case tokComma:
		default:
			d.fail("comma or object end")
		}
		d.next()
	}
}

func (d *decoder) array() lua.Value {
	t := d.enterTable()
	if d.o.markArrays {
		t.SetMeta(arrayMeta)
	}
	d.next()
	if d.kind == tokArrEnd {
		d.depth--
		return lua.TableValue(t)
	}
	for i := 1; ; i++ {
		d.c.State().Put(t, lua.Int(i), d.value())
		d.next()
		switch d.kind {
		case tokArrEnd:
			d.depth--
			return lua.TableValue(t)
		case tokComma:
		default:
			d.fail("comma or array end")
		}
		d.next()
	}
}
