package store

import (
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
)

// When most keys have gone, the buckets, the leaves of deadlines and the heads of long strings that remain are spread
// over the spans that all of them took. They are small, so all are copied, which packs them into few spans.

const (
	// A renewal begins when the keys have fallen to 1/renewalShare of their peak, if that was at least renewalKeysMin.
	renewalShare   = 3
	renewalKeysMin = 1 << 14
	// One step copies renewedParts, and allocates up to about renewedBytes.
	renewedParts = 128
	renewedBytes = renewedParts << 10
)

// renewal is the progress of that. Each stage returns the position at which it goes on, or 0 at its end.
type renewal struct {
	peak     int
	stages   []func(from uint64) (next uint64)
	position uint64
}

// renew does one step if a renewal is due, and reports whether it did.
func (ks *Keyspace) renew() bool {
	t := itemsOf(ks)
	r := &t.renewal
	r.peak = max(r.peak, ks.Keys)
	if len(r.stages) == 0 {
		if shrunk := r.peak >= renewalKeysMin && ks.Keys <= r.peak/renewalShare; !shrunk && !segment.MoveAll {
			return false
		}
		r.peak = ks.Keys
		r.stages = append(r.stages, t.objects.Renew, t.renewObject, t.records.Renew, ks.Deadlines.entries.Renew)
	}
	for i := 0; i < renewedParts && len(r.stages) > 0; i++ {
		if r.position = r.stages[0](r.position); r.position == 0 {
			r.stages = r.stages[1:]
		}
	}
	return !segment.MoveAll
}

// renewObject leaves the bytes of a long string to the defragmenter.
func (t *items) renewObject(from uint64) (next uint64) {
	c := t.objects.Seek(from)
	if !c.Valid() {
		return 0
	}
	hash := c.Hash()
	if segment.MoveAll {
		t.Move(hash)
	}
	t.relocate(hash, func(same string) string { return same })
	return hash + 1
}
