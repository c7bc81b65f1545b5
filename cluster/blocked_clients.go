package cluster

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// blockedCalls holds the proposals of local clients that are blocked in the state machine (engine.BlockedClients).
// Their entry has been applied, and a later entry produces the reply. The outcome is
//
//   - applied, if a write serves the call, or if its timeout, CLIENT UNBLOCK or a new term ends it unserved. All of
//     these go through the log, so every node agrees;
//   - unknown, if this node cannot find out which happened: it lost leadership and did not see the next term, found no
//     leader in time to unblock the call, installed a snapshot, closed or failed.
type blockedCalls struct {
	n *Node

	mu       sync.Mutex
	byWaiter map[uint64]*command.Proposal // by waiter
	remote   map[uint64]*remoteProcess    // by origin; see blocked_remote.go
	queue    []unblockRequest             // not yet proposed
	flushed  chan struct{}                // closed once the last batch of unblocks has completed; may be nil
	served   []*command.Proposal          // served by the current batch of entries; see finish
	wake     chan struct{}                // signals new work

	// flushLock orders flushes. It is a channel because Raft may block the holder, and virtual time does not advance
	// while a goroutine waits for a mutex.
	flushLock chan struct{}
}

type unblockRequest struct {
	waiter uint64
	how    command.UnblockReason
	since  time.Time
}

// stepDownGraceFactor is how long, in multiples of Profile.Suspicion, a former leader waits for the next term to
// unblock its clients, unless the write timeout is longer.
const stepDownGraceFactor = 5

// unblockBatch limits the calls that one entry unblocks.
const unblockBatch = 1000

func newBlockedCalls(n *Node) *blockedCalls {
	return &blockedCalls{
		n: n, byWaiter: make(map[uint64]*command.Proposal), remote: make(map[uint64]*remoteProcess), wake: make(chan struct{}, 1),
		flushLock: make(chan struct{}, 1),
	}
}

// add registers a proposal whose call has blocked. It runs on the apply goroutine.
func (b *blockedCalls) add(waiter uint64, prop *command.Proposal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	prop.Waiter = waiter
	b.byWaiter[waiter] = prop
	if how := prop.Unblock.Load(); how != 0 {
		b.enqueueLocked(waiter, command.UnblockReason(how))
	}
}

// Reply implements engine.BlockedClients.
func (b *blockedCalls) Reply(waiter uint64) command.Reply {
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop := b.byWaiter[waiter]; prop != nil {
		return prop.Reply
	}
	return nil
}

// Served implements engine.BlockedClients.
func (b *blockedCalls) Served(waiter uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop := b.byWaiter[waiter]; prop != nil {
		delete(b.byWaiter, waiter)
		prop.Served.Store(true)
		b.served = append(b.served, prop)
		return
	}
	for _, r := range b.remote {
		delete(r.waiters, waiter)
	}
}

// finish completes the proposals served up to index. A call may block and be served within one batch, so this must run
// after the batch's own entries have completed.
func (b *blockedCalls) finish(index uint64) {
	b.mu.Lock()
	served := b.served
	b.served = nil
	b.mu.Unlock()
	for _, prop := range served {
		prop.Finish(command.Applied, index, nil)
	}
}

// failAll completes blocked proposals with an unknown outcome, except those for which keep returns true.
func (b *blockedCalls) failAll(err error, keep func(waiter uint64, prop *command.Proposal) bool) {
	b.mu.Lock()
	var lost []*command.Proposal
	for waiter, prop := range b.byWaiter {
		if !keep(waiter, prop) {
			lost = append(lost, prop)
			delete(b.byWaiter, waiter)
		}
	}
	b.mu.Unlock()
	for _, prop := range lost {
		prop.Finish(command.Unknown, 0, err)
	}
}

var errRemoved = errors.New("this node was removed from its cluster")

func keepNone(uint64, *command.Proposal) bool { return false }

// Unblock ends a blocking command through the log, now or as soon as it blocks. The proposal completes as usual, and
// may have been served first. If it is already blocked, no write that this leader accepts later can serve it.
func (n *Node) Unblock(prop *command.Proposal, how command.UnblockReason) {
	if prop.Unblock.Swap(uint32(how)) == uint32(how) {
		return
	}
	b := n.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop.Waiter != 0 && b.byWaiter[prop.Waiter] == prop {
		b.enqueueLocked(prop.Waiter, how)
	}
}

func (b *blockedCalls) enqueueLocked(waiter uint64, how command.UnblockReason) {
	b.queue = append(b.queue, unblockRequest{waiter, how, b.n.cfg.Clock.Now()})
	b.signal()
}

func (b *blockedCalls) signal() { trySignal(b.wake) }

// run proposes unblock requests until the node closes.
func (b *blockedCalls) run() {
	for {
		select {
		case <-b.wake:
			b.flush()
			b.watchRemote()
		case <-b.n.closing:
			return
		}
	}
}

// flush submits all queued unblock requests to the log, or to the leader. Entries submitted later follow them in the
// log.
func (b *blockedCalls) flush() {
	b.flushLock <- struct{}{}
	defer func() { <-b.flushLock }()
	for {
		b.mu.Lock()
		batch := slices.Clone(b.queue[:min(len(b.queue), unblockBatch)])
		b.queue = slices.Delete(b.queue, 0, len(batch))
		b.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		var body []byte
		for _, u := range batch {
			body = fsm.AppendUnblock(body, u.waiter, u.how)
		}
		flushed := make(chan struct{})
		b.mu.Lock()
		b.flushed = flushed
		b.mu.Unlock()
		b.n.proposeUnblock(body, func(err error) {
			close(flushed)
			if err != nil {
				b.n.spawn(func() {
					if sleep(cronPeriod, b.n.closing, nil) { // Otherwise Close fails the calls.
						b.retry(batch, err)
					}
				})
			}
		})
	}
}

// awaitFlush waits until the leader has logged the unblock requests sent to it, so that later writes cannot overtake
// them. The wait is short because the leader may be down.
func (b *blockedCalls) awaitFlush() {
	b.mu.Lock()
	flushed := b.flushed
	b.mu.Unlock()
	if flushed != nil {
		sleep(unblockFlushTimeout, flushed, b.n.closing)
	}
}

const unblockFlushTimeout = 100 * time.Millisecond

// retry requeues the failed requests whose calls are still blocked. If no leader was found in time, the proposal
// completes as unknown, but the request stays queued: otherwise the call would consume an element once there is a
// leader again.
func (b *blockedCalls) retry(batch []unblockRequest, err error) {
	batch = slices.DeleteFunc(batch, func(u unblockRequest) bool { return !b.n.machine.IsBlocked(u.waiter) })
	oldest := b.n.cfg.Clock.Now().Add(-b.n.forwardTimeout())
	var lost []*command.Proposal
	b.mu.Lock()
	for _, u := range batch {
		if prop := b.byWaiter[u.waiter]; prop != nil && u.since.Before(oldest) {
			delete(b.byWaiter, u.waiter)
			lost = append(lost, prop)
		}
	}
	b.queue = append(b.queue, batch...)
	b.mu.Unlock()
	b.signal()
	for _, prop := range lost {
		prop.Finish(command.Unknown, 0, err)
	}
}

// proposeUnblock appends an EntryUnblock, through the leader if necessary. It is idempotent. done must not block.
func (n *Node) proposeUnblock(body []byte, done func(error)) {
	if n.Leading() {
		end := n.raft.Apply(n.encodeEntry(fsm.EntryUnblock, body, n.LogTime()), n.opTimeout())
		n.spawn(func() { done(n.wait(end)) })
		return
	}
	leader, known := n.leaderTarget()
	if !known {
		done(command.ErrLeaderUnknown)
		return
	}
	n.cfg.Peers.Go(leader, methodUnblock, body, n.cfg.Clock.Now().Add(callTimeout), func(_ []byte, _ transport.Identity, err error) { done(err) })
}

// handleUnblock validates the body first, because an entry that cannot be applied would stop every node.
func (n *Node) handleUnblock(_ transport.Identity, body []byte) ([]byte, error) {
	if err := fsm.CheckUnblock(body); err != nil {
		return nil, err
	}
	if !n.Leading() {
		return nil, command.ErrNotLeader
	}
	return nil, n.applyRaw(fsm.EntryUnblock, body, n.LogTime())
}

// steppedDown gives the next term some time to unblock this node's clients, then fails those that remain.
func (b *blockedCalls) steppedDown() {
	b.n.spawn(func() {
		sleep(max(stepDownGraceFactor*b.n.cfg.Profile.Suspicion, b.n.cfg.WriteTimeout()), b.n.closing, nil)
		if !b.n.Leading() {
			b.failAll(command.ErrNotLeader, func(_ uint64, prop *command.Proposal) bool { return prop.Forward || prop.Forwarded })
		}
	})
}
