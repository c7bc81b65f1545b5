package relay

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Cancellations keeps a write that nobody waits for any more from running after later writes (docs/adr/0067).
//
// For example, an application sends SET k 1, times out and hangs up. It then sends SET k 2 on a new connection. The
// first write may still be on its way through a slow node, and must not overwrite the second. So the first Session
// raises a barrier, and any batch that becomes ready afterwards waits until that barrier is lifted. A barrier is lifted
// when the abandoned writes have been answered after all, or when the proxy has cancelled their batch. The proxy learns
// from the method Next which batches to cancel.
//
// A barrier holds back only the batches that go to the same shard or slots as the abandoned writes (see scope). So a
// shard that is down does not stop the writes to the other shards.
//
// Barriers do not pile up while the cluster is down. Once a Session has left a batch to be cancelled, its next batch
// for that shard waits for the barrier. A batch that waits has not been sent, and so needs no cancellation itself. An
// application thus causes about two barriers at most: one for the batch to be cancelled, and one if it hangs up.
//
// The methods are safe for concurrent use.
type Cancellations struct {
	standing atomic.Int64 // is len(barriers); while it is 0, a batch need not take mu
	mu       sync.Mutex
	raised   uint64     // counts all barriers so far, and gives them their numbers
	barriers []*barrier // the oldest first
	waiters  map[Ports]ticket
	// logins and postponed serve the cancellations whose password no longer works (logins.go).
	logins    map[string]Login
	loggedIn  uint64 // counts all logins so far, and gives them their numbers
	postponed []postponed
}

// Cancellation names a batch that must be closed, so that its remaining units can never run, and whose undelivered
// elements must go back.
type Cancellation struct {
	// Login is the command that logs in as the user who owns the link. It is empty if the application has not logged
	// in.
	Login string
	Link  string
	Batch uint64
	// From is the first position whose reply has reached no client. Pops is set if there may be a pop from there on.
	From   int
	Pops   bool
	marked *markedBatch
	scope  scope
}

// User returns the name of the user as whom Login logs in with a password. It returns "" if there is no such login.
// Login is then empty, or is the command RESET, which the profile records as the login after the application has sent
// RESET.
func (f Cancellation) User() string {
	var st state
	if f.Login != "" && f.Login != string(resetCommand) {
		st.logIn(argsOf([]byte(f.Login))[1:])
	}
	return st.user
}

// scope says which shard and which slots some writes go to. A barrier holds back a batch only if their scopes overlap,
// which means that they have the same shard, or share a slot.
//
// Comparing only the shards would not be enough, because slots move. Suppose that an abandoned SET k 1 is delayed on
// its way to shard A. The slot of k moves to shard B, SET k 2 runs there, and the slot moves back to A. SET k 1 could
// then still run at A, and overwrite the newer value.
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
	number uint64
	// cancellation names the batch that must be cancelled before the barrier is lifted. It is nil for the barrier of a
	// Session that is still running its writes after a hang-up.
	cancellation *Cancellation
}

// ticket says which barriers a batch waits for: those in its scope that stood when the batch was first ready to be
// sent. Barriers that are raised later do not hold the batch back.
type ticket struct {
	scope
	// upTo is the number of the newest barrier that the batch may have to wait for, or 0 if the batch has not met any
	// barrier.
	upTo uint64
	// onlyCancellations is set if the batch's own application has hung up. The batch then waits for only one of the two
	// sorts of barrier. It waits for a barrier that stands until another batch has been cancelled. It ignores a barrier
	// that stands while a Session is finishing its writes after a hang-up. Otherwise, if many applications hung up at
	// once, their Sessions would run one after the other, each waiting for a commit.
	onlyCancellations bool
}

// Standing returns the number of barriers.
func (f *Cancellations) Standing() int64 { return f.standing.Load() }

// Pops returns the number of cancellations that may have popped elements to put back.
func (f *Cancellations) Pops() (count int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.barriers {
		if b.cancellation != nil && b.cancellation.Pops {
			count++
		}
	}
	return count
}

func (f *Cancellations) raise(s scope) *barrier {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.raised++
	b := &barrier{scope: s, number: f.raised}
	f.barriers = append(f.barriers, b)
	f.standing.Add(1)
	return b
}

// order queues a cancellation, and raises a barrier that stands until the proxy has carried that cancellation out. The
// argument earlier is the barrier that the Session has raised at a hang-up, or nil. If there is an earlier barrier, the
// new barrier gets the same number, so the batches that are already waiting go on waiting for the cancellation. order
// does nothing if the shard has left the cluster.
func (f *Cancellations) order(earlier *barrier, s scope, cancellation Cancellation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.orderLocked(earlier, s, cancellation)
}

func (f *Cancellations) orderLocked(earlier *barrier, s scope, cancellation Cancellation) {
	cancellation.scope = s
	if s.shard.removed {
		cancellation.Ran(time.Time{}, -1)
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
		for _, cancellation := range cancellations {
			cancellation.Ran(time.Time{}, -1)
		}
		done()
	}
}

// Next returns the oldest cancellation of a shard, together with later ones that have the same Login, up to
// link.FencesMax in all. The result is empty if there is nothing to cancel. The caller cancels the batches, calls Ran
// for each, and then calls done, which lifts their barriers.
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

// pass reports whether the batch with the ticket t may be sent now. If not, waiter.Wake is called once it may. The
// first time that pass finds any barrier, it records the number of the newest in t.upTo, so that the batch does not
// wait for later barriers.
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

// awaited reports whether any batch is waiting for a barrier.
func (f *Cancellations) awaited() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.waiters) > 0
}
