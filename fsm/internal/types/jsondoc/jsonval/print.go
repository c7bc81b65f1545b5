package jsonval

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// Format has the options of JSON.GET. The zero value prints no white space.
type Format struct {
	Indent  string // for each level, at the start of a line
	Newline string // before each element and member, and before the end of a container that has any
	Space   string // after a colon
}

// Printer appends JSON text to a buffer.
type Printer struct {
	Format
	Buf []byte
	// Full, if set, is called whenever Buf is longer than Limit. It must empty Buf, raise Limit, or return false to
	// stop the printing.
	Full  func(p *Printer) bool
	Limit int

	depth   int
	stopped bool
}

// AppendText appends the value without white space.
func (v Value) AppendText(dst []byte) []byte {
	p := Printer{Buf: dst}
	p.Value(v)
	return p.Buf
}

// String returns the value without white space.
func (v Value) String() string { return view(v.AppendText(nil)) }

// Stopped reports whether Full has returned false. Nothing more is printed then.
func (p *Printer) Stopped() bool { return p.stopped }

func (p *Printer) more() bool {
	if p.Full != nil && len(p.Buf) > p.Limit && !p.stopped {
		p.stopped = !p.Full(p)
	}
	return !p.stopped
}

// Value prints a value. One of kind None is printed as null.
func (p *Printer) Value(v Value) {
	if !p.more() {
		return
	}
	switch v.Kind() {
	case None, Null:
		p.Buf = append(p.Buf, "null"...)
	case Bool:
		p.Buf = strconv.AppendBool(p.Buf, v.Bool())
	case Int:
		if n, ok := v.Int(); ok {
			p.Buf = strconv.AppendInt(p.Buf, n, 10)
		} else {
			p.Buf = strconv.AppendUint(p.Buf, v.Uint(), 10)
		}
	case Float:
		p.Buf = appendFloatText(p.Buf, v.Float())
	case String:
		p.string(v.Str())
	default:
		p.container(v)
	}
}

func (p *Printer) container(v Value) {
	kind, n := v.Kind(), 0
	p.Open(kind)
	v.each(0, func(name string, child Value) bool {
		p.Next(n)
		if kind == Object {
			p.Name(name)
		}
		p.Value(child)
		n++
		return !p.stopped
	})
	p.Close(kind, n)
}

// Open begins an Array or an Object whose children the caller prints.
func (p *Printer) Open(k Kind) {
	p.Buf = append(p.Buf, "[{"[k-Array])
	p.depth++
}

// Next precedes the child with a rank.
func (p *Printer) Next(rank int) {
	if rank > 0 {
		p.Buf = append(p.Buf, ',')
	}
	p.newline()
}

// Name precedes the value of a member.
func (p *Printer) Name(name string) {
	p.string(name)
	p.Buf = append(p.Buf, ':')
	p.raw(p.Space)
}

// Close ends a container that has count children.
func (p *Printer) Close(k Kind, count int) {
	p.depth--
	if count > 0 {
		p.newline()
	}
	p.Buf = append(p.Buf, "]}"[k-Array])
}

func (p *Printer) newline() {
	p.raw(p.Newline)
	if p.Indent != "" {
		for range p.depth {
			p.raw(p.Indent)
		}
	}
}

// pieceBytesMax is the most that is printed between two checks of the limit.
const pieceBytesMax = 16 << 10

func (p *Printer) raw(s string) {
	for s != "" && p.more() {
		n := min(len(s), pieceBytesMax)
		p.Buf, s = append(p.Buf, s[:n]...), s[n:]
	}
}

func (p *Printer) string(s string) {
	p.Buf = append(p.Buf, '"')
	for s != "" && p.more() {
		n := plainBytes(s[:min(len(s), pieceBytesMax)])
		p.Buf, s = append(p.Buf, s[:n]...), s[n:]
		if s != "" && needsEscape[s[0]] {
			p.Buf, s = appendEscape(p.Buf, s[0]), s[1:]
		}
	}
	p.Buf = append(p.Buf, '"')
}

func appendEscape(dst []byte, c byte) []byte {
	if i := strings.IndexByte(escapedBytes, c); i >= 0 {
		return append(dst, '\\', escapeLetters[i])
	}
	const hex = "0123456789abcdef"
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
}

// appendFloatText prints the shortest digits that read back as f, and always a point or an exponent, as RedisJSON does:
// 15.0, 0.00001, 1e-6, 1.5e16.
func appendFloatText(dst []byte, f float64) []byte {
	from := len(dst)
	if size := math.Abs(f); size == 0 || 1e-5 <= size && size < 1e16 {
		if dst = strconv.AppendFloat(dst, f, 'f', -1, 64); bytes.IndexByte(dst[from:], '.') < 0 {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
	e := from + bytes.IndexByte(dst[from:], 'e') + 1
	exponent, _ := strconv.ParseInt(view(dst[e:]), 10, 64)
	return strconv.AppendInt(dst[:e], exponent, 10)
}
