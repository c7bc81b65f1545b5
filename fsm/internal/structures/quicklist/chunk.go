package quicklist

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// chunk packs consecutive elements into one buffer. Each has its length at both ends, for iteration in both directions:
//
//	length uvarint  bytes  length uvarint with its bytes reversed
type chunk struct {
	packed deque
	n      int // elements
	// owner identifies the list that may write to packed. Other lists may drop elements from the ends, which writes
	// nothing, and may claim spare capacity for a push. They must copy the buffer before any other change.
	owner *owner
}

const (
	// chunkElementsMax bounds the linear search within a chunk.
	chunkElementsMax = 256
	// chunkBytesMax bounds the copy that a write causes after a snapshot. A longer element gets its own chunk.
	chunkBytesMax = 8 << 10
)

// packedBytes returns the encoded size of s.
func packedBytes(s []byte) int {
	n := len(s) + 2
	for l := len(s); l >= 0x80; l >>= 7 {
		n += 2
	}
	return n
}

// pack encodes s into dst, whose length must be packedBytes(s).
func pack(dst, s []byte) {
	w := binary.PutUvarint(dst, uint64(len(s)))
	piecewise.Copy(dst[w:], s)
	for i := range w {
		dst[len(dst)-1-i] = dst[i]
	}
}

// first returns the first element of packed and its encoded size.
func first(packed []byte) (s []byte, size int) {
	n, w := uint64(packed[0]), 1
	if n >= 0x80 {
		n, w = binary.Uvarint(packed)
	}
	return packed[w : w+int(n)], int(n) + 2*w
}

// last returns the last element of packed and its encoded size.
func last(packed []byte) (s []byte, size int) {
	n, w := 0, 0
	for shift := 0; ; shift += 7 {
		b := packed[len(packed)-1-w]
		n |= int(b&0x7f) << shift
		w++
		if b < 0x80 {
			break
		}
	}
	end := len(packed) - w
	return packed[end-n : end], n + 2*w
}

// at returns the element at end e and its encoded size.
func at(packed []byte, e End) (s []byte, size int) {
	if e == Front {
		return first(packed)
	}
	return last(packed)
}

// fits reports whether c can take that many more elements with the given total size.
func (c *chunk) fits(elements, size int) bool {
	return c.n+elements <= chunkElementsMax && c.packed.len()+size <= chunkBytesMax
}

// makeWritable makes c writable by o, copying the buffer if it is shared.
func (c *chunk) makeWritable(o *owner) {
	if c.owner != o {
		c.packed.realloc(0, 0)
		c.owner = o
	}
}

// stopBorrowing copies a buffer that FromBuffer was given, so that c does not keep the lender's memory alive.
func (c *chunk) stopBorrowing(o *owner) {
	if c.owner == borrowed {
		c.makeWritable(o)
	}
}

// makeRoom must precede a push of size bytes at end e by the list o.
//
// Each script pushes to a new copy of the list, so that it can be rolled back. If a shared buffer has to be copied, the
// copy therefore gets spare capacity, which the following scripts claim. Two kinds of chunks could not use that: one of
// a stack, whose pops make every claim fail, and a borrowed one, which is about to be packed into its item again.
func (c *chunk) makeRoom(o *owner, e End, size int) {
	if c.owner == o || c.packed.claim(e, size) {
		return
	}
	room := size
	if c.owner != borrowed && !c.packed.endsShort(e) {
		room = max(size, min(size+c.packed.len(), chunkBytesMax-c.packed.len()))
	}
	if e == Front {
		c.packed.realloc(room, 0)
	} else {
		c.packed.realloc(0, room)
	}
	if c.owner != borrowed {
		c.packed.shareSpare()
	}
	c.owner = o
}

// push adds s at end e. The chunk must be writable, or have had makeRoom called.
func (c *chunk) push(e End, s []byte) {
	pack(c.packed.grow(e, packedBytes(s)), s)
	c.n++
}

// drop removes n elements from end e.
func (c *chunk) drop(e End, n int) {
	size := c.offset(n)
	if e == Back {
		size = c.packed.len() - c.offset(c.n-n)
	}
	c.packed.drop(e, size)
	c.n -= n
}

// offset returns the byte offset of element i, 0 <= i <= c.n.
func (c *chunk) offset(i int) int {
	packed := c.packed.live()
	if i > c.n/2 {
		end := len(packed)
		for range c.n - i {
			_, size := last(packed[:end])
			end -= size
		}
		return end
	}
	begin := 0
	for range i {
		_, size := first(packed[begin:])
		begin += size
	}
	return begin
}

// splice replaces old bytes at off with encoded elements. The chunk must be writable.
func (c *chunk) splice(off, old int, packed []byte) {
	off += c.packed.from
	c.packed.all = slices.Replace(c.packed.all, off, off+old, packed...)
	c.packed.used = nil // The content may have outgrown the extent, or moved to another buffer.
}

// split copies the elements before i and those from i on.
func (c *chunk) split(i int, o *owner) (left, right chunk) {
	left, right = *c, *c
	left.drop(Back, c.n-i)
	right.drop(Front, i)
	left.packed.realloc(0, 0)
	right.packed.realloc(0, 0)
	left.owner, right.owner = o, o
	return left, right
}

// remove removes up to limit occurrences of s, starting from end e, and returns the number removed.
func (c *chunk) remove(e End, limit int, s []byte, o *owner) int {
	found, rest := 0, c.packed.live()
	for len(rest) > 0 && found < limit {
		elem, size := at(rest, e)
		if bytes.Equal(elem, s) {
			found++
		}
		if e == Front {
			rest = rest[size:]
		} else {
			rest = rest[:len(rest)-size]
		}
	}
	switch {
	case found == 0:
	case found == c.n:
		*c = chunk{}
	case e == Front:
		c.removeWithin(0, c.packed.len()-len(rest), s, o)
	default:
		c.removeWithin(len(rest), c.packed.len(), s, o)
	}
	return found
}

// removeWithin removes all occurrences of s between two byte offsets.
func (c *chunk) removeWithin(from, to int, s []byte, o *owner) {
	c.makeWritable(o)
	packed, end := c.packed.live(), from
	for rest := packed[from:to]; len(rest) > 0; {
		elem, size := first(rest)
		if bytes.Equal(elem, s) {
			c.n--
		} else {
			end += copy(packed[end:], rest[:size])
		}
		rest = rest[size:]
	}
	c.splice(end, to-end, nil)
	if 2*c.packed.len() < cap(c.packed.all) {
		c.packed.compact()
	}
}
