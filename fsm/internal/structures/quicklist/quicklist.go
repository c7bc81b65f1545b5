// Package quicklist is the sequence of strings behind the list type.
//
// A List is a sequence of chunks, each a buffer of packed elements. A short element has two bytes of overhead, and a
// million elements are only a few thousand objects for the garbage collector. Push and Pop take constant time, unless
// they add or remove a chunk. That, and access by index, descends a tree. Chunk boundaries depend on the list's history
// and may differ between nodes, so they must never affect a reply.
//
// A List allows one writer or several readers. Copy takes constant time, and other goroutines may read the original
// while the copy is modified.
package quicklist

import (
	"iter"
	"slices"
)

// End is one of the two ends of a list.
type End int

// The ends.
const (
	Front End = iota
	Back
)

// position returns which of n places has a given distance from end e.
func (e End) position(distance, n int) int {
	if e == Front {
		return distance
	}
	return n - 1 - distance
}

// List is a sequence of strings. The zero List is empty. Duplicate it only with Copy. Returned elements point into its
// buffers and are valid until the next change.
type List struct {
	chunks sequence // none of them is empty
	n      int      // elements
	bytes  int      // their encoded size
	// owner marks the chunks and nodes that this list may write to. Readers never access it, so Copy may replace it.
	owner *owner
}

// owner is the identity of a list between two calls of Copy.
type owner struct{ _ byte }

// borrowed owns the chunks that FromBuffer makes, so no list may write to them.
var borrowed = new(owner)

// Buffer returns the encoded elements, which must not be modified, or nil unless they are in one chunk.
func (l *List) Buffer() []byte {
	if l.chunks.len != 1 {
		return nil
	}
	return l.chunks.at(0).packed.live()
}

// FromBuffer returns a list backed by the result of Buffer, which it never modifies.
func FromBuffer(buf []byte) List {
	c := chunk{packed: deque{all: slices.Clip(buf)}, owner: borrowed}
	for rest := buf; len(rest) > 0; c.n++ {
		_, size := first(rest)
		rest = rest[size:]
	}
	return List{chunks: sequence{len: 1, ends: [2]chunk{Front: c}}, n: c.n, bytes: len(buf)}
}

// Len returns the number of elements.
func (l *List) Len() int { return l.n }

// Bytes returns the encoded size of the elements, which does not depend on the chunk boundaries.
func (l *List) Bytes() int { return l.bytes }

// Copy returns an independent list with the same elements. Concurrent readers of l may continue as long as only the
// copy is modified.
func (l *List) Copy() List {
	l.owner = new(owner)
	c := List{chunks: l.chunks, n: l.n, bytes: l.bytes, owner: new(owner)}
	for e := range c.chunks.ends {
		c.chunks.ends[e].stopBorrowing(c.owner)
	}
	return c
}

// Push adds a copy of s at end e.
func (l *List) Push(e End, s []byte) {
	c := l.chunks.end(e)
	if c == nil || !c.fits(1, packedBytes(s)) {
		if c != nil && (c.owner == l.owner || c.packed.used != nil) {
			c.packed.compact()
		}
		l.chunks.insert(l.owner, e.position(0, l.chunks.len+1), chunk{owner: l.owner})
		c = l.chunks.end(e)
	}
	c.makeRoom(l.owner, e, packedBytes(s))
	c.push(e, s)
	l.n++
	l.bytes += packedBytes(s)
}

// Pop removes and returns the element at end e. The list must not be empty.
func (l *List) Pop(e End) []byte {
	c := l.chunks.end(e)
	s, size := at(c.packed.live(), e)
	if c.n == 1 {
		l.dropChunk(e)
	} else {
		c.packed.drop(e, size)
		c.n--
	}
	l.n--
	l.bytes -= size
	return s
}

// Drop removes n elements from end e, n <= Len.
func (l *List) Drop(e End, n int) {
	l.n -= n
	for n > 0 {
		c := l.chunks.end(e)
		if c.n > n {
			l.bytes -= c.packed.len()
			c.drop(e, n)
			l.bytes += c.packed.len()
			return
		}
		n -= c.n
		l.bytes -= c.packed.len()
		l.dropChunk(e)
	}
}

func (l *List) dropChunk(e End) {
	l.chunks.delete(l.owner, e.position(0, l.chunks.len))
}

// At returns element i, 0 <= i < Len.
func (l *List) At(i int) []byte {
	k, j := l.chunks.find(i)
	c := l.chunks.at(k)
	s, _ := first(c.packed.live()[c.offset(j):])
	return s
}

// From iterates forward from index i, 0 <= i <= Len. The list must not be modified during the iteration.
func (l *List) From(i int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		if i == l.n {
			return
		}
		at := i
		k, j := l.chunks.find(i)
		for ; k < l.chunks.len; k, j = k+1, 0 {
			c := l.chunks.at(k)
			for rest := c.packed.live()[c.offset(j):]; len(rest) > 0; at++ {
				s, size := first(rest)
				if !yield(at, s) {
					return
				}
				rest = rest[size:]
			}
		}
	}
}

// Backward iterates over the elements from the last to the first.
func (l *List) Backward() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		at := l.n - 1
		for k := l.chunks.len - 1; k >= 0; k-- {
			for rest := l.chunks.at(k).packed.live(); len(rest) > 0; at-- {
				s, size := last(rest)
				if !yield(at, s) {
					return
				}
				rest = rest[:len(rest)-size]
			}
		}
	}
}
