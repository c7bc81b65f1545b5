package quicklist

import (
	"slices"
	"sync/atomic"
)

// deque is a buffer that grows and shrinks at both ends.
type deque struct {
	all  []byte
	from int // all[from:] is the content, and all[:from] is spare capacity.
	// used, if not nil, lets the copies of this deque share its spare capacity. See claim.
	used *extent
}

// extent has two offsets in a buffer, by End. The content of every deque that shares the buffer lies between them.
type extent [2]atomic.Int64

// dequeCapMin is the capacity at or below which a deque never shrinks.
const dequeCapMin = 32

func (d *deque) live() []byte { return d.all[d.from:] }
func (d *deque) len() int     { return len(d.all) - d.from }

// edge returns the offset in the buffer at which the content ends at e.
func (d *deque) edge(e End) int64 {
	if e == Front {
		return int64(d.from)
	}
	return int64(len(d.all))
}

// shareSpare allows claims on the spare capacity. The buffer must not be shared yet.
func (d *deque) shareSpare() {
	d.used = new(extent)
	d.used[Front].Store(d.edge(Front))
	d.used[Back].Store(d.edge(Back))
}

// claim reserves n bytes of a shared buffer for the next grow at end e, and reports whether it could. The bytes beyond
// the extent belong to no deque, so writing to them changes nobody's content. They are adjacent to this deque's content
// only if that reaches the extent's edge.
//
// For example, a script appends x to a copy of [a b], and is rolled back. The original still ends behind b, but the
// extent ends behind x, so the original's next claim fails. So does that of a copy which has dropped b, and would
// otherwise overwrite the original's b.
func (d *deque) claim(e End, n int) bool {
	edge := d.edge(e)
	next := edge + int64(n)
	if e == Front {
		next = edge - int64(n)
	}
	return d.used != nil && 0 <= next && next <= int64(cap(d.all)) && d.used[e].CompareAndSwap(edge, next)
}

// endsShort reports whether the content is known to end before the extent's edge at e.
func (d *deque) endsShort(e End) bool { return d.used != nil && d.used[e].Load() != d.edge(e) }

// grow adds n bytes at an end, and returns them to be filled. The buffer must not be shared, unless the bytes have been
// claimed.
func (d *deque) grow(e End, n int) []byte {
	if e == Front {
		if d.from < n {
			d.realloc(n+d.len(), cap(d.all)-len(d.all))
		}
		d.from -= n
		d.noteEdge(e)
		return d.all[d.from : d.from+n]
	}
	at := len(d.all)
	if cap(d.all)-at < n {
		d.realloc(0, max(n, d.len()))
		at = len(d.all)
	}
	d.all = d.all[:at+n]
	d.noteEdge(e)
	return d.all[at:]
}

func (d *deque) noteEdge(e End) {
	if d.used != nil {
		d.used[e].Store(d.edge(e))
	}
}

// realloc copies the content to a new slice with at least the given spare capacity at each end.
func (d *deque) realloc(front, back int) {
	n := d.len()
	all := slices.Grow([]byte(nil), front+n+back)
	from := 0
	if front > 0 {
		from = cap(all) - back - n
	}
	all = all[:from+n]
	copy(all[from:], d.live())
	*d = deque{all: all, from: from}
}

// drop removes n bytes from end e. It never writes to the slice, which may be shared.
func (d *deque) drop(e End, n int) {
	if e == Front {
		d.from += n
	} else {
		d.all = d.all[:len(d.all)-n]
	}
	if cap(d.all) > dequeCapMin && 4*d.len() < cap(d.all) {
		d.realloc(0, d.len())
	}
}

// compact releases the spare capacity if it exceeds an eighth of the slice.
func (d *deque) compact() {
	if room := cap(d.all) - d.len(); room > cap(d.all)/8 {
		d.realloc(0, 0)
	}
}
