package relay

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// markTime is how long a mark waits for the second copy once the first is settled.
	markTime = 10 * time.Second
	marksMax = 1 << 14
	// markSlack allows for the proxy seeing the second copy before it sees the end of the first connection.
	markSlack = 250 * time.Millisecond
)

// marks remembers the pipelines that a library may be about to send again (repeats.go). It is safe for concurrent use.
type marks struct {
	standing atomic.Int64 // is len(all); while it is 0, a Session need not take mu
	mu       sync.Mutex
	all      list.List          // has each *mark, the oldest first
	byFirst  map[uint64][]*mark // finds a mark by the first write of any of its openings
}

// mark is one pipeline whose application has left without all its replies. marks.mu guards the fields from ran on.
type mark struct {
	openings []opening // the newest last
	made     time.Time
	// ran counts the pipeline's writes that may have run, which are its first ones. The count is final once awaits is 0.
	ran, awaits int
	expires     time.Time
	// claimant is that of the Session which has the second copy, or nil.
	claimant Ports
	place    *list.Element
	// withdrawn is set if the application has not left after all.
	withdrawn bool
}

// opening is a place in a pipeline from which a library may begin to send it again.
type opening struct {
	before int      // counts the writes in front of that place
	writes []uint64 // has the fingerprints of the first writes from there on; it is never empty
	began  time.Time
}

// add returns a new mark, which awaits one call of count.
func (ms *marks) add(now time.Time, openings []opening) *mark {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.byFirst == nil {
		ms.byFirst = map[uint64][]*mark{}
	}
	if ms.all.Len() >= marksMax {
		ms.remove(ms.all.Front().Value.(*mark))
	}
	m := &mark{openings: openings, made: now, awaits: 1}
	m.place = ms.all.PushBack(m)
	for _, o := range openings {
		ms.byFirst[o.writes[0]] = append(ms.byFirst[o.writes[0]], m)
	}
	ms.standing.Store(int64(ms.all.Len()))
	return m
}

func (ms *marks) remove(m *mark) {
	if m.place == nil {
		return
	}
	ms.all.Remove(m.place)
	m.place = nil
	for _, o := range m.openings {
		first := o.writes[0]
		if ms.byFirst[first] = slices.DeleteFunc(ms.byFirst[first], func(other *mark) bool { return other == m }); len(ms.byFirst[first]) == 0 {
			delete(ms.byFirst, first)
		}
	}
	ms.standing.Store(int64(ms.all.Len()))
}

// await makes a mark wait for one more call of count.
func (ms *marks) await(m *mark) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m.awaits++
}

// count reports that at least ran writes of a mark may have run.
func (ms *marks) count(now time.Time, m *mark, ran int) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m.ran, m.expires = max(m.ran, ran), latest(m.expires, now.Add(markTime))
	if m.awaits--; m.awaits > 0 {
		return
	}
	if m.claimant != nil {
		m.claimant.Wake()
	}
	if m.ran == 0 {
		ms.remove(m)
	}
}

// withdraw ends a mark, and lets its claimant run all writes.
func (ms *marks) withdraw(m *mark) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m.withdrawn = true
	ms.remove(m)
	if m.claimant != nil {
		m.claimant.Wake()
	}
}

func (m *mark) expired(now time.Time) bool {
	return m.awaits == 0 && m.claimant == nil && now.After(m.expires)
}

// claim looks for a mark that a pipeline repeats, which began at the given time. If it finds one, no other Session gets
// that mark until release is called.
func (ms *marks) claim(now, began time.Time, first uint64, matches func(opening) bool, claimant Ports) (_ *mark, before int) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for ms.all.Len() > 0 && ms.all.Front().Value.(*mark).expired(now) {
		ms.remove(ms.all.Front().Value.(*mark))
	}
	for _, m := range ms.byFirst[first] {
		if m.claimant != nil || m.expired(now) || began.Before(m.made.Add(-markSlack)) {
			continue
		}
		for _, o := range slices.Backward(m.openings) {
			if matches(o) {
				m.claimant = claimant
				return m, o.before
			}
		}
	}
	return nil, 0
}

// result returns how many writes of a mark may have run, once that is known.
func (ms *marks) result(m *mark) (ran int, settled bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if m.withdrawn {
		return 0, true
	}
	return m.ran, m.awaits == 0
}

// release ends a claim. The mark ends too if the claimant has had all its answers, and otherwise waits for a third
// copy.
func (ms *marks) release(now time.Time, m *mark, answered bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m.claimant, m.expires = nil, now.Add(markTime)
	if answered {
		ms.remove(m)
	}
}
