package cluster

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/vouch"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/feeds"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/audience"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
)

// proposer implements group commit: it batches the proposals of all connections into log entries. While an entry is in
// flight, new proposals queue up. They are sent when that entry completes, when they fill an entry, or after
// BatchDelayMax, so entries grow with the load. Sending earlier would only spread each sync over fewer writes
// (docs/adr/0001).
type proposer struct {
	n *Node

	mu          sync.Mutex
	queue       []*command.Proposal // waiting to be put into an entry
	queueBytes  int
	oldest      time.Time   // when the current batch began to fill
	flushTimer  *time.Timer // wakes the proposer when the batch is due
	delay       batchDelay
	nextEntryAt time.Time                 // when the next entry is due, if the nodes are far apart
	commitTime  time.Duration             // moving average of how long an entry is in flight
	refusedAt   time.Time                 // when proposals that Raft refused were last requeued
	inflight    map[uint64]*inflightEntry // by serial
	// bytesInflight is the size of the entries in flight, which may not be on disk yet.
	bytesInflight int
	serial        uint64
	attempts      forward.Attempts
	appliedTerm   uint64 // the newest term whose start this node has applied
	// timeoutFrom is the earliest time from which WriteTimeout counts; see expireLate.
	timeoutFrom time.Time
	timer       writeTimer
	// leading is set while proposals go to the local log. paused holds them in the queue during a leadership transfer.
	leading, paused bool
	closed          error // set once the node closes or fails

	refusal atomic.Pointer[diskspace.Refusal] // nil while the disk has room; written under mu
	inbox   inbox

	audience audience.Poll // belongs to run
	strain   pacer.Strain  // of the entries in flight

	wake    chan struct{}
	tokens  chan struct{}    // a semaphore with one element per entry in flight
	stagers chan struct{}    // a semaphore with one element per proposal that is being staged
	futures chan entryFuture // for awaitFutures

	feedRoom feeds.Room
	times    writetime.Tracker
}

// futuresMax limits the unresolved futures. They can outnumber the tokens, because an entry that times out releases its
// token.
const futuresMax = 256

type entryFuture struct {
	raft.ApplyFuture
	serial       uint64
	fromFollower bool
}

// inflightEntry is an entry that was submitted to Raft or to the leader. The goroutine that claims it must complete it.
type inflightEntry struct {
	serial uint64
	// Until the entry is claimed, proposals and targets correspond, and a proposal that has timed out is nil.
	proposals  []*command.Proposal
	targets    []fsm.Target
	sentAt     time.Time
	departure  writetime.Departure
	bytes      int
	proposedAt time.Time     // when its oldest proposal arrived
	forward    *forwardState // set if the entry is forwarded to the leader
	// fromFollower is set if the entry carries a follower's origin. The applier does not recognize it, so Raft's future
	// completes it.
	fromFollower bool
	// onlyMessages is set if the entry may bypass the log. That is decided when the entry is built, because from then
	// on a timeout may give the proposals back to their connections.
	onlyMessages bool
	// ownTimeouts is set if one of the proposals has a Timeout, so that its submitter decides about another attempt.
	ownTimeouts bool
	// lostTerm is the term in which this node logged the entry, once it has lost that leadership. committed is set once
	// the leader has applied a forwarded entry. Both are guarded by proposer.mu.
	lostTerm  uint64
	committed bool
}

// inbox has a leader's state about the requests of its followers.
type inbox struct {
	forward.Inbox
	voucher vouch.Voucher
}

func newProposer(n *Node) *proposer {
	pr := &proposer{
		inbox:    inbox{voucher: vouch.Voucher{Host: vouchHost{dataHost{n}}}},
		n:        n,
		inflight: make(map[uint64]*inflightEntry),
		wake:     make(chan struct{}, 1),
		tokens:   make(chan struct{}, n.cfg.BatchInflight),
		stagers:  make(chan struct{}, stagersMax),
		futures:  make(chan entryFuture, futuresMax),
		feedRoom: feeds.Room{Machine: n.machine, Now: n.cfg.Clock.Now},
	}
	pr.flushTimer = time.AfterFunc(time.Hour, pr.Wake) // It only signals, so it may fire after Close.
	pr.flushTimer.Stop()
	return pr
}

// Propose submits proposals without blocking. Each completes exactly once, possibly before Propose returns.
func (n *Node) Propose(ps ...*command.Proposal) {
	if n.Leading() { // The memory limit is not in the log, so the state machine cannot decide this.
		for _, p := range ps {
			n.proposer.feedRoom.Admit(p)
		}
	}
	n.propose(n.indexGate.Filter(ps)...)
}

// WriteTimes tells where the time of the writes goes that this node has submitted.
func (n *Node) WriteTimes() *writetime.Tracker { return &n.proposer.times }

// propose is Propose for proposals that need not wait for the search indexes.
func (n *Node) propose(ps ...*command.Proposal) {
	pr := n.proposer
	pr.mu.Lock()
	now := n.cfg.Clock.Now()
	if len(pr.queue) == 0 {
		pr.oldest = now
	}
	var refused []*command.Proposal
	var why []error
	for _, p := range ps {
		staged, err := pr.needsStagingLocked(p)
		if staged {
			n.life.Go(func() { pr.stage(p) })
		} else if err == nil {
			err = pr.enqueueLocked(p, now)
		}
		if err != nil {
			refused, why = append(refused, p), append(why, err)
		}
	}
	pr.mu.Unlock()
	for i, p := range refused {
		p.Finish(command.Refused, 0, why[i])
	}
	if len(refused) < len(ps) {
		pr.Wake()
	}
}

// enqueueLocked queues a proposal, or returns the reason to refuse it.
func (pr *proposer) enqueueLocked(p *command.Proposal, now time.Time) error {
	var diskErr error
	if pr.leading { // a follower leaves this decision to the leader
		diskErr = pr.refusal.Load().ErrFor(p.Body)
	}
	switch {
	case fsm.EntryHeaderBytes+len(p.Body) > pr.n.cfg.EntryBytesMax:
		return command.ErrTooLarge
	case pr.closed != nil:
		return pr.closed
	case !pr.leading && !pr.mayForward(p):
		return command.ErrNotLeader
	case diskErr != nil:
		return diskErr
	case pr.queueBytes+len(p.Body) > pr.n.cfg.QueueBytesMax:
		return command.ErrQueueFull
	}
	if p.Since.IsZero() {
		p.Since = now
	}
	pr.queue = append(pr.queue, p)
	pr.queueBytes += len(p.Body)
	return nil
}

// mayForward reports whether p may be sent to the leader while this node is a follower.
func (pr *proposer) mayForward(p *command.Proposal) bool {
	return p.Forward || p.ForwardAfterTransfer && pr.n.RecentlyTransferred()
}

// Wake makes the proposer look at its queue.
func (pr *proposer) Wake() { lifecycle.TrySignal(pr.wake) }

func (pr *proposer) run() {
	// One goroutine per token keeps a refusal from waiting behind a slow entry until it times out as unknown. Close
	// must not wait for them; see Node.wait.
	for range cap(pr.tokens) {
		go pr.awaitFutures()
	}
	for {
		select {
		case <-pr.wake:
		case <-pr.n.life.Closing():
			return
		}
		for pr.step() {
		}
	}
}

// step proposes one entry. It returns false if none is ready.
func (pr *proposer) step() bool {
	select {
	case pr.tokens <- struct{}{}:
	case <-pr.n.life.Closing():
		return false
	}
	entry, data := pr.nextEntry()
	if entry == nil {
		<-pr.tokens
		if pr.idle() {
			pr.n.notifyCommit("")
		}
		return false
	}
	pr.n.blocked.Flush() // clients that left before these writes arrived must not be served by them
	if entry.forward != nil {
		pr.n.life.Go(func() {
			pr.n.blocked.AwaitFlush()
			pr.n.forward(entry, data)
		})
		return true
	}
	if pr.publishUnlogged(entry) {
		return true
	}
	select {
	case pr.futures <- entryFuture{pr.n.raft.Apply(data, pr.n.cfg.WriteTimeout()), entry.serial, entry.fromFollower}:
		return true
	case <-pr.n.life.Closing():
		return false
	}
}

// awaitFutures completes the entries that the applier does not: those that fail, and those of followers.
func (pr *proposer) awaitFutures() {
	for {
		select {
		case f := <-pr.futures:
			if err := f.Error(); err != nil {
				pr.handleRaftError(f, err)
			} else if f.fromFollower {
				if entry := pr.claim(f.serial); entry != nil {
					pr.finish(entry, command.Applied, f.Index(), nil)
				}
			}
		case <-pr.n.life.Closing():
			return
		}
	}
}

// nextEntry builds an entry from the queue, or returns nil if none is due. On a follower the data have no header,
// because the leader adds it.
func (pr *proposer) nextEntry() (*inflightEntry, []byte) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if len(pr.queue) == 0 || pr.paused || !pr.shouldFlushLocked() {
		return nil, nil
	}
	over, evictable := pr.n.machine.OverMaxmemory()
	if pr.leading && over && evictable && !pr.n.evictor.Admits(len(pr.inflight)) {
		pr.n.evictor.Signal() // the evictor wakes the proposer when it has made room
		return nil, nil
	}
	count, size := pr.batchSizeLocked()
	if pr.leading && !pr.n.disk.Admit(size, pr.queue[:count]) {
		return nil, nil // the disk monitor wakes the proposer
	}
	// A full disk still admits scripts, so flag the entry to stop them at their first write that needs memory.
	denyOOM := over && !evictable || pr.WriteError() != nil
	pr.serial++
	entry := &inflightEntry{
		serial: pr.serial, sentAt: pr.n.cfg.Clock.Now(), bytes: size,
		proposals: slices.Clone(pr.queue[:count]), targets: make([]fsm.Target, count),
	}
	entry.proposedAt, entry.onlyMessages = entry.sentAt, pr.leading && size <= unloggedBytesMax
	parts := make([][]byte, 1+count) // the header and the bodies
	if pr.leading {
		parts[0] = pr.appendHeaderLocked(make([]byte, 0, fsm.EntryHeaderBytes), entry, denyOOM)
	} else {
		entry.forward = newForwardState()
	}
	entry.departure = writetime.Departure{Writes: count, Stalled: pr.times.Stalled()}
	units := 0
	for i, p := range entry.proposals {
		entry.departure.Queued += entry.sentAt.Sub(p.Since)
		p.UnitsBefore = units
		units += p.Units
		p.Forwarded = entry.forward != nil
		entry.onlyMessages = entry.onlyMessages && fsm.OnlyPublishes(p)
		entry.ownTimeouts = entry.ownTimeouts || p.Timeout != 0
		if p.Since.Before(entry.proposedAt) {
			entry.proposedAt = p.Since
		}
		entry.targets[i] = fsm.Target{Units: p.Units, Reply: p.Reply}
		if len(p.Reads.Calls) > 0 {
			entry.targets[i].Reads = &p.Reads
		}
		if p.MayBlock {
			entry.targets[i].OnBlocked = func(waiter uint64) {
				// Package blocked completes it from now on.
				entry.proposals = slices.DeleteFunc(entry.proposals, func(q *command.Proposal) bool { return q == p })
				pr.n.blocked.Add(waiter, p)
			}
		}
		parts[1+i] = p.Body
		pr.queueBytes -= len(p.Body)
	}
	pr.queue = slices.Delete(pr.queue, 0, count)
	pr.oldest = entry.sentAt
	pr.scheduleNextLocked(entry.sentAt)
	pr.inflight[entry.serial] = entry
	pr.bytesInflight += size
	return entry, bytes.Join(parts, nil) // Unlike make, Join does not clear the memory first.
}

// appendHeaderLocked appends the entry's header. If denyOOM is set, commands that need memory will fail.
func (pr *proposer) appendHeaderLocked(data []byte, entry *inflightEntry, denyOOM bool) []byte {
	h := fsm.EntryHeader{Kind: fsm.EntryCalls, Seed: pr.n.cfg.Entropy(), Origin: pr.n.origin, Serial: entry.serial}
	h.Corrections = pr.n.KnownCorrections()
	h.SetTime(pr.n.Time().UnixMicro())
	if from := entry.proposals[0].Sender; from.Serial != 0 {
		entry.fromFollower = true
		h.Kind, h.Origin, h.Serial = fsm.EntryForwarded, from.Origin, from.Serial
		return fsm.AppendForwarded(fsm.AppendEntryHeader(data, h), from.Term, denyOOM)
	}
	if denyOOM {
		h.Kind = fsm.EntryCallsOOM
	}
	return fsm.AppendEntryHeader(data, h)
}

// InflightBytes implements diskspace.Writes.
func (pr *proposer) InflightBytes() int64 {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return int64(pr.bytesInflight)
}

// claim removes an entry from the in-flight set and makes the caller responsible for it. It returns nil if the entry
// was already claimed.
func (pr *proposer) claim(serial uint64) *inflightEntry {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	entry := pr.inflight[serial]
	delete(pr.inflight, serial)
	if entry != nil {
		pr.bytesInflight -= entry.bytes
		entry.proposals = slices.DeleteFunc(entry.proposals, func(p *command.Proposal) bool { return p == nil })
	}
	if entry != nil && entry.forward != nil {
		close(entry.forward.claimed)
	}
	return entry
}

// finish completes the proposals of a claimed entry, except those that have blocked.
func (pr *proposer) finish(entry *inflightEntry, o command.Outcome, index uint64, err error) {
	now := pr.n.cfg.Clock.Now()
	pr.strain.Record(now.Sub(entry.sentAt), now)
	if o == command.Applied && !entry.onlyMessages {
		pr.times.Completed(index, entry.departure, now.Sub(entry.sentAt))
	}
	pr.mu.Lock()
	if o == command.Unknown {
		pr.giveUpLocked(entry)
	}
	pr.commitTime += (now.Sub(entry.sentAt) - pr.commitTime) / 8
	pr.delay.Completed(len(entry.proposals), len(pr.queue), now.Sub(entry.sentAt), now)
	pr.mu.Unlock()
	for _, p := range entry.proposals {
		p.Finish(o, index, err)
	}
	<-pr.tokens
	if pr.hasQueued() || pr.idle() { // The proposer has an entry to flush, or a commit index to send.
		pr.Wake()
	}
}

func (pr *proposer) hasQueued() bool {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return len(pr.queue) > 0
}

// abort completes an entry with an error, unless it was already claimed.
func (pr *proposer) abort(serial uint64, o command.Outcome, err error) {
	if entry := pr.claim(serial); entry != nil {
		pr.finish(entry, o, 0, err)
	}
}

// requeueDelay is how long requeued proposals wait, so that this node can notice that it no longer leads.
const requeueDelay = 5 * time.Millisecond

// handleRaftError completes an entry whose future has failed.
func (pr *proposer) handleRaftError(f entryFuture, err error) {
	switch outcome, why := api.OutcomeOf(err); {
	case why == command.ErrNotLeader || why == command.ErrTransferInProgress:
		pr.refuse(f.serial, why)
	case why == command.ErrLeadershipLost && !f.fromFollower: // a follower asks its own log
		pr.settleLost(f.serial)
	default:
		pr.abort(f.serial, outcome, why)
	}
}

// refuse completes an entry that this node could not commit as the leader, and that never will be committed. Those of
// its proposals that may be forwarded get another chance.
func (pr *proposer) refuse(serial uint64, why error) {
	if entry := pr.claim(serial); entry != nil {
		pr.requeue(entry)
		pr.finish(entry, command.Refused, 0, why)
	}
}

// requeue moves the proposals of a claimed entry that may be forwarded back to the queue.
func (pr *proposer) requeue(entry *inflightEntry) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	var again []*command.Proposal
	entry.proposals = slices.DeleteFunc(entry.proposals, func(p *command.Proposal) bool {
		wanted := p.Timeout == 0 && (p.Forward || p.ForwardAfterTransfer)
		requeue := wanted && pr.closed == nil && (pr.leading || pr.mayForward(p))
		if requeue {
			again = append(again, p)
			pr.queueBytes += len(p.Body)
		}
		return requeue
	})
	if len(again) > 0 {
		pr.queue, pr.refusedAt = append(again, pr.queue...), pr.n.cfg.Clock.Now()
	}
}

// start enables local proposals for a term. It has no effect after close, since nothing would complete them.
func (pr *proposer) start() {
	pr.mu.Lock()
	pr.leading, pr.paused = pr.closed == nil, false
	pr.mu.Unlock()
	pr.Wake() // flush proposals that were waiting to be forwarded
}

// close refuses all queued and future proposals.
func (pr *proposer) close(err error) {
	pr.mu.Lock()
	if pr.closed == nil {
		pr.closed = err
	}
	pr.mu.Unlock()
	pr.stop(err)
}

// stop ends a term. Queued and future proposals are refused unless they may be forwarded.
func (pr *proposer) stop(err error) {
	pr.mu.Lock()
	pr.leading, pr.paused = false, false
	forwarding := pr.closed == nil
	refused := pr.filterQueueLocked(func(p *command.Proposal) bool { return forwarding && pr.mayForward(p) })
	pr.mu.Unlock()
	refuseAll(refused, err)
	pr.Wake()
}

// RefuseQueued refuses the queued proposals for which keep returns false.
func (pr *proposer) RefuseQueued(err error, keep func(*command.Proposal) bool) {
	pr.mu.Lock()
	refused := pr.filterQueueLocked(keep)
	pr.mu.Unlock()
	refuseAll(refused, err)
}

// filterQueueLocked removes and returns the queued proposals for which keep returns false.
func (pr *proposer) filterQueueLocked(keep func(*command.Proposal) bool) (out []*command.Proposal) {
	var kept []*command.Proposal
	pr.queueBytes = 0
	for _, p := range pr.queue {
		if !keep(p) {
			out = append(out, p)
			continue
		}
		kept = append(kept, p)
		pr.queueBytes += len(p.Body)
	}
	pr.queue = kept
	return out
}

func refuseAll(ps []*command.Proposal, err error) {
	for _, p := range ps {
		p.Finish(command.Refused, 0, err)
	}
}

// setPaused holds proposals in the queue, or releases them.
func (pr *proposer) setPaused(on bool) {
	pr.mu.Lock()
	pr.paused = on
	pr.mu.Unlock()
	if !on {
		pr.Wake()
	}
}
