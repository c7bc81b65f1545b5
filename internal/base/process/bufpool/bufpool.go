// Package bufpool recycles buffers that are too large for a connection to keep between commands. Allocating one for
// each large value would cost more than sending the value. Any goroutine may call it; the garbage collector empties the
// pools.
package bufpool

import (
	"math/bits"
	"sync"
	"unsafe"
)

// KeepBytes is the largest buffer that its owner should keep. Pooled buffers are larger: powers of two up to BytesMax.
const KeepBytes = 64 << 10

// BytesMax is the size of the largest pooled buffer, 2 MiB.
const BytesMax = KeepBytes << len(pools)

var pools [5]sync.Pool

// class returns the pool whose buffers hold n bytes, and their size. It returns nil if there is no such pool.
func class(n int) (*sync.Pool, int) {
	if n <= KeepBytes || n > BytesMax {
		return nil, 0
	}
	i := bits.Len(uint(n-1) / KeepBytes)
	return &pools[i-1], KeepBytes << i
}

// Grow prepares b for appending n bytes. If that needs a buffer of a pooled size, it returns a copy of b in one.
// Otherwise it returns b, and append allocates as usual.
func Grow(b []byte, n int) []byte {
	if len(b)+n <= max(cap(b), KeepBytes) {
		return b
	}
	return grow(b, n)
}

func grow(b []byte, n int) []byte {
	pool, size := class(len(b) + n)
	if pool == nil {
		return b
	}
	if first, ok := pool.Get().(*byte); ok {
		return append(unsafe.Slice(first, size)[:0], b...)
	}
	return append(make([]byte, 0, size), b...)
}

// Reset releases a buffer that is no longer referenced. It returns it emptied if it is small enough to keep, else nil.
func Reset(b []byte) []byte {
	if cap(b) <= KeepBytes {
		return b[:0]
	}
	if pool, size := class(cap(b)); size == cap(b) {
		pool.Put(unsafe.SliceData(b)) // Putting the slice itself would allocate.
	}
	return nil
}

// Regrow is Grow for a buffer to which nothing else refers. It releases the one that is outgrown.
func Regrow(b []byte, n int) []byte {
	grown := Grow(b, n)
	if cap(grown) != cap(b) {
		Reset(b)
	}
	return grown
}
