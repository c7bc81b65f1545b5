package relay

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/link"
)

// Fences keeps the writes that nobody waits for any more from running after later ones (docs/adr/0067). Each raises a
// barrier, and a batch leaves only when the barriers that were there before it are lifted. A barrier is lifted when
// its writes have been answered after all, or when the caller has fenced their batch.
//
// No batch that begins behind a barrier leaves before it is lifted, so there are at most about two for each client.
// The methods are safe for concurrent use.
type Fences struct {
	// Ordered, unless it is nil, is signalled when Next has something. It must have room for one signal.
	Ordered chan struct{}

	standing atomic.Int64 // is len(barriers), and spares nearly all batches the lock
	mu       sync.Mutex
	raised   uint64
	barriers []*barrier // the oldest first
	waiters  map[Ports]ticket
}

// Fence names a batch that must be closed.
type Fence struct {
	// Login is the command that logs in as the link's user, or empty.
	Login string
	Link  string
	Batch uint64
}

// User returns the user whose password Login has, or "" if it has none.
func (f Fence) User() string {
	var st state
	if f.Login != "" && f.Login != string(resetCommand) {
		st.logIn(argsOf([]byte(f.Login))[1:])
	}
	return st.user
}

type barrier struct {
	number uint64
	fence  *Fence // is nil while the Session itself is finishing its writes
}

// ticket says which barriers a batch waits for.
type ticket struct {
	upTo uint64 // is the number of the last one, or 0 if the batch has not asked yet
	// onlyFences is for applications that have hung up themselves. They would otherwise take a commit each, in a row.
	onlyFences bool
}

// Standing returns the number of barriers.
func (f *Fences) Standing() int64 { return f.standing.Load() }

func (f *Fences) raise() *barrier {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.raised++
	b := &barrier{number: f.raised}
	f.barriers = append(f.barriers, b)
	f.standing.Add(1)
	return b
}

// order leaves a barrier to the caller of Next. If b is nil, it raises one.
func (f *Fences) order(b *barrier, fence Fence) {
	if b == nil {
		b = f.raise()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	b.fence = &fence
	select {
	case f.Ordered <- struct{}{}:
	default:
	}
}

// Next returns the oldest fences that have one login, if there are any. done lifts their barriers.
func (f *Fences) Next() (fences []Fence, done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var taken []*barrier
	for _, b := range f.barriers {
		if b.fence != nil && len(fences) < link.FencesMax && (fences == nil || b.fence.Login == fences[0].Login) {
			fences = append(fences, *b.fence)
			taken = append(taken, b)
		}
	}
	return fences, func() { f.lift(taken...) }
}

func (f *Fences) lift(lifted ...*barrier) {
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

func (f *Fences) holds(t ticket) bool {
	for _, b := range f.barriers {
		if b.fence != nil || !t.onlyFences {
			return b.number <= t.upTo
		}
	}
	return false
}

// pass reports whether a batch may leave. If not, waiter is woken when it may. It fills in a new ticket.
func (f *Fences) pass(t *ticket, waiter Ports) bool {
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

func (f *Fences) forget(waiter Ports) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.waiters, waiter)
}

// awaited reports whether any batch is being held back.
func (f *Fences) awaited() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.waiters) > 0
}
