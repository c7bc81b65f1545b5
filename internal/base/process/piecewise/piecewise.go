// Package piecewise copies byte strings whose length a client decides.
//
// Go cannot preempt a copy. A garbage collection that begins during one keeps every other goroutine stopped until the
// copy ends. For hundreds of megabytes of fresh memory that can take seconds, in which the node answers no heartbeat,
// so its peers elect another leader. These functions let other goroutines run after each piece of a long copy. Any
// goroutine may call them.
package piecewise

import (
	"runtime"
	"unsafe"
)

// pieceBytes takes about a millisecond to copy, if its pages have to be mapped first.
const pieceBytes = 2 << 20

// spareBytes is left free in a buffer that Append has grown. The caller can then add the framing of a value with the
// built-in append, which would copy a full buffer at once.
const spareBytes = 64 << 10

// Copy is the built-in copy for a dst that holds src. If the two overlap, dst must begin first.
func Copy[S string | []byte](dst []byte, src S) {
	for len(src) > pieceBytes {
		copy(dst, src[:pieceBytes])
		dst = dst[pieceBytes:]
		src = src[pieceBytes:]
		runtime.Gosched()
	}
	copy(dst, src)
}

// Grow is slices.Grow.
func Grow(b []byte, n int) []byte {
	if len(b)+n <= cap(b) {
		return b
	}
	grown := make([]byte, len(b), max(len(b)+n, cap(b)+cap(b)/4))
	Copy(grown, b)
	return grown
}

// Append is the built-in append.
func Append[S string | []byte](dst []byte, src S) []byte {
	if len(dst)+len(src) <= pieceBytes {
		return append(dst, src...)
	}
	return appendLong(dst, src)
}

func appendLong[S string | []byte](dst []byte, src S) []byte {
	end := len(dst) + len(src)
	if end > cap(dst) {
		dst = Grow(dst, len(src)+spareBytes)
	}
	Copy(dst[len(dst):end], src)
	return dst[:end]
}

// String returns a string with its own copy of s.
func String[S string | []byte](s S) string {
	var own []byte
	if len(s) <= pieceBytes {
		own = append(own, s...) // Unlike make, this does not clear the memory first.
	} else {
		own = make([]byte, len(s))
		Copy(own, s)
	}
	return unsafe.String(unsafe.SliceData(own), len(own))
}
