// Package encode writes values and their patches as the records of a feed have them (docs/build/FEEDS.md). The bytes
// are replicated state: they depend on the contents of a value alone, and changing them needs a new cluster level.
package encode

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// Value is an encoded value or patch.
type Value struct {
	Data []byte
	// Deadlines is a JSON object with the deadlines of the hash fields in Data, or empty if they have none.
	Deadlines []byte
	// Base64 is set if all strings in the JSON are in base64, because one of them is not UTF-8.
	Base64 bool
}

// Size returns the bytes that the value takes in a record.
func (v Value) Size() int { return len(v.Data) + len(v.Deadlines) }

// Encoder reuses its buffers, so a result is valid until the next call. The zero value is ready.
type Encoder struct {
	out, deadlines writer
	skipsDeadlines bool
}

// writer appends JSON up to a limit.
type writer struct {
	buf    []byte
	limit  int
	base64 bool
	// notText is set if a string was not UTF-8, and tooLarge if one did not fit. Either stops the writing.
	notText, tooLarge bool
	// measures is set if strings are only counted. measured is then what precedes buf.
	measures bool
	measured int
}

const retainBytesMax = 64 << 10 // a larger buffer is not used again

func (w *writer) reset(limit int, base64 bool) {
	if cap(w.buf) > retainBytesMax {
		w.buf = nil
	}
	*w = writer{buf: w.buf[:0], limit: limit, base64: base64}
}

// Release lets go of large buffers.
func (e *Encoder) Release() {
	e.out.reset(0, false)
	e.deadlines.reset(0, false)
}

// run calls write, and once more for base64 if it must. It reports whether the result has at most limit bytes.
func (e *Encoder) run(limit int, write func()) (_ Value, fits bool) {
	for _, base64 := range [...]bool{false, true} {
		e.out.reset(limit, base64)
		e.deadlines.reset(limit, base64)
		write()
		if !e.out.notText {
			break
		}
	}
	if len(e.deadlines.buf) > 0 {
		e.deadlines.raw("}")
	}
	v := Value{Data: e.out.buf, Deadlines: e.deadlines.buf, Base64: e.out.base64}
	return v, !e.out.stopped() && !e.deadlines.stopped() && v.Size() <= limit
}

func (w *writer) stopped() bool { return w.notText || w.tooLarge || len(w.buf) > w.limit }

// admits reports whether that many more bytes fit.
func (w *writer) admits(bytes int) bool {
	w.tooLarge = w.tooLarge || bytes > w.limit-len(w.buf)
	return !w.stopped()
}

func (w *writer) raw(s string) { w.buf = append(w.buf, s...) }

// next precedes an element of an array or an object.
func (w *writer) next() {
	if last := w.buf[len(w.buf)-1]; last != '[' && last != '{' {
		w.raw(",")
	}
}

// element writes a string as the next element of an array.
func (w *writer) element(s string) {
	w.next()
	w.text(s)
}

// name starts the next member of an object.
func (w *writer) name(s string) {
	w.element(s)
	w.raw(":")
}

func (w *writer) text(s string) {
	switch {
	case w.measures:
		w.measure(s)
	case !w.admits(len(s)):
	case w.base64:
		w.raw(`"`)
		w.buf = base64.StdEncoding.AppendEncode(w.buf, store.UnsafeBytes(s))
		w.raw(`"`)
	case isPlain(s):
		w.buf = append(append(append(w.buf, '"'), s...), '"')
	case utf8.ValidString(s):
		w.quote(s)
	default:
		w.notText = true
	}
}

// isPlain reports whether a string is ASCII that needs no escapes, as most are. It looks at eight bytes at a time.
func isPlain(s string) bool {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	rest := store.UnsafeBytes(s)
	for ; len(rest) >= 8; rest = rest[8:] {
		word := binary.LittleEndian.Uint64(rest)
		controls, quotes, backslashes := word-ones*' ', (word^ones*'"')-ones, (word^ones*'\\')-ones
		if (word|controls|quotes|backslashes)&highBits != 0 {
			return false
		}
	}
	for _, c := range rest {
		if c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

// quote writes a JSON string. It escapes only what JSON requires.
func (w *writer) quote(s string) {
	const hex = "0123456789abcdef"
	w.raw(`"`)
	from := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		w.raw(s[from:i])
		from = i + 1
		switch {
		case c == '\n':
			w.raw(`\n`)
		case c < ' ':
			w.buf = append(w.buf, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			w.buf = append(w.buf, '\\', c)
		}
	}
	w.raw(s[from:])
	w.raw(`"`)
}

func (w *writer) integer(n int64) { w.buf = strconv.AppendInt(w.buf, n, 10) }

// score writes the shortest number that reads back exactly. JSON has no infinity or NaN, so those are strings.
func (w *writer) score(f float64) {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		w.raw(`"nan"`)
	case math.IsInf(f, 1):
		w.raw(`"inf"`)
	case math.IsInf(f, -1):
		w.raw(`"-inf"`)
	case size != 0 && (size < 1e-6 || size >= 1e21):
		w.buf = strconv.AppendFloat(w.buf, f, 'e', -1, 64)
	default:
		w.buf = strconv.AppendFloat(w.buf, f, 'f', -1, 64)
	}
}
