package longread

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
)

// schedule decides which large reads run. Nobody knows how long a read will take, so the best guess is the work that it
// has done or announced so far. Reads are ranked by that, in powers of two and then by age, and the first few run.
// A newcomer thus overtakes a read that has run for long, which pauses on its copy. One that cannot pause, because it
// has announced all its work at once, runs on beside the newcomer. The reads of silent clients rank last.
//
// Paused reads keep their copies, so those are limited too. Two ranks form a lane, and each lane always has room for
// one copy. Further ones must fit into bytesMax and copiesPerSeat together with all others. A read that finds no room
// in its next lane is void. It keeps its rank, and starts again when there is room.
//
// So that nobody starves, the oldest read of a present client and that of a silent one run out of turn now and then.
type schedule struct {
	// OnLarge, if not nil, is called when the first large read begins and when the last has ended. It must be set
	// before the first read.
	OnLarge  func(running bool)
	seats    int
	bytesMax int64

	mu     sync.Mutex
	turns  []*turn // by rank, then by serial
	serial uint64
	active bool // what OnLarge was told last
}

const copiesPerSeat = 8

// state is that of a large read. From paused on, it has room for its copy.
type state uint8

const (
	waiting state = iota
	paused
	running
)

// request is what a read tells the schedule.
type request struct {
	steps    int
	bytes    int64
	presence caller.Presence
	// hasCopy is set if the read is under way, and can pause. overdue is set if it has just waited for a while.
	hasCopy, overdue bool
}

// turn is a large read. Only its owner changes request and rank, under the lock. state is guarded by the lock.
type turn struct {
	request
	rank   int
	serial uint64 // 0 until it is in the schedule
	state  state
	wake   chan struct{} // capacity 1; signals a change of state
}

// silentRank is above that of any work, and has a lane of its own.
const silentRank = 2 * bits.UintSize

func laneOf(rank int) int { return rank / 2 }

// update adds a read or takes note of its progress, and returns its state.
func (s *schedule) update(t *turn, r request) state {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.steps = max(r.steps, t.steps)
	rank := bits.Len(uint(r.steps))
	if r.presence != caller.Present {
		rank = silentRank
	}
	if t.serial == 0 {
		s.serial++
		t.serial, s.turns = s.serial, append(s.turns, t)
	}
	if laneOf(rank) != laneOf(t.rank) || r.presence == caller.Gone {
		t.state = waiting
	}
	// A read that has waited for its turn keeps that until it is under way.
	r.overdue = r.overdue && s.isOldest(t, r.presence) || t.overdue && !r.hasCopy
	t.request, t.rank = r, rank
	slices.SortFunc(s.turns, func(a, b *turn) int { return cmp.Or(a.rank-b.rank, cmp.Compare(a.serial, b.serial)) })
	s.assign()
	return t.state
}

func (s *schedule) isOldest(t *turn, among caller.Presence) bool {
	return !slices.ContainsFunc(s.turns, func(other *turn) bool { return other.presence == among && other.serial < t.serial })
}

func (s *schedule) remove(t *turn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turns = slices.DeleteFunc(s.turns, func(other *turn) bool { return other == t })
	s.assign()
}

// Large counts the large reads that run, pause or wait.
func (s *schedule) Large() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.turns)
}

func (s *schedule) stateOf(t *turn) state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.state
}

// assign gives each read its state. It takes no copy away.
func (s *schedule) assign() {
	room := copies{countLeft: copiesPerSeat * s.seats, bytesLeft: s.bytesMax}
	for _, t := range s.turns {
		if t.state != waiting {
			room.take(t)
		}
	}
	seats := s.seats
	for _, t := range s.turns {
		next := paused
		if seats > 0 || t.overdue {
			next = running
		}
		if t.state == waiting && (t.presence == caller.Gone || next == paused && !t.hasCopy || !room.tryTake(t)) {
			continue
		}
		seats--
		if t.state != next {
			t.state = next
			select {
			case t.wake <- struct{}{}:
			default:
			}
		}
	}
	if active := seats < s.seats; active != s.active && s.OnLarge != nil {
		s.active = active
		s.OnLarge(active)
	}
}

// copies is the room that is left for copies.
type copies struct {
	countLeft int
	bytesLeft int64
	// A lane is used if it has a copy, and closed once a read has found no room there, so that none overtakes that.
	used, closed [silentRank/2 + 1]bool
}

func (c *copies) take(t *turn) {
	c.used[laneOf(t.rank)] = true
	c.countLeft--
	c.bytesLeft -= t.bytes
}

func (c *copies) tryTake(t *turn) bool {
	lane := laneOf(t.rank)
	if c.used[lane] && (c.closed[lane] || t.rank == silentRank || c.countLeft <= 0 || t.bytes > c.bytesLeft) {
		c.closed[lane] = true
		return false
	}
	c.take(t)
	return true
}
