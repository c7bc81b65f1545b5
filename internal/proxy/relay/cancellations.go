package relay

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Cancellations keeps the writes that nobody waits for any more from running after later ones (docs/adr/0067). Each
// raises a barrier, and a batch leaves only when the barriers that were there before it are lifted. A barrier is lifted
// when its writes have been answered after all, or when the caller has cancelled their batch.
//
// A barrier holds back only the batches in its scope, so a shard that is down does not stop the others.
//
// No batch that begins behind a barrier leaves before it is lifted, so there are at most about two for each client.
// The methods are safe for concurrent use.
type Cancellations struct {
	standing atomic.Int64 // is len(barriers), and spares nearly all batches the lock
	mu       sync.Mutex
	raised   uint64
	barriers []*barrier // the oldest first
	waiters  map[Ports]ticket
}

// Cancellation names a batch that must be closed.
type Cancellation struct {
	// Login is the command that logs in as the link's user, or empty.
	Login string
	Link  string
	Batch uint64
}

// User returns the user whose password Login has, or "" if it has none.
func (f Cancellation) User() string {
	var st state
	if f.Login != "" && f.Login != string(resetCommand) {
		st.logIn(argsOf([]byte(f.Login))[1:])
	}
	return st.user
}

// scope says where writes go. Their slots count too, because a slot can move away and back while a batch is open.
type scope struct {
	shard *Shard
	slots []int // sorted
}

func (s scope) overlaps(other scope) bool {
	return s.shard == other.shard || slices.ContainsFunc(s.slots, func(slot int) bool {
		_, found := slices.BinarySearch(other.slots, slot)
		return found
	})
}

type barrier struct {
	scope
	number       uint64
	cancellation *Cancellation // is nil while the Session itself is finishing its writes
}

// ticket says which barriers a batch waits for.
type ticket struct {
	scope
	upTo uint64 // is the number of the last one, or 0 if the batch has not asked yet
	// onlyCancellations is for applications that have hung up themselves. They would otherwise take a commit each, in a
	// row.
	onlyCancellations bool
}

// Standing returns the number of barriers.
func (f *Cancellations) Standing() int64 { return f.standing.Load() }

func (f *Cancellations) raise(s scope) *barrier {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.raised++
	b := &barrier{scope: s, number: f.raised}
	f.barriers = append(f.barriers, b)
	f.standing.Add(1)
	return b
}

// order raises a barrier that is left to the caller of Next. It is as old as earlier, unless that is nil.
func (f *Cancellations) order(earlier *barrier, s scope, cancellation Cancellation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.shard.removed {
		return
	}
	f.raised++
	b := &barrier{scope: s, number: f.raised, cancellation: &cancellation}
	at := len(f.barriers)
	if earlier != nil {
		b.number = earlier.number
		at = slices.Index(f.barriers, earlier)
	}
	f.barriers = slices.Insert(f.barriers, at, b)
	f.standing.Add(1)
	select {
	case s.shard.CancellationOrdered <- struct{}{}:
	default:
	}
}

// Remove drops the present and future cancellations of a shard that has left the cluster.
func (f *Cancellations) Remove(shard *Shard) {
	f.mu.Lock()
	shard.removed = true
	f.mu.Unlock()
	for cancellations, done := f.Next(shard); len(cancellations) > 0; cancellations, done = f.Next(shard) {
		done()
	}
}

// Next returns the oldest cancellations of a shard that have one login, if there are any. done lifts their barriers.
func (f *Cancellations) Next(shard *Shard) (cancellations []Cancellation, done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var taken []*barrier
	for _, b := range f.barriers {
		due := b.cancellation != nil && b.shard == shard && len(cancellations) < link.FencesMax
		if due && (cancellations == nil || b.cancellation.Login == cancellations[0].Login) {
			cancellations = append(cancellations, *b.cancellation)
			taken = append(taken, b)
		}
	}
	return cancellations, func() { f.lift(taken...) }
}

func (f *Cancellations) lift(lifted ...*barrier) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.barriers = slices.DeleteFunc(f.barriers, func(b *barrier) bool { return slices.Contains(lifted, b) })
	for waiter, t := range f.waiters {
		if !f.holds(t) {
			delete(f.waiters, waiter)
			waiter.Wake()
		}
	}
	f.standing.Store(int64(len(f.barriers)))
}

func (f *Cancellations) holds(t ticket) bool {
	for _, b := range f.barriers {
		if (b.cancellation != nil || !t.onlyCancellations) && b.overlaps(t.scope) {
			return b.number <= t.upTo
		}
	}
	return false
}

// pass reports whether a batch may leave. If not, waiter is woken when it may. It fills in a new ticket.
func (f *Cancellations) pass(t *ticket, waiter Ports) bool {
	if f.Standing() == 0 {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if t.upTo == 0 {
		t.upTo = f.raised
	}
	if !f.holds(*t) {
		delete(f.waiters, waiter)
		return true
	}
	if f.waiters == nil {
		f.waiters = make(map[Ports]ticket)
	}
	f.waiters[waiter] = *t
	return false
}

func (f *Cancellations) forget(waiter Ports) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.waiters, waiter)
}

// awaited reports whether any batch is being held back.
func (f *Cancellations) awaited() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.waiters) > 0
}
