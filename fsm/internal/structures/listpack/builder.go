package listpack

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Builder encodes a List of strings with unique names at the end of a buffer that its caller owns.
type Builder struct {
	buf   []byte
	start int // of the list in buf
	count uint32
	names [512]byte // a Bloom filter, which spares most searches for a duplicate
}

// Begin starts a zero Builder on a list behind the contents of dst.
func (b *Builder) Begin(dst []byte) {
	b.start = len(dst)
	b.buf = binary.LittleEndian.AppendUint32(dst, 0)
}

// Add appends an entry, or returns false if its name is there already.
func (b *Builder) Add(name, value []byte) bool {
	hash := xxhash.Sum64(name)
	cell, bit := &b.names[hash/8%uint64(len(b.names))], byte(1)<<(hash%8)
	if *cell&bit != 0 {
		l := FromBuffer[string](b.buf[b.start:])
		if _, rank := l.Find(view(name)); rank >= 0 {
			return false
		}
	}
	*cell |= bit
	buf := append(binary.AppendUvarint(b.buf, uint64(len(name))), name...)
	b.buf = append(binary.AppendUvarint(buf, uint64(len(value))), value...)
	b.count++
	return true
}

// End returns the extended buffer, and the part of it that is the list, for FromBuffer.
func (b *Builder) End() (dst, list []byte) {
	binary.LittleEndian.PutUint32(b.buf[b.start:], b.count)
	return b.buf, b.buf[b.start:]
}
