package quicklist

import "slices"

// deque is a slice that grows and shrinks at both ends.
type deque[T any] struct {
	all  []T
	from int // all[from:] is the content, and all[:from] is spare capacity.
}

// dequeCapMin is the capacity at or below which a deque never shrinks.
const dequeCapMin = 32

func (d *deque[T]) live() []T { return d.all[d.from:] }
func (d *deque[T]) len() int  { return len(d.all) - d.from }

// grow adds n elements at an end, and returns them to be filled.
func (d *deque[T]) grow(e End, n int) []T {
	if e == Front {
		if d.from < n {
			d.realloc(n+d.len(), cap(d.all)-len(d.all))
		}
		d.from -= n
		return d.all[d.from : d.from+n]
	}
	at := len(d.all)
	if cap(d.all)-at < n {
		d.realloc(0, max(n, d.len()))
		at = len(d.all)
	}
	d.all = d.all[:at+n]
	return d.all[at:]
}

// realloc copies the content to a new slice with at least the given spare capacity at each end.
func (d *deque[T]) realloc(front, back int) {
	n := d.len()
	all := slices.Grow([]T(nil), front+n+back)
	from := 0
	if front > 0 {
		from = cap(all) - back - n
	}
	all = all[:from+n]
	copy(all[from:], d.live())
	d.all, d.from = all, from
}

// drop removes n elements from end e. It never writes to the slice, which may be shared.
func (d *deque[T]) drop(e End, n int) {
	if e == Front {
		d.from += n
	} else {
		d.all = d.all[:len(d.all)-n]
	}
	if cap(d.all) > dequeCapMin && 4*d.len() < cap(d.all) {
		d.realloc(0, d.len())
	}
}

// replace replaces the elements in [from, to). It moves those on the shorter side, so a change near an end is quick.
func (d *deque[T]) replace(from, to int, with ...T) {
	growth := len(with) - (to - from)
	switch nearFront := from < d.len()-to; {
	case growth > 0 && nearFront:
		d.grow(Front, growth)
		copy(d.live(), d.live()[growth:growth+from])
	case growth > 0:
		d.grow(Back, growth)
		copy(d.live()[to+growth:], d.live()[to:])
	case growth < 0 && nearFront:
		copy(d.live()[-growth:], d.live()[:from])
		clear(d.live()[:-growth])
		d.drop(Front, -growth)
	case growth < 0:
		copy(d.live()[to+growth:], d.live()[to:])
		clear(d.live()[d.len()+growth:])
		d.drop(Back, -growth)
	}
	copy(d.live()[from:], with)
}

// compact releases the spare capacity if it exceeds an eighth of the slice.
func (d *deque[T]) compact() {
	if room := cap(d.all) - d.len(); room > cap(d.all)/8 {
		d.realloc(0, 0)
	}
}
