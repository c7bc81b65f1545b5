package cluster

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm"
)

// Large values are quick to apply for their size, but so few fit into BatchBytesGoal that they would hardly share
// syncs. A command therefore counts as commandWeightMax bytes at most, in an entry of up to largeEntryBytes.
const (
	commandWeightMax = 2 << 10
	largeEntryBytes  = 1 << 20
)

// batchSizeLocked returns how many proposals the next entry takes, at least one, and its size. A follower's batch
// always gets an entry of its own.
func (pr *proposer) batchSizeLocked() (count, size int) {
	goal, limit := pr.n.cfg.BatchBytesGoal, pr.batchBytesMaxLocked()
	size, weight := fsm.EntryHeaderBytes, fsm.EntryHeaderBytes
	for _, p := range pr.queue {
		weight += min(len(p.Body), p.Units*commandWeightMax)
		if count > 0 && (weight > goal || size+len(p.Body) > limit || p.Sender.Serial != 0) {
			break
		}
		size += len(p.Body)
		count++
		if p.Sender.Serial != 0 {
			break
		}
	}
	return count, size
}

// batchBytesMaxLocked limits an entry of several proposals. It exceeds BatchBytesGoal only while memory and disk have
// room, because the entries in flight are what the data can overshoot maxmemory by.
func (pr *proposer) batchBytesMaxLocked() int {
	n := pr.n
	if !pr.leading {
		return min(n.cfg.BatchBytesGoal, forwardBytesGoal)
	}
	// A value can take more memory than log, so the margin is twice what can be in flight.
	margin, limit := 2*int64(n.cfg.BatchInflight)*int64(largeEntryBytes), n.MaxMemory()
	if limit > 0 && n.machine.Memory()+margin > limit || !n.disk.Roomy(margin) {
		return n.cfg.BatchBytesGoal
	}
	return max(n.cfg.BatchBytesGoal, min(largeEntryBytes, n.cfg.EntryBytesMax))
}

// batchDelay decides how long to wait, after an entry completes, for its clients to send their next writes. See
// shouldFlushLocked.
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
	batchWaitMax   = 2 * time.Millisecond
	batchSkipMax   = 64
	batchStreakMin = 8 // after this many back-to-back entries, another one is expected
	batchStreakMax = 64
)

// completed plans the wait that follows an entry.
func (r *batchDelay) completed(answered, queued int, took time.Duration, now time.Time) {
	streak := 0
	switch gap := now.Add(-took).Sub(r.at); {
	case gap < took/2:
		streak = min(r.streak+1, batchStreakMax)
	case gap < batchWaitMax: // One late write halves the streak instead of resetting it.
		streak = r.streak / 2
	}
	*r = batchDelay{
		several: answered+queued > 1, at: now, streak: streak,
		goal: (answered + queued) * 7 / 8, until: now.Add(min(2*took, batchWaitMax)), misses: r.misses, skip: r.skip,
	}
	if r.skip > 0 {
		r.skip--
		r.goal = 0
	}
}

// remaining returns how much longer to wait, given the length of the queue.
func (r *batchDelay) remaining(queued int, now time.Time) time.Duration {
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
		r.skip = min(1<<min(r.misses, 16), batchSkipMax)
	}
	r.waiting = false
	return 0
}

// shouldFlushLocked reports whether the queue should be sent now. If not, it arms the flush timer.
//
// While an entry is in flight, the queue waits for it, up to BatchDelayMax. When an entry has just completed, its
// clients are about to write again. Flushing at once would split the load into two alternating entries, each paying for
// a sync and a round of messages, so the proposer waits up to two commit times for most of them. If they do not return
// that quickly, it skips the wait with exponential backoff. A single connection never waits.
func (pr *proposer) shouldFlushLocked() bool {
	if left := requeueDelay - pr.n.cfg.Clock.Now().Sub(pr.refusedAt); pr.leading && left > 0 {
		pr.flushTimer.Reset(left)
		return false
	}
	if pr.queueBytes >= pr.n.cfg.BatchBytesGoal {
		return true
	}
	now := pr.n.cfg.Clock.Now()
	var left time.Duration
	switch rtt := pr.n.probes.NetworkDelay(); {
	case len(pr.inflight) > 0 && rtt > 0:
		left = pr.nextEntryAt.Sub(now) - timerResolution
	case len(pr.inflight) > 0:
		left = pr.n.cfg.BatchDelayMax - now.Sub(pr.oldest)
	case rtt == 0:
		left = pr.delay.remaining(len(pr.queue), now)
	}
	if left <= 0 {
		return true
	}
	pr.flushTimer.Reset(left)
	return false
}

// timerResolution is how late a timer may fire. An entry may be sent that much before it is due, because waiting for
// less would take as long.
const timerResolution = time.Millisecond

// scheduleNextLocked schedules the entry that follows the one sent now. Between distant nodes entries overlap on the
// network but not on the disks, so they are spaced by the disk's share of a commit, and spread evenly over a commit.
func (pr *proposer) scheduleNextLocked(now time.Time) {
	gap := max((pr.commitTime-pr.n.probes.NetworkDelay())/2, pr.commitTime/time.Duration(cap(pr.tokens)))
	early := min(max(pr.nextEntryAt.Sub(now), 0), timerResolution) // The average rate stays at one entry per gap.
	pr.nextEntryAt = now.Add(early + min(gap, pr.n.cfg.BatchDelayMax))
}

// idle reports whether no entry is expected soon that would carry the commit index to the followers. If recently
// answered clients are likely to write again, it returns false and arms the timer to check later.
func (pr *proposer) idle() bool {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if !pr.leading || len(pr.inflight) > 0 || len(pr.queue) > 0 {
		return false
	}
	r := &pr.delay
	if left := r.until.Sub(pr.n.cfg.Clock.Now()); left > 0 && (r.several || r.streak >= batchStreakMin) {
		pr.flushTimer.Reset(left)
		return false
	}
	return true
}
