package hll

import (
	"bytes"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// Redis stores a count in the value's header. A read here must not change the state, so it would count the registers
// again and again. The memo has some counts instead, each with its value. A count is used only for equal bytes, so
// the memo never changes a result, and all machines of a process can share it.

// memoSlots bounds the memo to that many dense values of 12 KiB.
const memoSlots = 64

type counted struct {
	value []byte
	count int64
}

var memo [memoSlots]atomic.Pointer[counted]

// CountOfKey is Count for the value of a key. It is much faster if that has not changed since the last call.
// A dense value is retained and must never change. Comparing such a value with itself then takes no time.
func CountOfKey(key, p []byte) (n int64, ok bool) {
	slot := &memo[xxhash.Sum64(key)%memoSlots]
	if known := slot.Load(); known != nil && bytes.Equal(known.value, p) {
		return known.count, true
	}
	if n, ok = Count(p); ok && len(p) <= denseBytes {
		if !Dense(p) { // A short value may be part of a much larger allocation.
			p = bytes.Clone(p)
		}
		slot.Store(&counted{p, n})
	}
	return n, ok
}
