package importstate

import (
	"hash/crc32"
	"strings"
)

// keyFilter is a Bloom filter of key names, so its size is fixed. It wrongly has one name in a thousand once it holds
// a thousand. It is a string, because an Import is copied and compared as a value, and stored as JSON.
type keyFilter string

// Each character is filterZero plus four of the bits.
const (
	filterBits  = 1 << 16
	bitsPerChar = 4
	filterZero  = "@"
)

func bitsOf(key []byte) [2]uint32 {
	sum := crc32.ChecksumIEEE(key)
	return [2]uint32{sum % filterBits, sum / filterBits}
}

func (f keyFilter) has(key []byte) bool {
	for _, bit := range bitsOf(key) {
		if len(f) != filterBits/bitsPerChar || f[bit/bitsPerChar]&(1<<(bit%bitsPerChar)) == 0 {
			return false
		}
	}
	return true
}

func (f *keyFilter) add(key []byte) {
	if f.has(key) {
		return
	}
	chars := []byte(strings.Repeat(filterZero, filterBits/bitsPerChar))
	copy(chars, *f)
	for _, bit := range bitsOf(key) {
		chars[bit/bitsPerChar] |= 1 << (bit % bitsPerChar)
	}
	*f = keyFilter(chars)
}
