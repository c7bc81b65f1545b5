package store

import (
	"bytes"
	"iter"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
)

// List is a Redis list. Its chunk boundaries depend on the node's history and are not replicated state.
type List struct {
	generation
	Elems quicklist.List
}

// NewList returns a list without elements.
func NewList(gen uint32) *List { return &List{generation: generation{gen}} }

func (l *List) Kind() Kind { return KindList }
func (l *List) Size() int  { return l.Elems.Len() }

// Encoding returns the only list encoding of Redis 7.0.
func (l *List) Encoding() string { return "quicklist" }

// Elements yields the elements from head to tail.
func (l *List) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, elem := range l.Elems.From(0) {
			if !yield(string(elem)) {
				return
			}
		}
	}
}

func (l *List) Clone(gen uint32) Collection { return &List{generation{gen}, l.Elems.Copy()} }

const listBytes = 240 // size of an empty list

func (l *List) MemUsage() int { return listBytes + withSlack(l.Elems.Bytes()) }

// Index resolves an index that counts from the end if negative. ok is false if it is out of range.
func (l *List) Index(i int64) (at int, ok bool) {
	n := int64(l.Size())
	if i < 0 {
		i += n
	}
	return int(i), i >= 0 && i < n
}

// Bounds converts the inclusive, possibly negative indexes of LRANGE to the half-open range [from, to), which may be
// empty.
func (l *List) Bounds(first, last int64) (from, to int) {
	n := int64(l.Size())
	if first < 0 {
		first = max(first+n, 0)
	}
	if last < 0 {
		last += n
	}
	last = min(last, n-1)
	if first > last {
		return 0, 0
	}
	return int(first), int(last) + 1
}

// FirstOf returns the index of the first element equal to s.
func (l *List) FirstOf(s []byte) (at int, ok bool) {
	for i, elem := range l.Elems.From(0) {
		if bytes.Equal(elem, s) {
			return i, true
		}
	}
	return 0, false
}

// Has reports whether the list contains s.
func (l *List) Has(s []byte) bool {
	_, ok := l.FirstOf(s)
	return ok
}

// ListElementSize estimates what an element of n bytes adds to the size of a list.
func ListElementSize(n int) int {
	const lengthsBytes = 4 // its length, before and after it
	return withSlack(n + lengthsBytes)
}
