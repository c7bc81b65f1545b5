package deadlines

import (
	"math"
	"math/bits"
)

// runEntriesMax makes a run 1 KiB, which is a size class of the allocator. It is one less than a power of two, as
// search requires.
const runEntriesMax = 63

// run is a sorted array of entries: a leaf, or the bounds of an inner node. The unused ones are the greatest entry, so
// a search need not know n.
type run struct {
	gen     uint64
	n       int
	entries [runEntriesMax]Entry
}

var greatest = Entry{math.MaxInt64, math.MaxUint64}

// below returns 1 if e is less than other, and otherwise 0. It has no branch, which a search would mispredict half of
// the time.
func (e Entry) below(other Entry) int {
	const sign = 1 << 63
	_, borrow := bits.Sub64(e.Hash, other.Hash, 0)
	_, borrow = bits.Sub64(uint64(e.At)^sign, uint64(other.At)^sign, borrow)
	return int(borrow)
}

// firstStep is half of the positions that a search can return.
const firstStep = (runEntriesMax + 1) / 2

// search returns the number of entries that are less than e.
func (r *run) search(e Entry) (i int) {
	for step := firstStep; step > 0; step >>= 1 {
		i += step & -r.entries[i+step-1].below(e)
	}
	return i
}

// set replaces the entries. They may be the run's own.
func (r *run) set(entries []Entry) {
	r.n = copy(r.entries[:], entries)
	for i := r.n; i < runEntriesMax; i++ {
		r.entries[i] = greatest
	}
}

func (r *run) used() []Entry { return r.entries[:r.n] }

func (r *run) append(entries ...Entry) { r.n += copy(r.entries[r.n:], entries) }

func (r *run) insert(i int, e Entry) {
	copy(r.entries[i+1:], r.entries[i:r.n])
	r.entries[i] = e
	r.n++
}

func (r *run) delete(i int) {
	copy(r.entries[i:], r.entries[i+1:r.n])
	r.n--
	r.entries[r.n] = greatest
}
