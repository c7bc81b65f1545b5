package httpapi

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// argsMax limits a command by the server's memory, because its list of arguments can take twelve times the size of the
// body, and more while it grows.
func argsMax(memoryMax int64) int {
	const always, argBytes = 1 << 20, 64
	return int(max(always, memoryMax/argBytes))
}

// parseBody reads one command, or an array of them. It does not use encoding/json, which replaces what is not UTF-8
// in silence, nor encoding/json/jsontext, which takes a fifth longer for short commands. The nesting is fixed, so no
// body can make it recurse.
func (q *request) parseBody(body []byte) *refusal {
	q.commands = make([]byte, 0, len(body)+len(body)/2)
	d := decoder{text: body}
	d.accept("\ufeff") // Tools on Windows begin a file with a byte order mark.
	var args [][]byte
	argument := func() *refusal {
		if len(args) == q.argsMax {
			return badRequest("a command may have at most %d arguments under this memory limit", q.argsMax)
		}
		arg, refused := d.argument()
		args = append(args, arg)
		return refused
	}
	oneCommand := func() *refusal {
		if len(q.calls) == commandsMax {
			return badRequest("a request may have at most %d commands", commandsMax)
		}
		args = args[:0]
		d.badArgument = ""
		if refused := d.array("a command", argument); refused != nil {
			return refused
		}
		if d.badArgument != "" {
			return q.fail(d.badArgument)
		}
		return q.add(args)
	}
	var refused *refusal
	if q.form == formSingle {
		refused = oneCommand()
	} else {
		refused = d.array("a list of commands", oneCommand)
	}
	d.skipSpace()
	if refused == nil && d.at < len(body) {
		return d.expected("the end")
	}
	return refused
}

// decoder reads JSON. It decodes strings in place, because an escape is longer than what it stands for.
type decoder struct {
	text []byte
	at   int
	// badArgument is the error for the current command's first value that is well-formed, but cannot be an argument.
	badArgument string
}

func (d *decoder) expected(what string) *refusal {
	return badRequest("at byte %d of the body: expected %s", d.at, what)
}

// rejectArgument fails only the current command, so decoding goes on.
func (d *decoder) rejectArgument(expected string) {
	if d.badArgument == "" {
		d.badArgument = d.expected(expected).text
	}
}

// peek returns 0 at the end.
func (d *decoder) peek() byte {
	if d.at == len(d.text) {
		return 0
	}
	return d.text[d.at]
}

func (d *decoder) accept(word string) bool {
	found := bytes.HasPrefix(d.text[d.at:], []byte(word))
	if found {
		d.at += len(word)
	}
	return found
}

func (d *decoder) skipSpace() {
	for c := d.peek(); c == ' ' || c == '\n' || c == '\r' || c == '\t'; c = d.peek() {
		d.at++
	}
}

// array reads an array that is not empty.
func (d *decoder) array(what string, element func() *refusal) *refusal {
	d.skipSpace()
	if d.peek() != '[' {
		return d.expected(what + " as a JSON array")
	}
	for {
		d.at++
		if refused := element(); refused != nil {
			return refused
		}
		d.skipSpace()
		switch d.peek() {
		case ']':
			d.at++
			return nil
		case ',':
		default:
			return d.expected("a comma or ]")
		}
	}
}

// argument returns the contents of a string, or the text of a number or boolean as it was sent.
func (d *decoder) argument() ([]byte, *refusal) {
	d.skipSpace()
	start := d.at
	switch {
	case d.peek() == '"':
		return d.string()
	case d.accept("true"), d.accept("false"), d.number():
		return d.text[start:d.at], nil
	}
	d.at = start
	const wanted = "a string, a number or a boolean"
	d.rejectArgument(wanted)
	if d.accept("null") || d.skipNested() {
		return nil, nil
	}
	d.at = start
	return nil, d.expected(wanted)
}

// skipNested passes over an array or object, and reports whether there was a well-formed one.
func (d *decoder) skipNested() bool {
	start, depth, quoted := d.at, 0, false
	for d.at < len(d.text) {
		c := d.text[d.at]
		d.at++
		switch {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			d.at++
		case quoted:
		case c == '[', c == '{':
			depth++
		case c == ']', c == '}':
			depth--
		}
		if depth <= 0 {
			return json.Valid(d.text[start:d.at])
		}
	}
	return false
}

func (d *decoder) number() bool {
	d.accept("-")
	if !d.accept("0") && !d.digits() {
		return false
	}
	if d.accept(".") && !d.digits() {
		return false
	}
	if !d.accept("e") && !d.accept("E") {
		return true
	}
	if !d.accept("+") {
		d.accept("-")
	}
	return d.digits()
}

func (d *decoder) digits() bool {
	start := d.at
	for '0' <= d.peek() && d.peek() <= '9' {
		d.at++
	}
	return d.at > start
}

func (d *decoder) string() ([]byte, *refusal) {
	d.at++
	out := d.text[d.at:d.at]
	for {
		start := d.at
		d.at += plainBytes(d.text[d.at:])
		plain := d.text[start:d.at]
		if !utf8.Valid(plain) {
			d.rejectArgument("a string in UTF-8; other bytes can be sent with a command in the path")
		}
		out = append(out, plain...)
		switch d.peek() {
		case '"':
			d.at++
			return out, nil
		case '\\':
			r, refused := d.escape()
			if refused != nil {
				return nil, refused
			}
			out = utf8.AppendRune(out, r)
		default:
			return nil, d.expected("the end of the string, or an escape")
		}
	}
}

func needsEscape(c byte) bool { return c < ' ' || c == '"' || c == '\\' }

// plainBytes returns how many bytes at the start of text need no escape. It tests eight at a time.
func plainBytes(text []byte) int {
	const ones, signs = 0x0101010101010101, 0x8080808080808080
	rest := text
	for ; len(rest) >= 8; rest = rest[8:] {
		// Flipping the second bit turns a quote into a blank, and keeps the control characters below a blank. A byte that
		// is less than the one subtracted gets its sign set. Its borrow can spoil only the bytes behind it.
		word := binary.LittleEndian.Uint64(rest)
		controlOrQuote, backslash := (word^2*ones)-(' '+1)*ones, (word^'\\'*ones)-ones
		if found := (controlOrQuote | backslash) &^ word & signs; found != 0 {
			return len(text) - len(rest) + bits.TrailingZeros64(found)/8
		}
	}
	for len(rest) > 0 && !needsEscape(rest[0]) {
		rest = rest[1:]
	}
	return len(text) - len(rest)
}

func (d *decoder) escape() (rune, *refusal) {
	if r, ok := d.codeUnit(); ok {
		if !utf16.IsSurrogate(r) {
			return r, nil
		}
		low, _ := d.codeUnit()
		if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
			d.rejectArgument("a pair of surrogates, because one alone has no form in UTF-8")
		}
		return r, nil
	}
	d.at++
	i := strings.IndexByte(`"\/bfnrt`, d.peek())
	if i < 0 {
		return 0, d.expected("an escape of JSON")
	}
	d.at++
	return rune("\"\\/\b\f\n\r\t"[i]), nil
}

// codeUnit reads an escape of the form \uXXXX, if there is one.
func (d *decoder) codeUnit() (rune, bool) {
	const size = len(`\uXXXX`)
	rest := d.text[d.at:]
	if len(rest) < size || string(rest[:2]) != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(string(rest[2:size]), 16, 16)
	if err != nil {
		return 0, false
	}
	d.at += size
	return rune(n), true
}
