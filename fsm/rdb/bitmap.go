package rdb

import (
	"encoding/binary"
	"math/bits"
)

// A Bitmap of Redis 8.12 is the length of the string that it stands for, and the set bits in the portable 64-bit format
// of Roaring bitmaps. All numbers in the text are little endian.
//
//	value:     bytes length  roaring text
//	roaring:   buckets u64  { upper half of the offsets u32  bucket }*
//	bucket:    { 12346 u32  containers u32 | 12347 u16  containers-1 u16  one bit for each: it has runs }
//	           { block u16  bits-1 u16 }*  { position u32 }*, unless there are runs and at most 3 containers
//	           { container }*
//	container: runs u16  { first u16  bits-1 u16 }* | { offset u16 }*, for up to 4,096 bits | 8,192 bytes
const (
	roaringPlain    = 12346
	roaringWithRuns = 12347
	// roaringPositionsFrom is the number of containers from which a bucket with runs has their positions too.
	roaringPositionsFrom = 4
	roaringListedMax     = 4096
	blockBits            = 1 << 16
	blockBytes           = blockBits / 8
)

// BitmapBytes returns the length of the current value's string if the value is a Bitmap, and otherwise 0. A few bytes
// can describe a long string.
func (r *Reader) BitmapBytes() int {
	if r.typ != Bitmap {
		return 0
	}
	return int(min(r.scratch.bitmapBytes, TextBytesMax))
}

// bitmapPieces yields the string of the current Bitmap, in blocks.
func (r *Reader) bitmapPieces(yield func([]byte) bool) {
	b := roaring{input: input{buf: r.text()}, size: r.BitmapBytes(), yield: yield}
	if r.err != nil {
		return
	}
	for n := b.u64(); n > 0 && b.goesOn(); n-- {
		b.bucket(b.u32())
	}
	if b.at != len(b.buf) {
		b.corrupt("bytes follow")
	}
	b.zerosUpTo(b.size)
	if b.err != nil && !b.stopped {
		r.corrupt("a compressed bitmap is malformed")
	}
}

// roaring expands the text of a Bitmap.
type roaring struct {
	input
	size, done int // bytes of the string: in all, and yielded
	yield      func([]byte) bool
	stopped    bool
	block      [blockBytes]byte
}

func (b *roaring) goesOn() bool { return b.err == nil && !b.stopped }
func (b *roaring) u16() int     { return int(binary.LittleEndian.Uint16(b.fixed(2))) }
func (b *roaring) u32() uint32  { return binary.LittleEndian.Uint32(b.fixed(4)) }

func (b *roaring) bucket(upper uint32) {
	var n int
	var hasRuns []byte
	switch cookie := b.u32(); {
	case cookie == roaringPlain:
		n = int(min(b.u32(), blockBits+1))
	case cookie&0xFFFF == roaringWithRuns:
		n = int(cookie>>16) + 1
		hasRuns = b.bytes((n + 7) / 8)
	default:
		b.corrupt("no bucket")
	}
	if n > blockBits || n > 0 && upper != 0 { // No string is long enough for a bit of another bucket.
		b.corrupt("too many bits")
	}
	heads := b.bytes(4 * n)
	if hasRuns == nil || n >= roaringPositionsFrom {
		b.bytes(4 * n)
	}
	for i := 0; i < n && b.goesOn(); i++ {
		from := int(binary.LittleEndian.Uint16(heads[4*i:])) * blockBytes
		if from < b.done || from >= b.size {
			b.corrupt("a block out of order")
		}
		b.zerosUpTo(from)
		clear(b.block[:])
		switch count := int(binary.LittleEndian.Uint16(heads[4*i+2:])) + 1; {
		case hasRuns != nil && hasRuns[i/8]>>(i%8)&1 != 0:
			b.runs()
		case count <= roaringListedMax:
			for range count {
				b.set(b.u16())
			}
		default:
			for j, c := range b.bytes(blockBytes) {
				b.block[j] = bits.Reverse8(c)
			}
		}
		b.emit(min(blockBytes, b.size-from))
	}
}

// set sets a bit of the block. In a string, the most significant bit of a byte comes first.
func (b *roaring) set(bit int) { b.block[bit/8] |= 0x80 >> (bit % 8) }

func (b *roaring) runs() {
	for n, end := b.u16(), 0; n > 0 && b.err == nil; n-- {
		bit, previous := b.u16(), end
		end = bit + b.u16() + 1
		if bit < previous || end > blockBits {
			b.corrupt("a run out of order")
			return
		}
		for bit < end {
			if bit%8 == 0 && end-bit >= 8 {
				b.block[bit/8] = 0xFF
				bit += 8
			} else {
				b.set(bit)
				bit++
			}
		}
	}
}

// zerosUpTo yields empty blocks until the string has that length.
func (b *roaring) zerosUpTo(length int) {
	clear(b.block[:])
	for b.done < length && b.goesOn() {
		b.emit(min(blockBytes, length-b.done))
	}
}

// emit yields the first n bytes of the block, whose rest must be empty.
func (b *roaring) emit(n int) {
	if !b.goesOn() {
		return
	}
	for _, c := range b.block[n:] {
		if c != 0 {
			b.corrupt("a bit behind the end")
			return
		}
	}
	b.done += n
	b.stopped = !b.yield(b.block[:n])
}
