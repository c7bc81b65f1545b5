package store

import (
	"encoding/binary"
	"math/bits"
)

// ByteAt returns byte i of a string, or 0 past its end.
func (v Value) ByteAt(i int) (b byte) {
	if i < v.Len() {
		v.walk(i, i+1, func(p []byte) bool { b = p[0]; return true })
	}
	return b
}

// Bit returns one bit of a string, or 0 past its end.
func (v Value) Bit(at int) int64 { return int64(v.ByteAt(at/8) >> (7 - at%8) & 1) }

// walk calls f with consecutive slices of bytes [from, to) until it returns false. f must not modify or retain them.
func (v Value) walk(from, to int, f func(piece []byte) (more bool)) {
	if s, ok := v.Flat(); ok {
		f(UnsafeBytes(s[from:to]))
		return
	}
	b := v.Obj.(*Blob)
	for more := true; more && from < to; {
		end := min(to, from-from%ChunkBytes+ChunkBytes)
		b.Each(from, end, func(p []byte) { more = f(p) })
		from = end
	}
}

// CountBits counts the bits of [from, to) that are set.
func (v Value) CountBits(from, to int) int {
	if from >= to {
		return 0
	}
	n, first, last := 0, from/8, (to-1)/8
	v.walk(first, last+1, func(p []byte) bool {
		n += countOnes(p)
		return true
	})
	before := v.ByteAt(first) &^ (0xff >> (from % 8))
	after := v.ByteAt(last) & (1<<(7-(to-1)%8) - 1)
	return n - bits.OnesCount8(before) - bits.OnesCount8(after)
}

// countOnes counts the bits of p that are set. The form of its loop is the fastest of those that were measured. The
// compiler guards each count by a test for the instruction, and keeps the words in registers only if each count is a
// statement of its own. Two sums let the processor count side by side.
func countOnes(p []byte) int {
	const blockBytes = 128
	word := func(p []byte) int { return bits.OnesCount64(binary.LittleEndian.Uint64(p)) }
	even, odd := 0, 0
	for i := 0; i+blockBytes <= len(p); i += blockBytes {
		block := (*[blockBytes]byte)(p[i : i+blockBytes])
		even += word(block[0:])
		odd += word(block[8:])
		even += word(block[16:])
		odd += word(block[24:])
		even += word(block[32:])
		odd += word(block[40:])
		even += word(block[48:])
		odd += word(block[56:])
		even += word(block[64:])
		odd += word(block[72:])
		even += word(block[80:])
		odd += word(block[88:])
		even += word(block[96:])
		odd += word(block[104:])
		even += word(block[112:])
		odd += word(block[120:])
	}
	for _, b := range p[len(p)-len(p)%blockBytes:] {
		even += bits.OnesCount8(b)
	}
	return even + odd
}

// FindBit returns the position of the first bit in [from, to) that equals bit, or -1.
func (v Value) FindBit(bit byte, from, to int) int {
	if from >= to {
		return -1
	}
	flip := bit - 1 // 0xff when searching for a clear bit
	at, first, last, found := from/8, from/8, (to-1)/8, -1
	v.walk(first, last+1, func(p []byte) bool {
		for i := 0; i < len(p); i++ {
			i += leadingBytes(p[i:], flip)
			if i == len(p) {
				break
			}
			b := p[i] ^ flip
			if at+i == first {
				b &= 0xff >> (from % 8)
			}
			if at+i == last {
				b &= 0xff << (7 - (to-1)%8)
			}
			if b != 0 {
				found = (at+i)*8 + bits.LeadingZeros8(b)
				return false
			}
		}
		at += len(p)
		return true
	})
	return found
}

// leadingBytes counts the leading bytes of p that equal b.
func leadingBytes(p []byte, b byte) int {
	i, eight := 0, uint64(b)*0x0101010101010101
	for i+8 <= len(p) && binary.LittleEndian.Uint64(p[i:]) == eight {
		i += 8
	}
	for i < len(p) && p[i] == b {
		i++
	}
	return i
}

// ChunkAt returns the chunk of a string that starts at offset at, or nil for a hole of zeros. It must not be modified.
func (v Value) ChunkAt(at int) []byte {
	end := v.chunkEnd(at)
	if s, ok := v.Flat(); ok {
		return UnsafeBytes(s[at:end])
	}
	data := v.Obj.(*Blob).Chunks[at/ChunkBytes].Data
	if data == nil {
		return nil
	}
	return data[:end-at]
}
