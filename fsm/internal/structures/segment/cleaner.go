package segment

import (
	"iter"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Policy says how much dead space an arena may have, in percent of the live records.
type Policy struct {
	// Above Paced, the cleaner works in proportion to what is freed, and spares the segments that a copy holds.
	Paced int64
	// Above Firm, it works until the arena is below it again, and spares nothing.
	Firm int64
	// ExtraBytes is dead space above Paced to reclaim although nothing was freed.
	ExtraBytes int64
	// OnlyCopied restricts the cleaner to Firm, and to records that are older than the last copy. Those are no longer
	// modified in place, so they can move while the owner has pointers to them.
	OnlyCopied bool
}

const (
	// catchUpFactor is how much dead space is reclaimed for each freed word, while there is too much.
	catchUpFactor = 2
	// slackWords is dead space that is always allowed, because it may all be in the heads.
	slackWords = 2 * segmentWords
	// A victim is the best of candidatesMax segments. A paced search gives up after probesMax numbers.
	candidatesMax = 32
	probesMax     = 2048
	// holdersMax limits the copies that are tracked. Further ones do not pause the cleaner.
	holdersMax = 64
)

// cleaner is the part of an arena that decides what to clean.
//
// Cleaning a segment that a copy holds frees nothing, and takes new memory for its live records. So a copy pauses the
// cleaning of the segments that were sealed before it, until the garbage collector finds it unreachable. Copies that
// overlap would pause it forever. One that begins when the cleaner is behind therefore pauses nothing.
type cleaner struct {
	holders []holder // oldest first
	// held is the sum over the segments that were sealed at or before heldThrough.
	held        space
	heldThrough uint64
	copiedAt    uint64 // the clock at the last copy
	pacedShare  int64  // the last Policy.Paced
	debt        int64  // the words of dead space that paced cleaning has to reclaim
	probe       uint
}

type holder struct {
	clock uint64
	life  *heaproom.Lifetime
}

// token is reachable only from a copy. Its pointer keeps the allocator from combining it with other objects.
type token struct{ _ *token }

func (s space) exceeds(percent int64) bool { return s.dead > s.live*percent/100+slackWords }

func (a *Arena) noteCopy() *token {
	a.copiedAt = a.clock
	a.forgetEndedCopies()
	behind := a.pacedShare > 0 && a.total.exceeds(a.pacedShare+a.pacedShare/4)
	if behind || len(a.holders) == holdersMax {
		return nil
	}
	t := new(token)
	a.holders = append(a.holders, holder{a.clock, heaproom.LifetimeOf(t)})
	return t
}

func (a *Arena) forgetEndedCopies() {
	a.holders = slices.DeleteFunc(a.holders, func(h holder) bool { return h.life.Ended() })
}

// updateHeld follows the copies that have begun or ended.
func (a *Arena) updateHeld() {
	if n := len(a.holders); n > 0 && a.holders[n-1].life.Ended() {
		a.forgetEndedCopies()
	}
	through := uint64(0)
	if n := len(a.holders); n > 0 {
		through = a.holders[n-1].clock
	}
	if through == a.heldThrough {
		return
	}
	a.heldThrough = through
	a.held = space{}
	for _, u := range a.usage {
		if u.sealed <= through {
			a.held.add(u.space())
		}
	}
}

// account records a change of a segment, and of the cleaner's debt.
func (a *Arena) account(u *usage, change space, debt int64) {
	a.total.add(change)
	if u.sealed <= a.heldThrough {
		a.held.add(change)
	} else {
		a.debt = max(a.debt+debt, -segmentWords)
	}
}

// Victim is a sealed segment. It stays readable after its last live record has left.
type Victim struct {
	id int
	// Words is the size of its records, the dead ones too. They lie one behind the other.
	Words   int
	segment *segment
}

// Record returns the record that begins at an offset in words.
func (v Victim) Record(offset int) (Ref, unsafe.Pointer) {
	return refOf(v.id, offset), unsafe.Pointer(&v.segment[offset])
}

func (a *Arena) victim(id int) Victim {
	return Victim{id, int(a.usage[id].used), a.segment(id)}
}

// Victims yields the segments that are due for cleaning. The caller moves all live records out of each.
func (a *Arena) Victims(p Policy) iter.Seq[Victim] {
	return func(yield func(Victim) bool) {
		a.pacedShare = p.Paced
		a.debt += p.ExtraBytes / WordBytes
		// The count ends the loop even if the caller fails to empty a segment.
		for range len(a.usage) {
			if id, ok := a.choose(p); !ok || !yield(a.victim(id)) {
				return
			}
		}
	}
}

func (a *Arena) choose(p Policy) (id int, ok bool) {
	through := a.clock
	if p.OnlyCopied {
		through = a.copiedAt
	}
	if a.total.exceeds(p.Firm) {
		return a.best(0, through, p.Firm, segmentsMax)
	}
	if p.OnlyCopied {
		return 0, false
	}
	a.updateHeld()
	if unheld := (space{a.total.live - a.held.live, a.total.dead - a.held.dead}); !unheld.exceeds(p.Paced) {
		a.debt = 0
	}
	if a.debt <= 0 {
		return 0, false
	}
	return a.best(a.heldThrough, through, p.Paced, probesMax)
}

// best samples the segments that were sealed after one clock and not after another. It passes over those with less than
// half of the allowed dead space, which bounds what is moved for each reclaimed word. Of the others it prefers the
// sparse and the old, because the dead space in a young one is still growing.
func (a *Arena) best(after, through uint64, percent int64, probes int) (id int, ok bool) {
	// An odd stride visits each number once. It is long, because neighbours tend to be of one age.
	numbers := uint(1) << bits.Len(uint(len(a.usage)))
	stride := numbers*5/8 | 1
	top, candidates := 0.0, 0
	for i := 0; i < min(int(numbers), 2*probes) && candidates < candidatesMax; i++ {
		a.probe = (a.probe + stride) & (numbers - 1)
		if int(a.probe) >= len(a.usage) {
			continue
		}
		u := a.usage[a.probe]
		s := u.space()
		if u.sealed <= after || u.sealed > through || s.dead*100 < s.live*percent/2 {
			continue
		}
		candidates++
		if score := float64(s.dead) / float64(s.live) * float64(a.clock-u.sealed+1); score > top {
			top = score
			id = int(a.probe)
		}
	}
	return id, top > 0
}

// Oldest seals the heads, and yields up to limit of the segments that exist then, whatever their dead space.
func (a *Arena) Oldest(limit int, onlyCopied bool) iter.Seq[Victim] {
	return func(yield func(Victim) bool) {
		a.SealHeads()
		through := a.clock
		if onlyCopied {
			through = a.copiedAt
		}
		for range min(limit, len(a.usage)) {
			oldest := -1
			for id, u := range a.usage {
				if u.sealed != 0 && u.sealed <= through && (oldest < 0 || u.sealed < a.usage[oldest].sealed) {
					oldest = id
				}
			}
			if oldest < 0 || !yield(a.victim(oldest)) {
				return
			}
		}
	}
}

// SealHeads makes the next records begin new segments.
func (a *Arena) SealHeads() {
	for i := range a.heads {
		if a.heads[i].open {
			a.seal(&a.heads[i])
		}
	}
}

// Emptied reports whether the last live record has left a victim.
func (a *Arena) Emptied(v Victim) bool {
	return v.id >= len(a.usage) || a.segment(v.id) != v.segment
}
