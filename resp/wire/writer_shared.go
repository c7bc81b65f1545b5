package wire

import (
	"slices"
	"unsafe"
)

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
	w.buf = w.roomForBulk(len(s))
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
		copy(w.buf[w.shared.at:], w.shared.s)
		w.shared = sharedString{}
	}
}
