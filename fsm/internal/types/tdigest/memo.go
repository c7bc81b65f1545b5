package tdigest

import (
	"sync/atomic"
	"weak"
)

// memo remembers what a read has computed from a buffer up to one of its blocks, or up to an earlier centroid.
//
// The reference is weak, so what is remembered lives no longer than the garbage of a read, and needs neither a limit
// nor a share of a key's size. Whether a node remembers anything changes no reply and no charge.
type memo struct {
	last atomic.Pointer[weak.Pointer[digested]]
}

// digested is immutable.
type digested struct {
	sorted  []centroid
	summary *summary
}

// inherit lets a read after a write sort only the centroids that are new.
func (m *memo) inherit(from *memo) { m.last.Store(from.last.Load()) }

// remembered returns what is known of the digest or of its oldest centroids, or nil.
func (d *digest) remembered() *digested {
	if d.buffer != nil {
		if last := d.buffer.memo.last.Load(); last != nil {
			return last.Value()
		}
	}
	return nil
}

// covers reports whether no centroid has been added to the digest since. k may be nil.
func (k *digested) covers(d *digest) bool { return k != nil && len(k.sorted) == d.nodes() }

// summary takes the result of remembered.
func (d *digest) summary(known *digested) *summary {
	oldest := d.merged
	switch {
	case d.buffered == 0:
		return d.summaryOf(d.merged)
	case known.covers(d):
		return known.summary
	case known != nil:
		oldest = known.sorted
	}
	known = &digested{sorted: d.sorted(oldest)}
	known.summary = d.summaryOf(d.join(make([]centroid, 0, min(d.nodes(), d.compression)), known.sorted))
	d.buffer.memo.last.Store(new(weak.Make(known)))
	return known.summary
}
