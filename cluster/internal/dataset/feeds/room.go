package feeds

import (
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// unknownPatience is how long memory stays promised to a proposal of unknown outcome, which may yet be applied.
const unknownPatience = time.Minute

// Room keeps the feeds within the leader's maxmemory, which the state machine does not know. The memory that a proposal
// asks for is promised to it until it ends, so that several cannot each pass the check. Any goroutine may use it.
type Room struct {
	Machine *fsm.Machine
	Now     func() time.Time

	mu sync.Mutex
	// inFlight has the MAXBYTES, by feed, of each proposal that has not ended. The proposer's queue limits their number.
	inFlight map[*map[string]int64]struct{}
	// unknown has the same for those with an unknown outcome, until forgetAt.
	unknown  map[string]int64
	forgetAt time.Time
}

// Admit replaces the calls of a proposal that do not fit by one that replies OOM. The caller must then see to it that
// the proposal is finished.
func (r *Room) Admit(p *command.Proposal) {
	if !r.Machine.FeedDirectory().MayChange(p.Body) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// The machine publishes its memory before its directory. Read in this order, a new feed counts at least once.
	directory := r.Machine.FeedDirectory()
	body, promises := directory.Admit(p.Body, r.Machine.FeedRoom(), r.promisedLocked())
	p.Body = body
	if len(promises) == 0 {
		return
	}
	if r.inFlight == nil {
		r.inFlight = map[*map[string]int64]struct{}{}
	}
	r.inFlight[&promises] = struct{}{}
	ended := p.Ended
	p.Ended = func() {
		r.release(&promises, p.Outcome)
		p.Ended = ended
		p.Finish(p.Outcome, p.Index, p.Err)
	}
}

func (r *Room) promisedLocked() map[string]int64 {
	if r.Now().After(r.forgetAt) {
		r.unknown = nil
	}
	all := raise(nil, r.unknown)
	for promises := range r.inFlight {
		all = raise(all, *promises)
	}
	return all
}

func (r *Room) release(promises *map[string]int64, outcome command.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.inFlight, promises)
	if outcome == command.Unknown {
		r.unknown = raise(r.unknown, *promises)
		r.forgetAt = r.Now().Add(unknownPatience)
	}
}

// raise returns sizes with each of them at least as high as in more.
func raise(sizes, more map[string]int64) map[string]int64 {
	if sizes == nil {
		sizes = map[string]int64{}
	}
	for name, size := range more {
		sizes[name] = max(sizes[name], size)
	}
	return sizes
}
