package cluster

import (
	"slices"
	"sync"
	"time"
)

// hedgeDelay is how long past the usual round trip a round waits for the fastest voters until it asks the rest.
const hedgeDelay = 5 * time.Millisecond

// hedger makes late read-index rounds ask the remaining voters. All rounds share one timer, which keeps running when
// they end, because starting a timer wakes another thread. The zero value is ready.
type hedger struct {
	mu      sync.Mutex
	pending []hedge // oldest first; at most roundsInflight
	armed   bool
}

type hedge struct {
	round *readRound
	due   time.Time
}

// add calls t.askRest after delay, unless t is removed first.
func (h *hedger) add(t *readRound, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending = append(h.pending, hedge{t, time.Now().Add(delay)})
	h.armLocked()
}

func (h *hedger) remove(t *readRound) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending = slices.DeleteFunc(h.pending, func(e hedge) bool { return e.round == t })
}

func (h *hedger) armLocked() {
	if !h.armed && len(h.pending) > 0 {
		h.armed = true
		time.AfterFunc(time.Until(h.pending[0].due), h.fire) // It only starts calls, so it may fire after Close.
	}
}

func (h *hedger) fire() {
	var late *readRound
	h.mu.Lock()
	if len(h.pending) > 0 && time.Until(h.pending[0].due) <= 0 {
		late = h.pending[0].round
		h.pending = slices.Delete(h.pending, 0, 1)
	}
	h.armed = false
	h.armLocked()
	h.mu.Unlock()
	if late != nil {
		late.askRest()
	}
}
