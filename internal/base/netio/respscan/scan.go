// Package respscan finds the values in a buffer of RESP2 or RESP3. Its results point into that buffer.
package respscan

import (
	"bytes"
	"errors"
	"slices"
)

const (
	bulkBytesMax = 512 << 20
	lengthDigits = 10
)

// These errors are never wrapped.
var (
	ErrIncomplete = errors.New("more bytes are needed")
	ErrMalformed  = errors.New("the bytes are not RESP")
)

// LengthAt parses the line at b[at], which has a type byte and a number without a sign. It returns where the next
// begins.
func LengthAt(b []byte, at int) (n, next int, err error) {
	for i := at + 1; i+1 < len(b); i++ {
		switch c := b[i]; {
		case c == '\r' && b[i+1] == '\n' && i > at+1:
			return n, i + 2, nil
		case c < '0' || c > '9' || i-at > lengthDigits:
			return 0, 0, ErrMalformed
		default:
			n = n*10 + int(c-'0')
		}
	}
	return 0, 0, ErrIncomplete
}

// BulkAt returns the argument at b[at], and where the next begins.
func BulkAt(b []byte, at int) (arg []byte, next int, err error) {
	if at < len(b) && b[at] != '$' {
		return nil, 0, ErrMalformed
	}
	n, from, err := LengthAt(b, at)
	switch {
	case err != nil:
		return nil, 0, err
	case n > bulkBytesMax:
		return nil, 0, ErrMalformed
	case from+n+2 > len(b):
		return nil, 0, ErrIncomplete
	}
	return b[from : from+n], from + n + 2, nil
}

// Scanner finds the end of a reply of RESP2 or RESP3, and keeps its place, so that one that arrives in pieces is read
// once.
type Scanner struct {
	at   int
	left int // values behind at
}

// Scan returns the size of the reply with which b begins.
func (s *Scanner) Scan(b []byte) (size int, err error) {
	if s.at == 0 && s.left == 0 {
		s.left = 1
	}
	for s.left > 0 {
		next, children, err := ValueAt(b, s.at)
		if err != nil {
			return 0, err
		}
		s.at = next
		s.left += children - 1
	}
	if s.at > len(b) {
		return 0, ErrIncomplete
	}
	size = s.at
	s.at = 0
	return size, nil
}

// KnownSize may follow ErrIncomplete. If b ends within a string, it returns the offset at which that string will end,
// and otherwise 0.
func (s *Scanner) KnownSize(b []byte) int {
	if s.at < len(b) && (b[s.at] == '$' || b[s.at] == '=' || b[s.at] == '!') {
		if n, from, err := LengthAt(b, s.at); err == nil {
			return from + n + 2
		}
	}
	return 0
}

// Release may follow ErrIncomplete. It returns how many bytes of b the Scanner no longer needs, which is nearly all of
// them. The next Scan must get the bytes behind those, and returns the size of the reply's rest.
func (s *Scanner) Release(b []byte) int {
	if end := s.KnownSize(b); end > 0 {
		s.at = end
		s.left--
	}
	released := min(s.at, len(b))
	s.at -= released
	return released
}

// ValueAt skips the scalar or the header of an aggregate at b[at]. children is the number of values that belong to it.
func ValueAt(b []byte, at int) (next, children int, err error) {
	if at+1 >= len(b) {
		return 0, 0, ErrIncomplete
	}
	isNull := b[at+1] == '-'
	switch kind := b[at]; {
	case isNull, kind == '+', kind == '-', kind == ':', kind == '_', kind == ',', kind == '#', kind == '(':
		end := bytes.IndexByte(b[at:], '\n')
		if end < 0 {
			return 0, 0, ErrIncomplete
		}
		return at + end + 1, 0, nil
	}
	n, next, err := LengthAt(b, at)
	if err != nil {
		return 0, 0, err
	}
	switch b[at] {
	case '$', '=', '!':
		if next+n+2 > len(b) {
			return 0, 0, ErrIncomplete
		}
		return next + n + 2, 0, nil
	case '*', '~', '>':
		return next, n, nil
	case '%':
		return next, 2 * n, nil
	case '|': // An attribute stands in front of the value that it describes.
		return next, 2*n + 1, nil
	}
	return 0, 0, ErrMalformed
}

// Elements splits a complete array or push. It returns nil for any other reply.
func Elements(reply []byte) (elements [][]byte) {
	if reply[0] != '*' && reply[0] != '>' {
		return nil
	}
	at, n, _ := ValueAt(reply, 0)
	elements = slices.Grow(elements, n)
	for range n {
		size, _ := new(Scanner).Scan(reply[at:])
		elements = append(elements, reply[at:at+size])
		at += size
	}
	return elements
}

// Text returns the text of a complete scalar reply.
func Text(reply []byte) []byte {
	if reply[0] == '$' {
		if _, from, err := LengthAt(reply, 0); err == nil {
			return reply[from : len(reply)-2]
		}
	}
	return reply[1 : len(reply)-2]
}
