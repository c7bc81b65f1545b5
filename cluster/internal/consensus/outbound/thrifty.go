package outbound

import (
	"slices"
	"sync"
	"time"
)

// A thriftyGroup lets the followers that a commit does not need get their entries in batches (docs/adr/0046).
//
// An entry commits once the fastest majority has synced it. The other followers are spares: after each message their
// senders rest for a moment, so that one message and one sync carry the entries of that moment. This only ever delays a
// message, so it cannot affect safety. All methods may be called from any goroutine.

const (
	// RestTime is how long the sender to a spare rests. It bounds how far a spare trails, and how long a commit waits
	// when a follower of the majority stalls.
	RestTime = 4 * time.Millisecond
	// hurryTime is how long a follower is no spare after somebody has waited for it.
	hurryTime = time.Second
)

// thriftyLink is the stream of entries to one follower.
type thriftyLink interface {
	// Latency returns how long the follower takes to sync a message, or has been taking for the oldest in flight if
	// that is longer. It is 0 while that is not known.
	Latency() time.Duration
}

// thriftyGroup holds the followers of a leader. In the zero value no follower is a spare.
type thriftyGroup struct {
	mu        sync.Mutex
	voters    []string // the other voters, the preferred ones first
	need      int      // how many of them a commit needs
	followers []*thriftyFollower
}

// thriftyFollower is the state of one link. Its fields are guarded by the mutex of its group.
type thriftyFollower struct {
	group     *thriftyGroup
	id        string
	link      thriftyLink
	spare     bool
	hurriedAt time.Time
	wake      chan struct{}
}

// SetVoters names the voters besides the leader, and says how many of them a commit needs. Among followers of similar
// speed the earlier ones form the majority. They should be those that campaign first, which then have the longest logs.
func (g *thriftyGroup) SetVoters(ids []string, need int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.voters, g.need = ids, need
}

// Add registers a link until Remove is called.
func (g *thriftyGroup) Add(id string, link thriftyLink) *thriftyFollower {
	f := &thriftyFollower{group: g, id: id, link: link, wake: make(chan struct{}, 1)}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.followers = append(g.followers, f)
	return f
}

// Remove ends all rests, because a spare may have to take the place of this follower.
func (f *thriftyFollower) Remove() {
	g := f.group
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, o := range g.followers {
		o.endRestLocked()
	}
	g.followers = slices.DeleteFunc(g.followers, func(o *thriftyFollower) bool { return o == f })
}

// Hurry says that somebody waits for a follower, or for all if id is empty. For a while it gets each entry at once.
func (g *thriftyGroup) Hurry(id string) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.followers {
		if id == "" || id == f.id {
			f.hurriedAt = now
			f.endRestLocked()
		}
	}
}

func (f *thriftyFollower) endRestLocked() {
	if f.spare {
		f.spare = false
		select {
		case f.wake <- struct{}{}:
		default:
		}
	}
}

// Rest waits if the follower is a spare. Its sender calls it after a message that reached the end of the log.
func (f *thriftyFollower) Rest(stop <-chan struct{}) {
	if !f.becomeSpare() {
		return
	}
	t := time.NewTimer(RestTime)
	defer t.Stop()
	select {
	case <-t.C:
	case <-f.wake:
	case <-stop:
	}
}

// becomeSpare reports whether enough better voters are no spares themselves.
func (f *thriftyFollower) becomeSpare() bool {
	g := f.group
	g.mu.Lock()
	defer g.mu.Unlock()
	better := 0
	for _, o := range g.followers {
		if o != f && !o.spare && g.outranks(o, f) {
			better++
		}
	}
	f.spare = g.need > 0 && better >= g.need && time.Since(f.hurriedAt) >= hurryTime
	return f.spare
}

// outranks reports whether a majority is better off with a than with b. The order of the voters decides unless one
// takes half as long again as the other, so that noise does not make them swap.
func (g *thriftyGroup) outranks(a, b *thriftyFollower) bool {
	rankA, rankB := slices.Index(g.voters, a.id), slices.Index(g.voters, b.id)
	if rankA < 0 || a.id == b.id {
		return false
	}
	if rankB < 0 {
		return true
	}
	tookA, tookB := a.link.Latency(), b.link.Latency()
	switch {
	case tookA == 0 || tookB == 0:
		return false
	case rankA < rankB:
		return 2*tookA <= 3*tookB
	}
	return 3*tookA < 2*tookB
}
