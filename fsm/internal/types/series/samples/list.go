// Package samples holds the samples of a time series, in compressed chunks that are ordered by time.
//
// A List allows one writer or several readers, and other goroutines may read a clone while the original changes. The
// boundaries of its chunks are replicated state, since retention removes whole chunks, and every encoding keeps them.
package samples

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// Sample is a value at a time, which is never negative.
type Sample struct {
	Time  int64
	Value float64
}

// NaN is the only NaN that may reach the state or a reply, because processors differ in the ones that they make.
var NaN = math.Float64frombits(0x7ff8 << 48)

// Canonical must be applied to the result of a computation.
func Canonical(x float64) float64 {
	if math.IsNaN(x) {
		return NaN
	}
	return x
}

// Span is a range of times that includes both ends. It is empty if From exceeds To.
type Span struct{ From, To int64 }

// Always has all times.
var Always = Span{0, math.MaxInt64}

// Has reports whether a time lies within the span.
func (s Span) Has(t int64) bool { return s.From <= t && t <= s.To }

// indexes returns the part of ordered samples that lies within the span.
func (s Span) indexes(all []Sample) (from, to int) {
	from, _ = search(all, s.From)
	to, found := search(all, s.To)
	if found {
		to++
	}
	return from, to
}

func search(all []Sample, t int64) (int, bool) {
	return slices.BinarySearchFunc(all, t, func(s Sample, t int64) int { return cmp.Compare(s.Time, t) })
}

// Order is the direction of a walk.
type Order int64

// The values are steps in time.
const (
	Ascending  Order = 1
	Descending Order = -1
)

// List is a set of samples with distinct times. Format.Plain must not change once it has any.
type List struct {
	Format
	// sealed has the chunks before the tail, and is nil if there are none. The tail is empty only if the list is.
	sealed                   *tree.Tree[sealedChunk]
	sealedCount, sealedBytes int
	tail                     Chunk
	// beforeLast caches the tail's cursor before its last sample, which counters replace again and again. It is zero
	// if that is not known.
	beforeLast cursor
	bookmark   *bookmark // may be nil
}

type sealedChunk struct {
	lastTime int64
	chunk    *Chunk
}

const treeBytes = 192

// Len returns the number of samples.
func (l *List) Len() int { return l.sealedCount + l.tail.count }

// Last returns the latest sample, or the zero one.
func (l *List) Last() Sample { return l.tail.end.sample() }

// Bytes estimates the memory besides the List itself, from its contents alone.
func (l *List) Bytes() int {
	if l.sealed == nil {
		return l.TailBytes()
	}
	return treeBytes + l.sealedBytes + l.TailBytes()
}

// TailBytes returns what Clone copies.
func (l *List) TailBytes() int { return l.tail.dataBytes(l.Format) }

// ChunkCount counts an empty tail too.
func (l *List) ChunkCount() int {
	if l.sealed == nil {
		return 1
	}
	return l.sealed.Len() + 1
}

// Clone returns an independent list, which shares all chunks but the last.
func (l *List) Clone() List {
	own := *l
	own.tail = l.tail.clone()
	if l.bookmark != nil {
		own.bookmark = new(*l.bookmark)
	}
	if l.sealed != nil {
		own.sealed = l.sealed.Copy()
	}
	return own
}

// Append adds a sample that is later than all others.
func (l *List) Append(s Sample) {
	l.beforeLast = l.tail.end
	if !l.tail.push(s, l.Format) {
		l.sealTail()
		l.tail.push(s, l.Format)
	}
}

func (l *List) sealTail() {
	if l.tail.count > 0 {
		l.seal(new(l.tail))
	}
	l.tail, l.beforeLast = Chunk{}, cursor{}
}

//go:noinline
func (l *List) seal(c *Chunk) {
	if l.sealed == nil {
		l.sealed = tree.New(func(a, b sealedChunk) bool { return a.lastTime < b.lastTime })
	}
	l.sealed.Set(sealedChunk{c.end.time, c})
	l.sealedCount += c.count
	l.sealedBytes += chunkHeaderBytes + c.dataBytes(l.Format)
}

func (l *List) dropSealed(c *Chunk) {
	l.sealed.Delete(sealedChunk{lastTime: c.end.time})
	l.sealedCount -= c.count
	l.sealedBytes -= chunkHeaderBytes + c.dataBytes(l.Format)
	if l.sealed.Len() == 0 {
		l.sealed = nil
	}
}

// replace puts any number of chunks in the place of one.
func (l *List) replace(old *Chunk, chunks []*Chunk) {
	l.bookmark = nil
	if old != &l.tail {
		l.dropSealed(old)
		for _, c := range chunks {
			l.seal(c)
		}
		return
	}
	l.tail, l.beforeLast = Chunk{}, cursor{}
	for _, c := range chunks {
		l.sealTail()
		l.tail = *c
	}
	if len(chunks) == 0 && l.sealed != nil {
		last, _ := l.sealed.Max()
		l.dropSealed(last.chunk)
		l.tail = last.chunk.clone()
	}
}

// Put adds a sample at any time, or replaces the one that is there. It returns how many samples it has encoded.
func (l *List) Put(s Sample) (encoded int) {
	c := l.chunkFrom(s.Time)
	if c == nil {
		l.Append(s)
		return 1
	}
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	if s.Time == l.tail.end.time && c.count > 1 {
		if l.beforeLast == (cursor{}) {
			_, l.beforeLast = c.decode(c.count-1, buf)
		}
		c.truncate(c.count-1, l.beforeLast)
		l.Append(s)
		return 1
	}
	all, _ := c.decode(c.count, buf)
	if i, found := search(all, s.Time); found {
		all[i] = s
	} else {
		all = slices.Insert(all, i, s)
	}
	l.replace(c, pack(all, l.Format))
	return len(all)
}

// Delete removes the samples within a span. It returns how many others it has encoded again.
func (l *List) Delete(span Span) (encoded int) {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	for c := range l.Chunks(span, Ascending) {
		var kept []Sample
		if !span.Has(c.first.Time) || !span.Has(c.end.time) {
			all, _ := c.decode(c.count, buf)
			from, to := span.indexes(all)
			kept = slices.Delete(all, from, to)
		}
		encoded += len(kept)
		if len(kept) < c.count {
			l.replace(c, pack(kept, l.Format))
		}
	}
	return encoded
}

// Trim removes the chunks that end before a time, other than the last one.
func (l *List) Trim(before int64) {
	for l.sealed != nil {
		oldest, _ := l.sealed.Min()
		if oldest.lastTime >= before {
			return
		}
		l.dropSealed(oldest.chunk)
	}
}

// chunkFrom returns the first chunk that ends at or after a time, or nil.
func (l *List) chunkFrom(t int64) *Chunk {
	if l.tail.count == 0 || t > l.tail.end.time {
		return nil
	}
	found := &l.tail
	if l.sealed != nil && t < l.tail.first.Time {
		l.sealed.Ascend(sealedChunk{lastTime: t}, func(s sealedChunk) bool { found = s.chunk; return false })
	}
	return found
}

// chunkUntil returns the last chunk that begins at or before a time, or nil.
func (l *List) chunkUntil(t int64) (found *Chunk) {
	if c := l.chunkFrom(min(t, l.tail.end.time)); c == nil || c.first.Time <= t {
		return c
	}
	if l.sealed != nil {
		l.sealed.Descend(sealedChunk{lastTime: t}, func(s sealedChunk) bool { found = s.chunk; return false })
	}
	return found
}

// Chunks yields the chunks that overlap a span. It looks each one up, so the list may change in between.
func (l *List) Chunks(span Span, order Order) iter.Seq[*Chunk] {
	return func(yield func(*Chunk) bool) {
		for left := span; left.From <= left.To; {
			c := l.chunkFrom(left.From)
			if order == Descending {
				c = l.chunkUntil(left.To)
			}
			if c == nil || c.first.Time > left.To || c.end.time < left.From {
				return
			}
			switch {
			case order == Descending:
				left.To = c.first.Time - 1
			case c.end.time == math.MaxInt64:
				left.To = -1
			default:
				left.From = c.end.time + 1
			}
			if !yield(c) {
				return
			}
		}
	}
}

// Batches yields the samples within a span, chunk by chunk, each time with the most that it has decoded for that. A
// batch may be empty. The caller may modify it, but not keep it.
func (l *List) Batches(span Span, order Order) iter.Seq2[[]Sample, int] {
	return func(yield func([]Sample, int) bool) {
		buf := buffers.Get().(*buffer)
		defer buffers.Put(buf)
		for c := range l.Chunks(span, order) {
			batch := c.decodeSpan(span, l.startFor(c, span.From), buf)
			skipped := len(buf) - cap(batch)
			if order == Descending {
				slices.Reverse(batch)
			}
			if !yield(batch, skipped+len(batch)) {
				return
			}
		}
	}
}
