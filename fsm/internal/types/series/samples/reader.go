package samples

import "iter"

// Reader reads many spans of a list that does not change meanwhile. If they ascend, it decodes each chunk once.
type Reader struct {
	// Decoded measures its work so far.
	Decoded Extent

	list  *List
	chunk *Chunk // the one that is in buf
	buf   *buffer
}

// NewReader returns a reader that must be closed.
func (l *List) NewReader() *Reader { return &Reader{list: l, buf: buffers.Get().(*buffer)} }

// Close releases the reader's buffer.
func (r *Reader) Close() { buffers.Put(r.buf) }

func (r *Reader) within(c *Chunk, span Span) []Sample {
	if r.chunk != c {
		c.decode(c.count, r.buf)
		r.chunk = c
		r.Decoded.add(c)
	}
	from, to := span.indexes(r.buf[:c.count])
	return r.buf[from:to]
}

// Batches yields the samples within a span. No batch is empty, and the caller may neither modify nor keep one.
func (r *Reader) Batches(span Span) iter.Seq[[]Sample] {
	return func(yield func([]Sample) bool) {
		for c := range r.list.Chunks(span, Ascending) {
			if batch := r.within(c, span); len(batch) > 0 && !yield(batch) {
				return
			}
		}
	}
}

// Before returns the nearest sample before a time.
func (r *Reader) Before(t int64) (_ Sample, found bool) {
	c := r.list.chunkUntil(t - 1)
	switch {
	case c == nil:
		return Sample{}, false
	case c.end.time < t:
		return c.end.sample(), true
	}
	earlier := r.within(c, Span{To: t - 1})
	return earlier[len(earlier)-1], true
}

// After returns the nearest sample after a time.
func (r *Reader) After(t int64) (_ Sample, found bool) {
	if t >= r.list.Last().Time {
		return Sample{}, false
	}
	c := r.list.chunkFrom(t + 1)
	if c.first.Time > t {
		return c.first, true
	}
	return r.within(c, Span{From: t + 1, To: c.end.time})[0], true
}
