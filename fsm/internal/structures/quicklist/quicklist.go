// Package quicklist is the sequence of strings behind the list type.
//
// A List is a deque of chunks, each a buffer of packed elements. A short element has two bytes of overhead, and a
// million elements are only a few thousand objects for the garbage collector. Push and Pop take constant time. Access
// by index is linear in the number of chunks plus the length of one. Chunk boundaries depend on the list's history and
// may differ between nodes, so they must never affect a reply.
//
// A List allows one writer or several readers. Copy is copy-on-write per chunk: other goroutines may read the original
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

// List is a sequence of strings. The zero List is empty. Duplicate it only with Copy. Returned elements point into its
// buffers and are valid until the next change.
type List struct {
	chunks deque[chunk] // none of them is empty
	n      int          // elements
	bytes  int          // their encoded size
	// owner marks the chunks that this list may write to. Readers never access it, so Copy may replace it.
	owner *owner
}

// owner is the identity of a list between two calls of Copy.
type owner struct{ _ byte }

// borrowed owns the chunks that FromBuffer makes, so no list may write to them.
var borrowed = new(owner)

// Buffer returns the encoded elements, which must not be modified, or nil unless they are in one chunk.
func (l *List) Buffer() []byte {
	if l.chunks.len() != 1 {
		return nil
	}
	return l.chunks.live()[0].packed.live()
}

// FromBuffer returns a list backed by the result of Buffer, which it never modifies. It takes over the memory of old.
func FromBuffer(buf []byte, old List) List {
	c := chunk{packed: deque[byte]{all: slices.Clip(buf)}, owner: borrowed}
	for rest := buf; len(rest) > 0; c.n++ {
		_, size := first(rest)
		rest = rest[size:]
	}
	l := List{n: c.n, bytes: len(buf)}
	if cap(old.chunks.all) == 1 { // A longer slice would keep the other chunks alive.
		l.chunks.all = old.chunks.all[:0]
	}
	l.chunks.all = append(l.chunks.all, c)
	return l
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
	c.chunks.realloc(0, 0)
	for i := range c.chunks.all {
		if shared := &c.chunks.all[i]; shared.owner == borrowed {
			shared.makeWritable(c.owner) // The copy must not keep the lender's memory alive.
		}
	}
	return c
}

// end returns the chunk at end e, or nil if the list is empty.
func (l *List) end(e End) *chunk {
	chunks := l.chunks.live()
	switch {
	case len(chunks) == 0:
		return nil
	case e == Front:
		return &chunks[0]
	}
	return &chunks[len(chunks)-1]
}

// Push adds a copy of s at end e.
func (l *List) Push(e End, s []byte) {
	c := l.end(e)
	if c == nil || !c.fits(1, packedBytes(s)) {
		if c != nil && c.owner == l.owner {
			c.packed.compact()
		}
		c = &l.chunks.grow(e, 1)[0]
		*c = chunk{owner: l.owner}
	}
	c.makeRoom(l.owner, e, packedBytes(s))
	c.push(e, s)
	l.n++
	l.bytes += packedBytes(s)
}

// Pop removes and returns the element at end e. The list must not be empty.
func (l *List) Pop(e End) []byte {
	c := l.end(e)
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
		c := l.end(e)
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
	*l.end(e) = chunk{}
	l.chunks.drop(e, 1)
}

// find returns the chunk k that holds element i, 0 <= i < Len, and the index j within that chunk.
func (l *List) find(i int) (k, j int) {
	chunks := l.chunks.live()
	if i < l.n/2 {
		for i >= chunks[k].n {
			i -= chunks[k].n
			k++
		}
		return k, i
	}
	i -= l.n // now a negative index from the end
	for k = len(chunks) - 1; i < -chunks[k].n; k-- {
		i += chunks[k].n
	}
	return k, i + chunks[k].n
}

// At returns element i, 0 <= i < Len.
func (l *List) At(i int) []byte {
	k, j := l.find(i)
	c := &l.chunks.live()[k]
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
		k, j := l.find(i)
		chunks := l.chunks.live()
		for ; k < len(chunks); k, j = k+1, 0 {
			for rest := chunks[k].packed.live()[chunks[k].offset(j):]; len(rest) > 0; at++ {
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
		for k := range slices.Backward(l.chunks.live()) {
			for rest := l.chunks.live()[k].packed.live(); len(rest) > 0; at-- {
				s, size := last(rest)
				if !yield(at, s) {
					return
				}
				rest = rest[:len(rest)-size]
			}
		}
	}
}
