package upload

import (
	"cmp"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

const (
	// A rotation reads scrubBytesMin a round, or as much as it takes to get through all of its objects in scrubPass.
	scrubBytesMin = 2 << 20
	scrubPass     = 7 * 24 * time.Hour
	// requestBytes is what a small object counts as, because requests are billed too.
	requestBytes = 256 << 10
	// firstScrubBytes is how much of the newest base a new leader reads at once.
	firstScrubBytes = 32 << 20
)

// scrub chooses the objects that a round checks again. What the newest moment needs has rotations of its own, so that
// it does not have to wait for the whole past.
type scrub struct {
	base, tail, all rotation
	// damaged has those that have failed before. Somebody may have put them back.
	damaged rotation
}

// newScrub starts each leader at another place, so that frequent elections leave no object unchecked.
func newScrub(run string) scrub {
	start := rotation{last: xxhash.Sum64String(run)}
	s := scrub{start, start, start, start}
	s.base.credit = firstScrubBytes
	return s
}

// choose returns the objects for a round, given the time since the last one.
func (s *scrub) choose(shard *archive.Shard, own *archive.Timeline, d archive.Damage, since time.Duration) []archive.Object {
	var sound, damaged []archive.Object
	for _, o := range shard.Contents() {
		if d[o.Name] == nil {
			sound = append(sound, o)
		} else {
			damaged = append(damaged, o)
		}
	}
	out := append(s.damaged.take(damaged, since), s.all.take(sound, since)...)
	if t := own.Without(d); len(t.Bases) > 0 {
		newest := t.Bases[len(t.Bases)-1]
		out = slices.Concat(out, s.base.take(newest.Objects(), since), s.tail.take(t.ObjectsAfter(newest.Index), since))
	}
	slices.SortFunc(out, func(a, b archive.Object) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(out, func(a, b archive.Object) bool { return a.Name == b.Name })
}

// rotation goes round a changing set of objects, in the order of the hashes of their names.
type rotation struct {
	last uint64 // the hash of the last one that was taken
	// credit is in bytes. It is negative after an object that was larger than a round allows.
	credit int64
}

func (r *rotation) take(objects []archive.Object, since time.Duration) (out []archive.Object) {
	type turn struct {
		distance uint64 // from last, wrapping round
		archive.Object
	}
	turns, total := make([]turn, len(objects)), int64(0)
	for i, o := range objects {
		turns[i] = turn{xxhash.Sum64String(o.Name) - r.last - 1, o}
		total += max(o.Size, requestBytes)
	}
	slices.SortFunc(turns, func(a, b turn) int { return cmp.Compare(a.distance, b.distance) })
	r.credit += max(scrubBytesMin, int64(float64(total)*since.Seconds()/scrubPass.Seconds()))
	for _, t := range turns {
		if r.credit <= 0 {
			break
		}
		out = append(out, t.Object)
		r.last, r.credit = xxhash.Sum64String(t.Name), r.credit-max(t.Size, requestBytes)
	}
	r.credit = min(r.credit, 0)
	return out
}
