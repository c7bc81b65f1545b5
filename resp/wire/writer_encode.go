package wire

import (
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/tidwall/redcon"

	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// line writes a type byte, text without line ends and CR LF.
func (w *Writer) line(kind byte, text string) {
	if !w.room(len(text)) {
		return
	}
	w.buf = append(w.buf, kind)
	from := len(w.buf)
	w.buf = append(w.buf, text...)
	if strings.IndexByte(text, '\r') >= 0 || strings.IndexByte(text, '\n') >= 0 {
		for i, c := range w.buf[from:] {
			if c == '\r' || c == '\n' {
				w.buf[from+i] = ' '
			}
		}
	}
	w.buf = append(w.buf, '\r', '\n')
}

// header writes a type byte, a length and CR LF.
func (w *Writer) header(kind byte, n int) {
	w.buf = append(w.buf, kind)
	w.buf = strconv.AppendInt(w.buf, int64(n), 10)
	w.buf = append(w.buf, '\r', '\n')
}

// Simple writes a status. CR and LF are replaced by spaces.
func (w *Writer) Simple(s string) { w.line('+', s) }

// Error writes an error of a code and a text, "ERR syntax error". CR and LF are replaced by spaces.
func (w *Writer) Error(text string) {
	code := ErrorCode(text)
	if w.Redirect != nil && (code == "MOVED" || code == "ASK" || code == "REDIRECT") {
		at := strings.LastIndexByte(text, ' ') + 1
		text = text[:at] + w.Redirect(text[at:])
	}
	w.errs = append(w.errs, code)
	w.line('-', text)
}

// Int writes an integer.
func (w *Writer) Int(n int64) {
	if w.room(0) {
		w.buf = redcon.AppendInt(w.buf, n)
	}
}

// Bulk writes a string; nil is the empty one.
func (w *Writer) Bulk(b []byte) {
	w.BulkString(unsafe.String(unsafe.SliceData(b), len(b)))
}

// BulkString writes a string.
func (w *Writer) BulkString(s string) {
	if !w.room(len(s)) {
		return
	}
	buf := w.buf
	switch n := len(s); { // The elements of a collection are mostly short, and their headers much of the work.
	case n < 10:
		buf = append(buf, '$', byte('0'+n), '\r', '\n')
	case n < 100:
		buf = append(buf, '$', byte('0'+n/10), byte('0'+n%10), '\r', '\n')
	default:
		buf = append(strconv.AppendInt(append(buf, '$'), int64(n), 10), '\r', '\n')
	}
	w.buf = append(piecewise.Append(buf, s), '\r', '\n')
}

// BulkAppend implements command.Appender.
func (w *Writer) BulkAppend(n int, appendTo func([]byte) []byte) {
	if w.room(n) {
		w.header('$', n)
		w.buf = append(appendTo(w.buf), '\r', '\n')
	}
}

// Null writes the null, in RESP2 the null bulk.
func (w *Writer) Null() {
	if w.proto == RESP3 {
		w.buf = append(w.buf, "_\r\n"...)
		return
	}
	w.buf = redcon.AppendNull(w.buf)
}

// NullArray writes the null, in RESP2 the null array.
func (w *Writer) NullArray() {
	if w.proto == RESP3 {
		w.buf = append(w.buf, "_\r\n"...)
		return
	}
	w.buf = append(w.buf, "*-1\r\n"...)
}

// Array announces n elements.
func (w *Writer) Array(n int) { w.buf = redcon.AppendArray(w.buf, n) }

// Map announces n pairs, in RESP2 an array of 2n elements.
func (w *Writer) Map(n int) {
	if w.proto == RESP3 {
		w.header('%', n)
		return
	}
	w.Array(2 * n)
}

// Pairs announces n arrays of two, each of which begins with Pair, in RESP2 their elements in one array.
func (w *Writer) Pairs(n int) {
	if w.proto != RESP3 {
		n *= 2
	}
	w.Array(n)
}

// Pair begins one of Pairs.
func (w *Writer) Pair() {
	if w.proto == RESP3 {
		w.Array(2)
	}
}

// Entries announces a map of n entries, each of which begins with Entry, in RESP2 an array of arrays of two.
func (w *Writer) Entries(n int) { w.aggregate('%', n) }

// Entry begins one of Entries.
func (w *Writer) Entry() {
	if w.proto != RESP3 {
		w.Array(2)
	}
}

// Set announces n members, in RESP2 an array.
func (w *Writer) Set(n int) { w.aggregate('~', n) }

// Push announces an out of band message of n elements, in RESP2 an array.
func (w *Writer) Push(n int) { w.aggregate('>', n) }

func (w *Writer) aggregate(kind byte, n int) {
	if w.proto == RESP3 {
		w.header(kind, n)
		return
	}
	w.Array(n)
}

// Attribute announces n attribute pairs before a reply. In RESP2 it writes nothing and returns false, and the caller
// must omit the pairs.
func (w *Writer) Attribute(n int) bool {
	if w.proto != RESP3 {
		return false
	}
	w.header('|', n)
	return true
}

// Double writes f with 17 significant digits, in RESP2 as a string.
func (w *Writer) Double(f float64) {
	var scratch [32]byte // the longest is -2.2250738585072014e-308
	var text []byte
	if w.modern {
		text = appendShortest(scratch[:0], f)
	} else {
		text = AppendDouble17g(scratch[:0], f)
	}
	if w.proto != RESP3 {
		w.Bulk(text)
		return
	}
	w.buf = append(w.buf, ',')
	w.buf = append(w.buf, text...)
	w.buf = append(w.buf, '\r', '\n')
}

// Decimal writes an already formatted double, in RESP2 as a string.
func (w *Writer) Decimal(text string) {
	if w.proto != RESP3 {
		w.BulkString(text)
		return
	}
	w.line(',', text)
}

// BigNumber writes an integer of any size, in RESP2 as a string.
func (w *Writer) BigNumber(s string) {
	if w.proto != RESP3 {
		w.BulkString(s)
		return
	}
	w.line('(', s)
}

// Bool writes a truth value, in RESP2 1 or 0.
func (w *Writer) Bool(b bool) {
	switch {
	case w.proto == RESP3 && b:
		w.buf = append(w.buf, "#t\r\n"...)
	case w.proto == RESP3:
		w.buf = append(w.buf, "#f\r\n"...)
	case b:
		w.Int(1)
	default:
		w.Int(0)
	}
}

// Verbatim writes a text and its format, in RESP2 a string. The format is cut or padded with spaces to three letters.
func (w *Writer) Verbatim(format, s string) {
	if w.proto != RESP3 {
		w.BulkString(s)
		return
	}
	if !w.room(len(s)) {
		return
	}
	w.header('=', verbatimPrefixBytes+len(s))
	for i := range verbatimPrefixBytes - 1 {
		c := byte(' ')
		if i < len(format) {
			c = format[i]
		}
		w.buf = append(w.buf, c)
	}
	w.buf = append(w.buf, ':')
	w.buf = append(w.buf, s...)
	w.buf = append(w.buf, '\r', '\n')
}

const verbatimPrefixBytes = len("txt:")

// Published implements command.Publisher.
func (w *Writer) Published() {
	n := 0
	if w.Receivers != nil {
		n = w.Receivers()
	}
	w.Int(int64(n))
}

// sharedBytesMin is the length from which copying a string costs more than a vectored write.
const sharedBytesMin = 32 << 10

// sharedString is a string that has space reserved at buf[at:], but has not been copied there. Reserving the space
// keeps all offsets and the memory accounting the same as for a copy.
type sharedString struct {
	at int
	s  string
}

// BulkShared implements command.Sharer. Only the latest long string stays uncopied.
func (w *Writer) BulkShared(s string) {
	if len(s) < sharedBytesMin {
		w.BulkString(s)
		return
	}
	if !w.room(len(s)) {
		return
	}
	w.copyShared()
	w.header('$', len(s))
	w.shared = sharedString{len(w.buf), s}
	w.buf = append(slices.Grow(w.buf, len(s)+lineEndBytes)[:len(w.buf)+len(s)], '\r', '\n')
}

// Pieces returns what was written in three parts, without copying the shared string. If there is none, head is
// everything. The parts must not be modified, and are valid as long as the result of Bytes would be.
func (w *Writer) Pieces() (head, shared, tail []byte) {
	at, s := w.shared.at, w.shared.s
	if s == "" {
		return w.buf, nil, nil
	}
	return w.buf[:at], unsafe.Slice(unsafe.StringData(s), len(s)), w.buf[at+len(s):]
}

// copyShared completes buf. It must be called before buf is read or shortened.
func (w *Writer) copyShared() {
	if w.shared.s != "" {
		piecewise.Copy(w.buf[w.shared.at:], w.shared.s)
		w.shared = sharedString{}
	}
}
