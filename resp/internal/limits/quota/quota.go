// Package quota shares a limited amount of something, usually bytes, among clients that wait for their turn.
//
// Nobody waits forever: if no holder is active, the first waiter is served even beyond the limit. Waiters are served by
// fair queueing, as if all of them progressed at the same rate, so a small request passes large ones without starving
// them. A holder that needs more goes first, because it cannot give back what it has until it is served.
//
// A Pool may be used by any goroutine. A Share belongs to one goroutine at a time. Once Lapse has been
// called for it, it must stay with that Pool.
package quota

import (
	"slices"
	"sort"
	"sync"
	"time"
)

// Pool is the amount to be shared.
type Pool struct {
	mu          sync.Mutex
	limit, used int64
	active      int // holders that neither wait nor have lapsed
	// growing are the waiting holders by age, and arriving the other waiters by Share.due.
	growing, arriving []*Share
	// served is how much each waiter would have received since the start, had all been served at the same rate.
	served int64
	grants uint64 // numbers the holders
}

// Share is what one client holds of a Pool. The zero value holds nothing.
type Share struct {
	held bool // Only the owner uses it. The pool's lock guards the rest.

	size, want int64
	active     bool
	age        uint64
	due        int64     // the value of Pool.served at which the waiter would have been served
	answer     chan bool // not nil while it waits

	timer    *time.Timer
	lapsesAt time.Time // zero if it does not lapse
	kept     int64
}

// Held reports whether the share has been granted and not released.
func (s *Share) Held() bool { return s.held }

// NewPool returns a pool of the given size.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// SetLimit changes the size of the pool. Holders keep what they have.
func (p *Pool) SetLimit(limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = limit
	p.serve()
}

// Waiting returns the number of waiters.
func (p *Pool) Waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.growing) + len(p.arriving)
}

// TryTake raises a share to size, which is positive, if that is possible without waiting.
func (p *Pool) TryTake(s *Share, size int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tryTake(s, size)
}

func (p *Pool) tryTake(s *Share, size int64) bool {
	if size <= s.size {
		return true
	}
	alone := p.active == 0 || p.active == 1 && s.active
	if p.overtakes(s) || p.used+size-s.size > p.limit && !alone {
		return false
	}
	p.grant(s, size)
	s.held = true
	return true
}

// overtakes reports whether a waiter has to be served before s.
func (p *Pool) overtakes(s *Share) bool {
	if s.size > 0 {
		return len(p.growing) > 0 && p.growing[0].age < s.age
	}
	return len(p.growing)+len(p.arriving) > 0
}

// Take raises a share to size, which is positive. It returns false if cancel is closed or Dismiss is called first.
func (p *Pool) Take(s *Share, size int64, cancel <-chan struct{}) bool {
	answer := p.enqueue(s, size)
	if answer == nil {
		return true
	}
	var granted bool
	select {
	case granted = <-answer:
	case <-cancel:
		p.withdraw(s)
		granted = <-answer
	}
	s.held = s.held || granted
	return granted
}

// enqueue returns the channel on which a waiter gets its answer, or nil if it need not wait.
func (p *Pool) enqueue(s *Share, size int64) <-chan bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tryTake(s, size) {
		return nil
	}
	answer := make(chan bool, 1)
	s.want, s.due, s.answer, s.lapsesAt = size, p.served+size, answer, time.Time{}
	p.setActive(s, false)
	if s.size > 0 {
		p.growing = insertBefore(p.growing, s, func(o *Share) bool { return o.age > s.age })
	} else {
		p.arriving = insertBefore(p.arriving, s, func(o *Share) bool { return o.due > s.due })
	}
	p.serve()
	return answer
}

func insertBefore(queue []*Share, s *Share, later func(*Share) bool) []*Share {
	return slices.Insert(queue, sort.Search(len(queue), func(i int) bool { return later(queue[i]) }), s)
}

func (p *Pool) withdraw(s *Share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.answer == nil {
		return
	}
	is := func(o *Share) bool { return o == s }
	p.growing, p.arriving = slices.DeleteFunc(p.growing, is), slices.DeleteFunc(p.arriving, is)
	s.tell(false)
	p.serve()
}

// Dismiss makes all waiters give up.
func (p *Pool) Dismiss() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range slices.Concat(p.growing, p.arriving) {
		s.tell(false)
	}
	p.growing, p.arriving = nil, nil
}

func (s *Share) tell(granted bool) {
	s.answer <- granted
	s.answer = nil
}

// Release gives a share back. It is cheap if nothing is held.
func (p *Pool) Release(s *Share) {
	if !s.held {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setActive(s, false)
	p.used -= s.size
	s.held, s.size, s.lapsesAt = false, 0, time.Time{}
	p.serve()
}

// Lapse lets a held share shrink to keep and cease to be active, unless it is raised, released or kept active within d.
// That is for a holder that depends on a client, which may never continue. Further calls only update keep.
func (p *Pool) Lapse(s *Share, d time.Duration, keep int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.kept = keep
	if !s.active || !s.lapsesAt.IsZero() {
		return
	}
	s.lapsesAt = time.Now().Add(d)
	if s.timer == nil {
		s.timer = time.AfterFunc(d, func() { p.lapse(s) }) // If it fires after the release, it does nothing.
	} else {
		s.timer.Reset(d)
	}
}

func (p *Pool) lapse(s *Share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.lapsesAt.IsZero() || time.Now().Before(s.lapsesAt) {
		return
	}
	p.used -= s.size - min(s.size, s.kept)
	s.size, s.lapsesAt = min(s.size, s.kept), time.Time{}
	p.setActive(s, false)
	p.serve()
}

// Lapsed reports whether a held share has lapsed.
func (p *Pool) Lapsed(s *Share) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.held && !s.active
}

// KeepActive undoes Lapse, for a holder that will release its share without help from a client.
func (p *Pool) KeepActive(s *Share) {
	if !s.held {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.lapsesAt = time.Time{}
	p.setActive(s, true)
}

func (p *Pool) setActive(s *Share, active bool) {
	if s.active {
		p.active--
	}
	s.active = active
	if active {
		p.active++
	}
}

func (p *Pool) grant(s *Share, size int64) {
	if s.size == 0 {
		p.grants++
		s.age = p.grants
	}
	p.used += size - s.size
	s.size, s.lapsesAt = size, time.Time{}
	p.setActive(s, true)
}

// serve grants what the first waiters want, as far as it fits.
func (p *Pool) serve() {
	for {
		queue := &p.growing
		if len(*queue) == 0 {
			queue = &p.arriving
		}
		if len(*queue) == 0 {
			return
		}
		s := (*queue)[0]
		if p.used+s.want-s.size > p.limit && p.active > 0 {
			return
		}
		p.served += (s.want-s.size)/int64(len(p.growing)+len(p.arriving)) + 1
		(*queue)[0], *queue = nil, (*queue)[1:]
		p.grant(s, s.want)
		s.tell(true)
	}
}
