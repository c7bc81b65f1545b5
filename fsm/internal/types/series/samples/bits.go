package samples

import (
	"math"
	"math/bits"
)

// A compressed chunk is a stream of bits, lowest first, in 64-bit words. It codes each sample after the first in two
// parts, in the manner of Facebook's Gorilla:
//
//  1. The change of the interval between times, which begins at 0. There are 0 to 6 ones, and a zero unless there
//     are 6. The change follows in two's complement, with 0, 5, 8, 11, 15, 32 or 64 bits respectively.
//  2. The value's bits, XORed with the previous value's. A zero says that they are equal. A one and a zero precede the
//     bits inside the window. Two ones precede a new window, as 5 bits for the zeros above it and 6 for its width less
//     one, and then the bits inside it. The first window has 32 zeros on both sides. A writer keeps the window if the
//     bits fit and that is shorter.

// changeWidths has the number of bits of a change of the interval, by the number of ones that precede it.
var changeWidths = [...]uint{0, jitterBits, 8, 11, 15, 32, 64}

const (
	onesMax    = 6
	jitterBits = 5
	// A new window takes aboveBits for the zeros above it, and widthBits for its width.
	aboveBits  = 5
	widthBits  = 6
	windowBits = aboveBits + widthBits
)

// cursor is the state of a stream just after a sample. Reading and writing both continue from one.
type cursor struct {
	time, interval int64
	value          uint64
	at             uint32 // in bits
	// The window has width bits, and below zeros under them.
	below, width uint8
}

func cursorAt(first Sample) cursor {
	return cursor{time: first.Time, value: math.Float64bits(first.Value), below: 32}
}

func (c *cursor) sample() Sample { return Sample{c.time, math.Float64frombits(c.value)} }

// field is a number of some width.
type field struct {
	bits  uint64
	width uint
}

// code is how a sample is written: a prefix and a number for its time, and the same for its value.
type code [4]field

// encode moves the cursor past a sample, and sets out to its code.
func (c *cursor) encode(s Sample, out *code) {
	out[0], out[1] = c.encodeTime(s.Time)
	out[2], out[3] = c.encodeValue(math.Float64bits(s.Value))
	c.at += uint32(out[0].width + out[1].width + out[2].width + out[3].width)
}

func (c *cursor) encodeTime(t int64) (prefix, number field) {
	change := t - c.time - c.interval
	c.time, c.interval = t, t-c.time
	if change == 0 {
		return field{0, 1}, field{}
	}
	ones := uint(1)
	for signExtend(uint64(change), changeWidths[ones]) != change {
		ones++
	}
	width := changeWidths[ones]
	return field{lowBits(ones), min(ones+1, onesMax)}, field{uint64(change) & lowBits(width), width}
}

func (c *cursor) encodeValue(value uint64) (prefix, number field) {
	flipped := value ^ c.value
	c.value = value
	if flipped == 0 {
		return field{0, 1}, field{}
	}
	above, below := min(bits.LeadingZeros64(flipped), 1<<aboveBits-1), bits.TrailingZeros64(flipped)
	width := 64 - above - below
	prefix = field{0b01, 2}
	outside := flipped &^ (lowBits(uint(c.width)) << c.below)
	if outside != 0 || windowBits+width <= int(c.width) {
		c.below, c.width = uint8(below), uint8(width)
		prefix = field{0b11 | uint64(above|(width-1)<<aboveBits)<<2, 2 + windowBits}
	}
	return prefix, field{flipped >> c.below, uint(c.width)}
}

// write puts a code into a stream that has only zeros from bit at on.
func (c *code) write(words []uint64, at uint) {
	for _, f := range c {
		if f.bits != 0 {
			words[at/64] |= f.bits << (at % 64)
			if rest := f.bits >> (64 - at%64); rest != 0 {
				words[at/64+1] = rest
			}
		}
		at += f.width
	}
}

// decode reads len(out) samples. A malformed stream gives arbitrary ones, and may leave the cursor beyond its end.
func (c *cursor) decode(words []uint64, out []Sample) {
	at, time, value := uint(c.at), c.time, c.value
	for i := range out {
		ahead := peek(words, at)
		if ahead&1 == 0 {
			at++
			ahead >>= 1
		} else if ahead&2 == 0 { // The jitter of a clock is so common that it must not take another peek.
			c.interval += signExtend(ahead>>2, jitterBits)
			at += 2 + jitterBits
			ahead >>= 2 + jitterBits
		} else {
			ones := min(uint(bits.TrailingZeros64(^ahead)), onesMax)
			at += min(ones+1, onesMax)
			c.interval += signExtend(peek(words, at), changeWidths[ones])
			at += changeWidths[ones]
			ahead = peek(words, at)
		}
		at++
		if ahead&1 != 0 {
			at++
			if ahead&2 != 0 {
				c.readWindow(ahead >> 2)
				at += windowBits
			}
			value ^= peek(words, at) & lowBits(uint(c.width)) << (c.below % 64)
			at += uint(c.width)
		}
		time += c.interval
		out[i] = Sample{time, math.Float64frombits(value)}
	}
	c.at, c.time, c.value = uint32(at), time, value
}

func (c *cursor) readWindow(ahead uint64) {
	c.width = uint8(ahead>>aboveBits&lowBits(widthBits)) + 1
	c.below = 64 - uint8(ahead&lowBits(aboveBits)) - c.width
}

// peek returns the 64 bits from bit at on. Those beyond the stream are zeros.
func peek(words []uint64, at uint) uint64 {
	i, shift := at/64, at%64
	if i >= uint(len(words)) {
		return 0
	}
	ahead := words[i] >> shift
	if i+1 < uint(len(words)) {
		ahead |= words[i+1] << 1 << (63 - shift)
	}
	return ahead
}

func lowBits(n uint) uint64 { return 1<<n - 1 }

func signExtend(number uint64, width uint) int64 {
	unused := (64 - width) % 64
	return int64(number<<unused) >> unused
}
