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
		left = pr.delay.Remaining(len(pr.queue), now)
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
	if left := pr.delay.Expecting(pr.n.cfg.Clock.Now()); left > 0 {
		pr.flushTimer.Reset(left)
		return false
	}
	return true
}
