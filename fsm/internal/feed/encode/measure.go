package encode

import (
	"encoding/base64"
	"math"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// Measured is what Whole would return, for a caller that has a buffer of its own for the data.
type Measured struct {
	// Value lacks its Data, which have Len bytes.
	Value
	Len int
	// AppendTo appends the data.
	AppendTo func(dst []byte) []byte
}

// builtShare is how many times its size a part of a value may take while it is built in a growing buffer.
const builtShare = 2

// MeasuringBytes returns the working memory of Measure and AppendTo. Only documents, dumps and the deadlines of fields
// need any.
func MeasuringBytes(it *store.Item) int {
	size := builtShare * it.CountedSize()
	if h, isHash := it.Value().Obj.(*store.Hash); isHash && h.FirstDeadline() != 0 {
		return int(size / int64(h.Size()) * int64(h.Deadlines.Len()))
	}
	if isBuilt(it) {
		return int(size)
	}
	return 0
}

// Measure is Whole without the memory for the result. The item must not change until AppendTo has returned.
func Measure(it *store.Item, limit int, rules store.LogRules) (m Measured, fits bool) {
	v := it.Value()
	c, isCollection := v.Obj.(store.Collection)
	if !isCollection {
		return Measured{Len: v.Len(), AppendTo: v.AppendTo}, v.Len() <= limit
	}
	if isBuilt(it) {
		built, fits := new(Encoder).Whole(it, limit, rules)
		return Measured{Len: len(built.Data), AppendTo: func(dst []byte) []byte { return append(dst, built.Data...) }}, fits
	}
	var e Encoder
	for _, m.Base64 = range [...]bool{false, true} {
		e.out = writer{limit: math.MaxInt, base64: m.Base64, measures: true}
		e.deadlines.reset(limit, m.Base64)
		e.collection(c)
		if !e.out.notText {
			break
		}
	}
	if len(e.deadlines.buf) > 0 {
		m.Deadlines = append(e.deadlines.buf, '}')
	}
	m.Len = e.out.measured + len(e.out.buf)
	m.AppendTo = func(dst []byte) []byte {
		again := Encoder{out: writer{buf: dst, limit: math.MaxInt, base64: m.Base64}, skipsDeadlines: true}
		again.collection(c)
		return again.out.buf
	}
	return m, !e.deadlines.stopped() && m.Len+len(m.Deadlines) <= limit
}

// measure counts a string, and what was written before it. It leaves only the closing quote in the buffer.
func (w *writer) measure(s string) {
	w.measured += len(w.buf) + len(`"`)
	w.buf = append(w.buf[:0], '"')
	switch {
	case w.base64:
		w.measured += base64.StdEncoding.EncodedLen(len(s))
	case isPlain(s):
		w.measured += len(s)
	case utf8.ValidString(s):
		w.measured += escapedLen(s)
	default:
		w.notText = true
	}
}

// escapedLen returns how many bytes quote writes between the quotes.
func escapedLen(s string) int {
	n := len(s)
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\n', c == '"', c == '\\':
			n++
		case c < ' ':
			n += len(`\u0000`) - 1
		}
	}
	return n
}
