package hll

import (
	"math/bits"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/murmur"
)

const (
	indexBits = 14
	restBits  = 64 - indexBits
	hashSeed  = 0xadc83b19
)

// hashElement returns the register that element maps to and the element's rank.
func hashElement(element []byte) (index int, rank uint8) {
	h := murmur.Sum64(element, hashSeed)
	rest := h>>indexBits | 1<<restBits // The extra bit bounds the run of zeros.
	return int(h & (Registers - 1)), uint8(bits.TrailingZeros64(rest)) + 1
}
