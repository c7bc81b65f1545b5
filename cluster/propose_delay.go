package cluster

import "time"

// A batchDelay decides how long a proposer waits, after an entry has completed, for that entry's clients to send
// their next writes (docs/adr/0001). It reads no clock.

// batchDelay is the proposer's memory of the last entries. The zero value waits for nothing. It has no lock.
type batchDelay struct {
	several bool      // more than one proposal was completed or queued
	at      time.Time // when the last entry completed
	streak  int       // recent entries that immediately followed their predecessor
	goal    int       // the number of proposals to wait for
	until   time.Time // when the wait ends
	misses  int       // consecutive waits that ended far short of the goal
	skip    int       // entries for which waiting is skipped after misses
	waiting bool
}

const (
	waitMax   = 2 * time.Millisecond
	skipMax   = 64
	streakMin = 8 // after this many back-to-back entries, another one is expected
	streakMax = 64
)

// Completed plans the wait that follows an entry.
func (r *batchDelay) Completed(answered, queued int, took time.Duration, now time.Time) {
	streak := 0
	switch gap := now.Add(-took).Sub(r.at); {
	case gap < took/2:
		streak = min(r.streak+1, streakMax)
	case gap < waitMax: // One late write halves the streak instead of resetting it.
		streak = r.streak / 2
	}
	*r = batchDelay{
		several: answered+queued > 1, at: now, streak: streak,
		goal: (answered + queued) * 7 / 8, until: now.Add(min(2*took, waitMax)), misses: r.misses, skip: r.skip,
	}
	if r.skip > 0 {
		r.skip--
		r.goal = 0
	}
}

// Remaining returns how much longer to wait, given the length of the queue.
func (r *batchDelay) Remaining(queued int, now time.Time) time.Duration {
	if queued >= r.goal {
		if r.waiting {
			r.misses, r.waiting = 0, false
		}
		return 0
	}
	left := r.until.Sub(now)
	if left > 0 {
		r.waiting = true
		return left
	}
	if r.waiting && queued < r.goal*3/4 {
		r.misses++
		r.skip = min(1<<min(r.misses, 16), skipMax)
	}
	r.waiting = false
	return 0
}

// Expecting returns for how much longer the clients of the last entry are likely to write again. It is not positive if
// they are not.
func (r *batchDelay) Expecting(now time.Time) time.Duration {
	if !r.several && r.streak < streakMin {
		return 0
	}
	return r.until.Sub(now)
}
