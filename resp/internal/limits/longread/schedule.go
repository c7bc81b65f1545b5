package longread

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
)

// schedule decides which large reads run, which pause, and which wait without a copy.
//
// Short reads should go first, but nobody knows how long a read will take. The best guess is the work that the read has
// done or announced so far. So each read has a rank, which rises by one whenever that work doubles. The reads are
// ordered by rank, the lowest first, and within a rank by age. The first reads in that order get the seats and run.
//
// A new read thus overtakes a read that has run for a long time. The overtaken read pauses at its next call of Pace,
// and keeps its copy. Some commands, such as KEYS, announce all their work at once and do not call Pace afterwards.
// Such a read cannot pause, and runs on beside the new read.
//
// A client is silent if its input has ended. A silent client has most likely left, so its read gets the highest rank
// and comes last.
//
// Paused reads keep their copies, so the copies need limits too. The copies of all large reads together may take
// bytesMax, and there may be copiesPerSeat of them for each seat.
//
// With those limits alone, a few very long reads could hold all copies, and a much shorter read could not start until
// one of them ends. So the reads are grouped by their work into lanes, and the first copy in each lane is allowed even
// beyond the limits. A lane is two neighbouring ranks, such as 24 and 25. The much shorter read is in another lane than
// the very long reads, so their copies cannot keep it from starting.
//
// As a read works on, its rank rises, and the read may enter the next lane. The read must then get room for its copy
// anew, by the same rules. If there is no room, the read is abandoned. It keeps its rank, and starts again when there
// is room.
//
// A steady flow of short reads could keep a long read paused for ever. So two large reads now and then run without a
// seat: the oldest among those whose clients are present, and the oldest among those whose clients are silent. Such a
// run lasts for about 10 ms of work (see pausePoll).
type schedule struct {
	// OnLarge, if not nil, is called with true when a large read begins to run while no other runs or pauses, and with
	// false when none runs or pauses any more. OnLarge must be set before the first read.
	OnLarge  func(running bool)
	seats    int
	bytesMax int64

	mu     sync.Mutex
	turns  []*turn // sorted by rank, then by serial
	serial uint64
	active bool // the argument of the last call of OnLarge
}

// copiesPerSeat, times the number of seats, limits how many copies the large reads hold together.
const copiesPerSeat = 8

// state says what the schedule allows a large read to do. The order matters: a read whose state is at least paused has
// room for its copy.
type state uint8

const (
	waiting state = iota // The read may have no copy.
	paused
	running
)

// request is what a read tells the schedule about itself.
type request struct {
	steps    int   // the work that the read has done or announced
	bytes    int64 // the size of the read's copy
	presence caller.Presence
	// hasCopy is set if the read is already working on a copy. Only such a read can pause.
	//
	// overdue is set if the read asks to run briefly without a seat. A read asks for that each time it has been paused
	// or waiting for one period of polling (see Pass.await). The schedule grants the request only to the oldest reads,
	// so that newer reads cannot hold those up for ever.
	hasCopy, overdue bool
}

// turn is the schedule's record of one large read. Hold schedule.mu to change any field. request and rank are changed
// only by the read's own goroutine, which may therefore read those two without the lock.
type turn struct {
	request
	rank   int
	serial uint64 // numbers the reads in the order of their arrival; 0 until the read is in the schedule
	state  state
	wake   chan struct{} // capacity 1; signals a change of state
}

// silentRank is the rank of a read whose client is silent or gone. No amount of work gives so high a rank, so these
// reads come last, and no read of a present client shares their lane (type schedule explains ranks and lanes).
const silentRank = 2 * bits.UintSize

func laneOf(rank int) int { return rank / 2 }

// update records the latest request of a read, and adds the read to the schedule if it is new. It then decides the
// states of all reads anew, and returns the state of t.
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
	// From here on, r.overdue says whether the read is allowed to run without a seat. A new request for that is granted
	// only if the read is the oldest of the reads whose clients have the same presence, such as all silent clients.
	//
	// An earlier grant (t.overdue) stays valid for as long as the read reports that it has no copy. An abandoned read
	// needs that rule: after the grant, the read starts again from the beginning, and may call update from Pass.Begin
	// before it has a copy. That call must not end the grant, which is meant to last until the read calls Pace.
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

// assign decides the state of every read, and wakes the reads whose state has changed.
//
// A read that is running or paused has room for its copy, and keeps that room. A read in the state waiting gets room
// only if the limits allow another copy, and if one of these holds:
//
//   - The read can run at once. A new copy would be wasted on a read that had to pause straight away.
//   - The read is already working on a copy. Such a read is in the state waiting because its rank has just moved into
//     another lane, where update makes the read apply for room again.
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

// copies is the room that is left for the copies of large reads, during one call of assign.
type copies struct {
	countLeft int
	bytesLeft int64
	// used and closed have an element for each lane, which is a pair of neighbouring ranks.
	//
	// used is set if a read of the lane has a copy.
	//
	// closed is set if a read of the lane has been denied a copy. The reads behind that read in the lane then get no
	// room either. Otherwise reads with small copies could take all memory that becomes free, and a read with a large
	// copy would wait for ever.
	used, closed [silentRank/2 + 1]bool
}

func (c *copies) take(t *turn) {
	c.used[laneOf(t.rank)] = true
	c.countLeft--
	c.bytesLeft -= t.bytes
}

// tryTake gives a read room for its copy if the limits allow that. The first copy in a lane is always allowed, and the
// lane of silent clients never gets a second.
func (c *copies) tryTake(t *turn) bool {
	lane := laneOf(t.rank)
	if c.used[lane] && (c.closed[lane] || t.rank == silentRank || c.countLeft <= 0 || t.bytes > c.bytesLeft) {
		c.closed[lane] = true
		return false
	}
	c.take(t)
	return true
}
