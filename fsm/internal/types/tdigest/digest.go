// Package tdigest is the type that estimates the quantiles of a stream of numbers, with the commands of RedisBloom.
// Package sketch has the contract.
//
// A digest summarizes the numbers as centroids, each a mean with the number of values behind it (Dunning and Ertl,
// "Computing Extremely Accurate Quantiles Using t-Digests", 2019). New values wait in a buffer. When that is full, a
// compression sorts them among the centroids and joins neighbours, the fewer the nearer they are to either end.
//
// Estimates need a digest without a buffer. RedisBloom compresses the stored digest whenever it is read or saved. Here
// a read runs on one node only, so it compresses a copy, and no read changes a later reply. The node remembers that
// copy until its next garbage collection (memo.go).
//
// The results are replicated state, or can become it through a script. Go may fuse a product with a sum on some
// processors unless the product is converted first, so every such product is written as float64(a*b) (ADR 57).
package tdigest

import (
	"cmp"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const kind store.Kind = 12

const (
	compressionMax = 100_000
	// weightMax bounds the number of values, so that floats hold all weights, their sums and their halves exactly.
	weightMax = 1 << 52

	centroidBytes = 16
	// blockCentroidsMax is the length up to which a block is copied to extend it.
	blockCentroidsMax = 32
)

type centroid struct{ mean, weight float64 }

// digest never changes the centroids that it points to, so a copy of the struct is a copy of the digest.
type digest struct {
	sketch.Value
	compression int
	// min and max are the extremes of all values. In an empty digest they are the largest and the lowest float.
	min, max float64
	// merged is sorted by mean. Together with the buffer it has at most capacity centroids.
	merged []centroid
	buffer *block
	// buffered is the number of centroids in the buffer.
	buffered                     int
	mergedWeight, bufferedWeight float64
	compressions                 uint64
}

// block is the newest part of a buffer.
type block struct {
	older     *block
	centroids []centroid
	memo      memo
}

func emptyDigest(compression int) digest {
	return digest{compression: compression, min: math.MaxFloat64, max: -math.MaxFloat64}
}

func (d *digest) Kind() store.Kind { return kind }

func (d *digest) Clone(gen uint32) store.Collection {
	c := *d
	c.Gen = gen
	return &c
}

func (d *digest) MemUsage() int {
	const headerBytes = 144
	return headerBytes + d.nodes()*(centroidBytes+centroidBytes/4)
}

func (d *digest) capacity() int   { return 6*d.compression + 10 }
func (d *digest) nodes() int      { return len(d.merged) + d.buffered }
func (d *digest) weight() float64 { return d.mergedWeight + d.bufferedWeight }

// add adds centroids. It reports false if the digest cannot hold them, and has then added only some.
func (d *digest) add(batch []centroid) bool {
	for len(batch) > 0 {
		if d.nodes() >= d.capacity()-1 {
			d.compress()
		}
		n := min(len(batch), max(d.capacity()-1-d.nodes(), 1))
		if !d.extendBuffer(batch[:n]) {
			return false
		}
		batch = batch[n:]
	}
	return true
}

// extendBuffer is like add, but never compresses.
func (d *digest) extendBuffer(batch []centroid) bool {
	if len(batch) == 0 {
		return true
	}
	for _, c := range batch {
		if c.weight > weightMax-d.weight() {
			return false
		}
		d.bufferedWeight += c.weight
		if c.mean < d.min { // The built-in min would tell -0 from 0.
			d.min = c.mean
		}
		if c.mean > d.max {
			d.max = c.mean
		}
	}
	b := d.buffer
	if b != nil && len(b.centroids)+len(batch) <= blockCentroidsMax {
		d.buffer = &block{older: b.older, centroids: slices.Concat(b.centroids, batch)}
	} else {
		d.buffer = &block{older: b, centroids: slices.Clone(batch)}
	}
	if b != nil {
		d.buffer.memo.inherit(&b.memo)
	}
	d.buffered += len(batch)
	return d.nodes() <= d.capacity()
}

// all returns the merged centroids and then the buffer, from old to new, in a new slice.
func (d *digest) all() []centroid { return d.newest(d.nodes()) }

// newest returns the last n centroids of all.
func (d *digest) newest(n int) []centroid {
	last := make([]centroid, n)
	prepend := func(run []centroid) {
		run = run[max(len(run)-n, 0):]
		n -= copy(last[n-len(run):], run)
	}
	for b := d.buffer; b != nil && n > 0; b = b.older {
		prepend(b.centroids)
	}
	prepend(d.merged)
	return last
}

// sorted returns all centroids in a new slice. Those with equal means are in the order of all, so that the result does
// not depend on the release of Go. oldest are the first centroids of all, sorted in that way already.
func (d *digest) sorted(oldest []centroid) []centroid {
	newer := d.newest(d.nodes() - len(oldest))
	sortCentroids(newer)
	all := make([]centroid, 0, d.nodes())
	for _, c := range newer {
		for len(oldest) > 0 && oldest[0].mean <= c.mean {
			all, oldest = append(all, oldest[0]), oldest[1:]
		}
		all = append(all, c)
	}
	return append(all, oldest...)
}

// sortCentroids is stable.
func sortCentroids(all []centroid) {
	// Single values with equal means cannot be told apart, except for the two zeros. So they can take the faster sort.
	if slices.ContainsFunc(all, func(c centroid) bool { return c.weight != 1 || c.mean == 0 && math.Signbit(c.mean) }) {
		slices.SortStableFunc(all, func(a, b centroid) int { return cmp.Compare(a.mean, b.mean) })
		return
	}
	means := make([]float64, len(all))
	for i, c := range all {
		means[i] = c.mean
	}
	slices.Sort(means)
	for i, mean := range means {
		all[i].mean = mean
	}
}

// compress empties the buffer.
func (d *digest) compress() {
	if d.buffered == 0 {
		return
	}
	all := d.sorted(d.merged)
	d.merged, d.mergedWeight = slices.Clone(d.join(all[:0], all)), d.weight()
	d.buffer, d.buffered, d.bufferedWeight = nil, 0, 0
	d.compressions++
}

// join appends the sorted centroids of the digest to an empty slice, joining neighbours. Both may share their memory.
func (d *digest) join(merged, all []centroid) []centroid {
	total := d.weight()
	// A centroid that reaches the quantile q may weigh up to q(1-q)/scale. So those at both ends stay single values.
	scale := float64(d.compression) / (2 * math.Pi * total * portable.FastLog(total))
	fits := func(weight, rank float64) bool {
		q := rank / total
		return weight*scale <= q*(1-q)
	}
	merged, before := append(merged, all[0]), 0.0
	for _, c := range all[1:] {
		last := &merged[len(merged)-1]
		if weight := last.weight + c.weight; fits(weight, before) && fits(weight, before+weight) {
			last.absorb(c)
		} else {
			before += last.weight
			merged = append(merged, c)
		}
	}
	return merged
}

// absorb joins a centroid with the next one.
func (c *centroid) absorb(next centroid) {
	c.weight += next.weight
	mean := c.mean + (next.mean-c.mean)*next.weight/c.weight
	if math.IsInf(mean, 0) { // The means are too far apart for a float.
		share := next.weight / c.weight
		mean = max(c.mean, float64(c.mean*(1-share))+float64(next.mean*share))
	}
	if mean > next.mean { // Rounding must not spoil the order.
		mean = next.mean
	}
	c.mean = mean
}

// compressed returns a copy without a buffer.
func (d *digest) compressed() *digest {
	c := *d
	c.compress()
	return &c
}
