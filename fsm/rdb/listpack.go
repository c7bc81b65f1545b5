package rdb

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A listpack is a little-endian sequence of elements. Strings that parse as integers are stored as integers:
//
//	bytes u32  elements u16, 65535: as many or more  { element  its length }*  0xFF
//	element:  0nnnnnnn | 110nnnnn n u8 | 0xF1 i16 | 0xF2 i24 | 0xF3 i32 | 0xF4 i64
//	          10llllll bytes | 1110llll l u8  bytes | 0xF0 l u32  bytes
//
// The length after each element allows backward iteration. It has 7 bits per byte, most significant first, and 0x80 is
// set in every byte except the first.
const (
	listpackHead     = 6
	packEnd          = 0xFF
	packCountUnknown = math.MaxUint16

	digitsMax = 20 // of a 64-bit integer
)

func appendPackHead(dst []byte) []byte { return append(dst, 0, 0, 0, 0, 0, 0) }

// endPack appends the terminator and fills in the header of the listpack in dst, which has n elements.
func endPack(dst []byte, n int) []byte {
	dst = append(dst, packEnd)
	binary.LittleEndian.PutUint32(dst, uint32(len(dst)))
	binary.LittleEndian.PutUint16(dst[4:], uint16(min(n, packCountUnknown)))
	return dst
}

func appendPackInt(dst []byte, n int64) []byte {
	switch {
	case n >= 0 && n < 1<<7:
		return append(dst, byte(n), 1)
	case n >= -1<<12 && n < 1<<12:
		return append(dst, 0xC0|byte(n>>8)&0x1f, byte(n), 2)
	case n == int64(int16(n)):
		return append(dst, 0xF1, byte(n), byte(n>>8), 3)
	case n >= -1<<23 && n < 1<<23:
		return append(dst, 0xF2, byte(n), byte(n>>8), byte(n>>16), 4)
	case n == int64(int32(n)):
		return append(binary.LittleEndian.AppendUint32(append(dst, 0xF3), uint32(n)), 5)
	}
	return append(binary.LittleEndian.AppendUint64(append(dst, 0xF4), uint64(n)), 9)
}

func appendPackText(dst []byte, s string) []byte {
	if len(s) <= digitsMax {
		if n, ok := command.ParseInt(s); ok {
			return appendPackInt(dst, n)
		}
	}
	from := len(dst)
	switch n := len(s); {
	case n < 1<<6:
		dst = append(dst, 0x80|byte(n))
	case n < 1<<12:
		dst = append(dst, 0xE0|byte(n>>8), byte(n))
	default:
		dst = binary.LittleEndian.AppendUint32(append(dst, 0xF0), uint32(n))
	}
	dst = append(dst, s...)
	return appendBackLength(dst, len(dst)-from)
}

func appendBackLength(dst []byte, n int) []byte {
	bytes := backLengthBytes(n)
	for i := bytes - 1; i >= 0; i-- {
		b := byte(n>>(7*i)) & 0x7f
		if i < bytes-1 {
			b |= 0x80
		}
		dst = append(dst, b)
	}
	return dst
}

// backLengthBytes returns the size of a trailing length. Like Redis 7.0, it uses the wider form one value early.
func backLengthBytes(n int) int {
	switch {
	case n < 1<<7:
		return 1
	case n < 1<<14-1:
		return 2
	case n < 1<<21-1:
		return 3
	case n < 1<<28-1:
		return 4
	}
	return 5
}

// isAmbiguous reports whether servers disagree about the trailing length of an element of that size. Redis 8.8.0 and
// Valkey 9.1.0 leave out its first byte, which is zero. Each kind of server crashes on the form of the other.
func isAmbiguous(size int) bool { return size == 1<<14-1 || size == 1<<21-1 || size == 1<<28-1 }

// isAmbiguousText is isAmbiguous for the element that would hold a string.
func isAmbiguousText(s []byte) bool {
	const headBytes = 5
	return isAmbiguous(headBytes + len(s))
}

// packTextBytes returns the encoded size of s as a listpack element.
func packTextBytes(s []byte) int {
	if len(s) <= digitsMax {
		if n, ok := command.ParseInt(s); ok {
			var b [10]byte
			return len(appendPackInt(b[:0], n))
		}
	}
	n := len(s)
	switch {
	case n < 1<<6:
		n++
	case n < 1<<12:
		n += 2
	default:
		n += 5
	}
	return n + backLengthBytes(n)
}

// pack iterates over a listpack or ziplist, and sets bad if it is malformed.
type pack struct {
	rest     []byte // ends with packEnd
	zip      bool
	prevLen  int // length of the previous ziplist element
	n        int // elements read so far
	declared int // element count from the header; packCountUnknown means at least that many
	bad      bool
	// shortBackLengths is Reader.ShortBackLengths, and ambiguous is set once an element of such a size has been read.
	shortBackLengths, ambiguous bool
	// digits holds formatted integers. The two buffers alternate, so that a name stays valid while its value is read.
	digits [2][digitsMax]byte
	turn   int
}

// listpack starts p on the listpack in the next string.
func (r *Reader) listpack(p *pack) *pack {
	p.openListpack(r.text())
	p.shortBackLengths = r.ShortBackLengths
	return p
}

// openListpack starts p again on another listpack.
func (p *pack) openListpack(b []byte) *pack {
	*p = pack{}
	n := len(b)
	if n <= listpackHead || uint64(binary.LittleEndian.Uint32(b)) != uint64(n) || b[n-1] != packEnd {
		p.bad = true
		return p
	}
	p.rest, p.declared = b[listpackHead:], int(binary.LittleEndian.Uint16(b[4:]))
	return p
}

// more reports whether another element follows. At the end it verifies the count in the header.
func (p *pack) more() bool {
	if !p.bad && len(p.rest) == 1 {
		p.bad = p.declared != p.n && p.declared != packCountUnknown
		return false
	}
	return !p.bad
}

// next reads an element as a string.
func (p *pack) next() []byte {
	text, n, isInt := p.element()
	if !isInt {
		return text
	}
	p.turn = 1 - p.turn
	return strconv.AppendInt(p.digits[p.turn][:0], n, 10)
}

// int reads an element that must be an integer.
func (p *pack) int() int64 {
	_, n, isInt := p.element()
	p.bad = p.bad || !isInt
	return n
}

func (p *pack) element() (text []byte, n int64, isInt bool) {
	if p.bad || len(p.rest) < 2 {
		p.bad = true
		return nil, 0, false
	}
	p.n++
	if p.zip {
		return p.zipElement()
	}
	head, size, isInt := packElement(p.rest)
	trailing := backLengthBytes(size)
	if isAmbiguous(size) {
		p.ambiguous = true
		if p.shortBackLengths && size < len(p.rest) && p.rest[size] == 0x7f {
			trailing--
		}
	}
	if size < head || size+trailing >= len(p.rest) { // An element must not overlap the terminator.
		p.bad = true
		return nil, 0, false
	}
	body := p.rest[head:size]
	if isInt {
		n = packInt(p.rest[0], body)
		body = nil
	}
	p.rest = p.rest[size:]
	for i := trailing - 1; i >= 0; i-- { // the highest bits come first
		if int(p.rest[0]&0x7f) != size>>(7*i)&0x7f {
			p.bad = true
		}
		p.rest = p.rest[1:]
	}
	return body, n, isInt
}

// packElement returns the start and end of the body of the listpack element in b, which must have at least two bytes.
// size is 0 for an invalid encoding.
func packElement(b []byte) (head, size int, isInt bool) {
	switch c := b[0]; {
	case c < 0x80:
		return 0, 1, true
	case c < 0xC0:
		return 1, 1 + int(c&0x3f), false
	case c < 0xE0:
		return 0, 2, true
	case c < 0xF0:
		return 2, 2 + int(c&0xf)<<8 + int(b[1]), false
	case c == 0xF0 && len(b) > 5:
		return 5, 5 + int(binary.LittleEndian.Uint32(b[1:])), false
	case c >= 0xF1 && c <= 0xF3:
		return 1, 2 + int(c&3), true
	case c == 0xF4:
		return 1, 9, true
	}
	return 1, 0, false
}

// packInt reads the integer of an element that begins with c.
func packInt(c byte, body []byte) int64 {
	switch {
	case c < 0x80:
		return int64(c)
	case c < 0xE0:
		n := int64(body[0]&0x1f)<<8 | int64(body[1])
		return n << 51 >> 51
	}
	return littleInt(body)
}

// littleInt decodes a signed little-endian integer of 1 to 8 bytes.
func littleInt(b []byte) (n int64) {
	for i, c := range b {
		n |= int64(c) << (8 * i)
	}
	unused := 64 - 8*len(b)
	return n << unused >> unused
}
