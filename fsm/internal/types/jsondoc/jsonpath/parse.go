// Package jsonpath parses the paths of RedisJSON and finds the values that they match. That is JSONPath with filters,
// in a dialect that is older than RFC 9535, and the legacy paths, which lack the leading $.
//
// A Path is immutable, and any goroutine may use it. Its work is counted in steps that depend only on the path and on
// the contents of the document, so all nodes give up at the same point (ADR 51).
package jsonpath

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// The limits of a path.
const (
	BytesMax    = 64 << 10
	segmentsMax = 1024 // in all, those within filters included
	nestingMax  = 32   // of filters, parentheses and negations
)

var errTooLong = errors.New("ERR the path is too long")

// Path is a parsed path.
type Path struct {
	segments []segment
	legacy   bool
}

// segment leads from a value to some of its children.
type segment struct {
	op op
	// descends applies the segment to the value and to everything within it.
	descends bool
	name     string
	index    int
	// These belong to the rarer operations.
	union      []segment // of opName or of opIndex
	stop, step int       // of a slice that starts at index
	filter     *expression
}

type op uint8

const (
	opName op = iota
	opIndex
	opUnion
	opSlice
	opAll
	opFilter
)

// Legacy reports whether the path is of the kind that commands answer with one value instead of a list.
func (p *Path) Legacy() bool { return p.legacy }

// IsRoot reports whether the path matches just the whole document.
func (p *Path) IsRoot() bool { return len(p.segments) == 0 }

// Definite reports whether the path has only names and indexes, and so matches at most one value.
func (p *Path) Definite() bool {
	for i := range p.segments {
		if s := &p.segments[i]; s.descends || s.op > opIndex {
			return false
		}
	}
	return true
}

// CutLast splits a Definite path other than the root. named is false if it ends with an index.
func (p *Path) CutLast() (parent Path, name string, named bool) {
	n := len(p.segments) - 1
	return Path{segments: p.segments[:n:n]}, p.segments[n].name, p.segments[n].op == opName
}

// IsLegacy reports what Legacy will, even if the text is malformed. $a is the legacy path of a member named $a.
func IsLegacy(text string) bool {
	return text != "$" && !strings.HasPrefix(text, "$.") && !strings.HasPrefix(text, "$[")
}

// Parse reads a path, which aliases the text. Its errors are complete replies.
func Parse(text string) (*Path, error) {
	p := new(Path)
	return p, p.Parse(text)
}

// Parse replaces the path with another, and reuses its memory.
func (p *Path) Parse(text string) error {
	p.Reset()
	p.legacy = IsLegacy(text)
	if len(text) > BytesMax {
		return errTooLong
	}
	in := parser{text: text}
	switch {
	case text == ".":
		return nil
	case !p.legacy:
		in.at++
	case !strings.HasPrefix(text, ".") && !strings.HasPrefix(text, "["):
		p.segments = append(p.segments, in.shorthand())
	}
	p.segments = in.segments(p.segments)
	if in.skipSpace() {
		in.fail("'.', '..', '['")
	}
	return in.err
}

// Reset makes the path the root, and lets go of its text.
func (p *Path) Reset() {
	clear(p.segments)
	p.segments = p.segments[:0]
}

// Quote returns the segment that selects a member, whatever its name.
func Quote(name string) string {
	return `["` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `"]`
}

// parser stops at its first error.
type parser struct {
	text           string
	at             int
	count, nesting int
	err            error
}

// quotedBytesMax is how much of a path on each side of a fault its error repeats.
const quotedBytesMax = 100

func (p *parser) fail(expected string) {
	before, after := p.text[max(0, p.at-quotedBytesMax):p.at], p.text[p.at:min(len(p.text), p.at+quotedBytesMax)]
	//lint:ignore ST1005 Clients know these words from RedisJSON.
	p.stop(fmt.Errorf(`Error occurred at position %d, "%s ---->>>> %s", expected one of the following: %s`,
		p.at+1, before, after, expected))
}

func (p *parser) stop(err error) {
	if p.err == nil {
		p.err = err
	}
	p.at = len(p.text)
}

// skipSpace reports whether anything follows.
func (p *parser) skipSpace() bool {
	for p.at < len(p.text) && p.text[p.at] == ' ' {
		p.at++
	}
	return p.at < len(p.text)
}

// peek returns the next byte that is no space, or 0.
func (p *parser) peek() byte {
	if !p.skipSpace() {
		return 0
	}
	return p.text[p.at]
}

func (p *parser) take(token string) bool {
	if p.peek() != token[0] || !strings.HasPrefix(p.text[p.at:], token) {
		return false
	}
	p.at += len(token)
	return true
}

func (p *parser) expect(token string) {
	if !p.take(token) {
		p.fail("'" + token + "'")
	}
}

func (p *parser) segments(dst []segment) []segment {
	for c := p.peek(); c == '.' || c == '['; c = p.peek() {
		if p.count++; p.count > segmentsMax {
			p.stop(errTooLong)
		}
		descends := p.take("..")
		if !descends {
			p.take(".")
		}
		if p.take("[") {
			dst = append(dst, p.bracket())
			p.expect("]")
		} else {
			dst = append(dst, p.shorthand())
		}
		dst[len(dst)-1].descends = descends
	}
	return dst
}

// inName has the bytes of a name that needs no quotes. RedisJSON has only those of ASCII.
var inName = func() (is [256]bool) {
	for c := range is {
		is[c] = c >= 0x80 || 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' ||
			strings.IndexByte("-_`~+#%$^/:", byte(c)) >= 0
	}
	return is
}()

// shorthand reads what follows a dot.
func (p *parser) shorthand() segment {
	if p.take("*") {
		return segment{op: opAll}
	}
	from := p.at
	for p.at < len(p.text) && inName[p.text[p.at]] {
		p.at++
	}
	if p.at == from {
		p.fail("<string>, '*'")
	}
	return segment{op: opName, name: p.text[from:p.at]}
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

func startsNumber(c byte) bool { return c == '-' || '0' <= c && c <= '9' }

func (p *parser) bracket() segment {
	switch {
	case p.take("*"):
		return segment{op: opAll}
	case p.take("?"):
		return segment{op: opFilter, filter: p.or()}
	case p.take(":"):
		return p.slice(0)
	}
	first := p.selector()
	if first.op == opIndex && p.take(":") {
		return p.slice(first.index)
	}
	if p.peek() != ',' {
		return first
	}
	union := []segment{first}
	for p.take(",") {
		if union = append(union, p.selector()); len(union) > segmentsMax {
			p.stop(errTooLong)
		}
	}
	return segment{op: opUnion, union: union}
}

func (p *parser) selector() segment {
	if isQuote(p.peek()) {
		return segment{op: opName, name: p.quoted()}
	}
	if !startsNumber(p.peek()) {
		p.fail("<string>, <number>, '*', '?', ':'")
	}
	return segment{op: opIndex, index: p.integer(0)}
}

// slice reads what follows the first colon.
func (p *parser) slice(start int) segment {
	s := segment{op: opSlice, index: start, stop: p.integer(math.MaxInt32), step: 1}
	if p.take(":") {
		if s.step = p.integer(1); s.step <= 0 {
			p.fail("a positive number")
		}
	}
	return s
}

// integer returns absent unless a number follows. It clamps one that is beyond any array.
func (p *parser) integer(absent int) int {
	if !startsNumber(p.peek()) {
		return absent
	}
	from := p.at
	for p.at++; p.at < len(p.text) && '0' <= p.text[p.at] && p.text[p.at] <= '9'; {
		p.at++
	}
	n, err := strconv.ParseInt(p.text[from:p.at], 10, 32)
	if errors.Is(err, strconv.ErrSyntax) {
		p.fail("<number>")
	}
	return int(n)
}

// quoted reads a string, in which a backslash may precede a quote or a backslash.
func (p *parser) quoted() string {
	quote := p.text[p.at]
	var unescaped []byte
	from := p.at + 1
	for p.at = from; p.at < len(p.text); p.at++ {
		switch p.text[p.at] {
		case quote:
			p.at++
			return string(unescaped) + p.text[from:p.at-1]
		case '\\':
			unescaped = append(unescaped, p.text[from:p.at]...)
			if p.at++; p.at == len(p.text) || p.text[p.at] != '\\' && !isQuote(p.text[p.at]) {
				p.fail(`'\', a quote`)
				return ""
			}
			from = p.at
		}
	}
	p.fail("a quote")
	return ""
}
