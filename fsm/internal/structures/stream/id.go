package stream

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// ID names an entry. IDs are ordered by their milliseconds, then by their sequence.
type ID struct{ Ms, Seq uint64 }

// Max is the largest possible ID.
var Max = ID{math.MaxUint64, math.MaxUint64}

// Compare returns -1, 0 or +1, like cmp.Compare.
func (a ID) Compare(b ID) int {
	if c := cmp.Compare(a.Ms, b.Ms); c != 0 {
		return c
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// IsZero reports whether the ID is 0-0, which no entry has.
func (a ID) IsZero() bool { return a == ID{} }

// Next returns the successor of a, or false if a is Max.
func (a ID) Next() (next ID, ok bool) {
	switch {
	case a == Max:
		return a, false
	case a.Seq == math.MaxUint64:
		return ID{a.Ms + 1, 0}, true
	}
	return ID{a.Ms, a.Seq + 1}, true
}

// Prev returns the predecessor of a, or false if a is 0-0.
func (a ID) Prev() (prev ID, ok bool) {
	switch {
	case a.IsZero():
		return a, false
	case a.Seq == 0:
		return ID{a.Ms - 1, math.MaxUint64}, true
	}
	return ID{a.Ms, a.Seq - 1}, true
}

// AppendTo appends the ID in the form "5-1".
func (a ID) AppendTo(dst []byte) []byte {
	dst = strconv.AppendUint(dst, a.Ms, 10)
	dst = append(dst, '-')
	return strconv.AppendUint(dst, a.Seq, 10)
}

func (a ID) String() string { return string(a.AppendTo(nil)) }

const idBytesMax = 127 // longer IDs are invalid

// ParseID parses "ms-seq" or "ms". In the second form, the sequence number defaults to seq.
func ParseID(arg []byte, seq uint64) (id ID, ok bool) {
	if len(arg) > idBytesMax {
		return id, false
	}
	arg, _, _ = bytes.Cut(arg, []byte{0}) // Redis stops at a NUL
	ms, rest, cut := bytes.Cut(arg, []byte("-"))
	if id.Ms, ok = ParseNumber(ms); !ok {
		return id, false
	}
	id.Seq = seq
	if cut {
		id.Seq, ok = ParseNumber(rest)
	}
	return id, ok
}

// ParseNumber parses half of an ID as Redis does. A canonical int64 must not be negative. Anything else follows C's
// strtoull, which accepts leading spaces, a sign and leading zeros.
func ParseNumber(s []byte) (n uint64, ok bool) {
	if plain, ok := command.ParseInt(s); ok {
		return uint64(plain), plain >= 0
	}
	s = bytes.TrimLeft(s, " \t\n\v\f\r")
	minus := len(s) > 0 && s[0] == '-'
	if minus || len(s) > 0 && s[0] == '+' {
		s = s[1:]
	}
	n, err := strconv.ParseUint(string(s), 10, 64)
	if minus {
		n = -n
	}
	return n, err == nil
}
