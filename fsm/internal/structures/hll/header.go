package hll

import "encoding/binary"

const (
	// Registers is the number of registers.
	Registers = 1 << indexBits
	// SparseBytesMax is the longest sparse string, header included: the default of Redis's hll-sparse-max-bytes.
	SparseBytesMax = 3000
	// BytesMax is the length of the longest valid string, a sparse one with two bytes per register.
	BytesMax = headerBytes + 2*Registers

	headerBytes = 16
	denseBytes  = headerBytes + Registers*registerBits/8
	magic       = "HYLL"

	encodingOffset    = 4
	cardinalityOffset = 8
	staleOffset       = 15 // the byte with the highest bit of the cardinality
	staleBit          = 0x80

	encodingDense  = 0
	encodingSparse = 1
)

// Is reports whether p has the header and length of a HyperLogLog. It does not validate the registers.
func Is(p []byte) bool {
	if len(p) < headerBytes || string(p[:len(magic)]) != magic {
		return false
	}
	switch p[encodingOffset] {
	case encodingDense:
		return len(p) == denseBytes
	case encodingSparse:
		return true
	}
	return false
}

// The functions below take a p that Is has accepted.

// Dense reports whether p is in the dense encoding.
func Dense(p []byte) bool { return p[encodingOffset] == encodingDense }

// CachedCount returns the cardinality cached in the header, unless it is stale.
func CachedCount(p []byte) (n uint64, ok bool) {
	if p[staleOffset]&staleBit != 0 {
		return 0, false
	}
	return binary.LittleEndian.Uint64(p[cardinalityOffset:]), true
}
