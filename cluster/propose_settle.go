package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A node that lives learns from its log what became of each entry that it sent, as a leader or through one: it applies
// the entry, or it applies the start of a later term first, after which the entry can no longer take effect. Only the
// write timeout, a snapshot and its own removal leave the outcome unknown (docs/adr/0032).

// settleLost keeps an entry that Raft has given up with its leadership in flight until the log decides it.
func (pr *proposer) settleLost(serial uint64) {
	pr.mu.Lock()
	entry := pr.inflight[serial]
	if entry != nil {
		entry.lostTerm = pr.n.logs.LeaderTerm()
	}
	outdated := entry != nil && entry.lostTerm < pr.appliedTerm
	pr.mu.Unlock()
	if outdated {
		pr.refuse(serial, command.ErrNotLeader)
	}
}

// termBegan treats the entries of earlier terms that are still in flight as outdated: they can no longer take effect.
// All entries before the new term must already be applied or claimed.
func (pr *proposer) termBegan(term uint64) {
	// The clients of what has been queued through a change of leader may have given up meanwhile.
	pr.RefuseQueued(command.ErrNotLeader, func(p *command.Proposal) bool { return p.Timeout == 0 })
	var outdated []uint64
	pr.mu.Lock()
	pr.appliedTerm = term
	for serial, entry := range pr.inflight {
		switch {
		case entry.forward != nil && entry.forward.term < term:
			lifecycle.TrySignal(entry.forward.outdated)
		case entry.lostTerm != 0 && entry.lostTerm < term:
			outdated = append(outdated, serial)
		}
	}
	pr.mu.Unlock()
	for _, serial := range outdated {
		pr.refuse(serial, command.ErrNotLeader)
	}
}

// stateReplaced completes the entries that have been sent as unknown, because the installed snapshot may include them.
func (pr *proposer) stateReplaced(err error) {
	pr.abortUnknown(err, func(entry *inflightEntry) bool { return entry.forward == nil || entry.forward.term != 0 })
}

// abortUnknown completes as unknown the entries in flight for which isLost returns true. isLost runs under pr.mu.
func (pr *proposer) abortUnknown(err error, isLost func(*inflightEntry) bool) {
	pr.mu.Lock()
	var lost []uint64
	for serial, entry := range pr.inflight {
		if isLost(entry) {
			lost = append(lost, serial)
		}
	}
	pr.mu.Unlock()
	for _, serial := range lost {
		pr.abort(serial, command.Unknown, err)
	}
}

// writeTimer tells whether writes have been waiting for the cluster, which is what Config.WriteTimeout limits, or for
// this node's own work. It belongs to the watchdog's goroutine.
type writeTimer struct {
	lastTick time.Time
	commit   uint64         // the commit index at lastTick
	absence  absenceTracker // Any goroutine may use this field.
}

// expireLate times out the proposals that have waited too long. The timeout begins anew while this node is applying
// entries that have been committed for a whole tick, as behind a long script, and after it was frozen, because its log
// may be about to tell the outcome.
func (pr *proposer) expireLate() {
	n, t := pr.n, &pr.timer
	now := n.cfg.Clock.Now()
	behind := n.applier.applying.Load() && n.applier.index() < t.commit
	// After the clock was set back, timeoutFrom must not stay in the future.
	if behind || now.Sub(t.lastTick) > frozenGapMin || now.Before(t.lastTick) {
		pr.restartTimeouts(now)
	}
	t.lastTick = now
	t.commit = n.commitIndex()
	pr.expireAt(now, command.ErrWriteTimeout)
}

// restartTimeouts gives all current proposals the whole write timeout again.
func (pr *proposer) restartTimeouts(now time.Time) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.timeoutFrom = now
}

// commitRateMin is the rate, in bytes per second, by which a large entry extends Config.WriteTimeout.
const commitRateMin = 4 << 20

var errNotStartedWithoutLeader = fmt.Errorf("%w: %w", command.ErrNotStarted, command.ErrLeaderUnknown)

// expireAll ends all proposals, as expireAt does.
func (pr *proposer) expireAll(err error) {
	const never = 100 * 365 * 24 * time.Hour
	pr.expireAt(pr.n.cfg.Clock.Now().Add(never), err)
}

// expireAt ends the proposals whose timeout is over at now. Those in flight become unknown. Queued ones are refused.
func (pr *proposer) expireAt(now time.Time, err error) {
	timeout := pr.n.cfg.WriteTimeout()
	pr.mu.Lock()
	late := func(p *command.Proposal, extra time.Duration) bool {
		limit := now.Add(-cmp.Or(p.Timeout, timeout))
		return pr.timeoutFrom.Before(limit) && p.Since.Add(extra).Before(limit)
	}
	var unknown []*command.Proposal
	var abandoned []uint64
	for serial, entry := range pr.inflight {
		extra := time.Duration(entry.bytes/commitRateMin) * time.Second
		if entry.committed {
			// It may take as long as this node's disk may, but it never arrives if the node is cut off.
			extra += pr.n.cfg.StallLimit
		}
		if !slices.ContainsFunc(entry.proposals, func(p *command.Proposal) bool { return p != nil && !late(p, extra) }) {
			abandoned = append(abandoned, serial)
			continue
		}
		for i, p := range entry.proposals {
			if p != nil && late(p, extra) {
				pr.giveUpLocked(entry)
				unknown = append(unknown, p)
				entry.proposals[i] = nil
				entry.targets[i] = fsm.Target{Units: p.Units, Reply: command.Discard}
			}
		}
	}
	var waiting []*command.Proposal
	if slices.ContainsFunc(pr.queue, func(p *command.Proposal) bool { return late(p, 0) }) {
		waiting = pr.filterQueueLocked(func(p *command.Proposal) bool { return !late(p, 0) })
	}
	why := command.ErrNotStarted
	if len(waiting) > 0 && !pr.leading && pr.n.view.Leadership().ID == "" {
		why = errNotStartedWithoutLeader
	}
	pr.mu.Unlock()
	refuseAll(waiting, why)
	for _, p := range unknown {
		p.Finish(command.Unknown, 0, err)
	}
	for _, serial := range abandoned {
		pr.abort(serial, command.Unknown, err)
	}
}
