package readquorum

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// Round is one set of questions, which concurrent reads share. Its Confirmer's lock guards it.
type Round struct {
	confirmer *Confirmer
	offer     *Offer
	missing   int // counts the answers that it lacks
	deadline  time.Time
	verdict   relay.Verdict
	waiters   []Waiter
}

// Waiter has replies that wait for a Round.
type Waiter interface {
	// RoundEnded is never called from within Join, Flush or Verdict.
	RoundEnded()
}

// Digest returns that of the read quorum which the Round asks.
func (r *Round) Digest() uint64 { return r.offer.Digest }

// Verdict returns the state of the Round. While that is pending, it notes w unless that is nil.
func (r *Round) Verdict(w Waiter) relay.Verdict {
	r.confirmer.mu.Lock()
	defer r.confirmer.mu.Unlock()
	if r.verdict == relay.Pending && w != nil {
		r.waiters = append(r.waiters, w)
	}
	return r.verdict
}

// end returns whom to wake.
func (r *Round) end(verdict relay.Verdict) []Waiter {
	waiters := r.waiters
	r.verdict = verdict
	r.waiters = nil
	return waiters
}

func wake(waiters []Waiter) {
	for _, w := range waiters {
		w.RoundEnded()
	}
}

// Distance is the usual time of a round trip. It falls at once and rises slowly, because delays only ever add to it.
type Distance time.Duration

// Note takes the time of one round trip.
func (d *Distance) Note(took time.Duration) {
	if sample := Distance(took); *d == 0 || sample < *d {
		*d = sample
	} else {
		*d += (sample - *d) / 16
	}
}
