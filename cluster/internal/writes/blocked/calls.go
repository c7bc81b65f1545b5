// Package blocked holds the proposals of local clients that are blocked in the state machine (docs/adr/0017).
// Their entry has been applied, and a later entry produces the reply. The outcome is
//
//   - applied, if a write serves the call, or if its timeout, CLIENT UNBLOCK or a new term ends it unserved. All of
//     these go through the log, so every node agrees;
//   - unknown, if this node cannot find out which happened: it lost leadership and did not see the next term, found no
//     leader in time to unblock the call, installed a snapshot, closed or failed.
//
// Every node calls Calls.Run once. The other methods are safe for concurrent use. Those of engine.BlockedClients run
// under the machine's lock and never block.
package blocked

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node whose clients wait. Any goroutine may call it.
type Host interface {
	// Term returns the period in which the node serves as the leader. It never blocks.
	Term() api.Term
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// Submit hands an entry to Raft. wait returns its index once it is applied.
	Submit(kind fsm.EntryKind, body []byte) (wait func() (uint64, error))
	// NodeOf returns the ID of the node that a process belongs to, or "".
	NodeOf(origin uint64) string
	// IsBlocked reports whether a call waits in the applied state.
	IsBlocked(waiter uint64) bool
	// StoppedApplying reports that the node would not learn of an element that the log gives to one of its clients.
	StoppedApplying() bool
}

// Config configures Calls. All fields are required.
type Config struct {
	Host         Host
	RPC          *peerrpc.Client
	Origin       uint64        // identifies this process in its entries
	Suspicion    time.Duration // api.Profile.Suspicion
	WriteTimeout func() time.Duration
	Clock        api.Clock
	Group        *lifecycle.Group
	Log          *slog.Logger
}

// Calls holds the proposals that are blocked. It implements engine.BlockedClients.
type Calls struct {
	cfg Config

	mu       sync.Mutex
	byWaiter map[uint64]*command.Proposal // by waiter
	orphans  map[uint64]bool              // the calls of this process that still wait although their proposals have ended
	remote   map[uint64]*remoteProcess    // by origin; see remote.go
	queue    []unblockRequest             // not yet proposed
	flushed  chan struct{}                // closed once the last batch of unblocks has completed; may be nil
	served   []*command.Proposal          // served by the current batch of entries; see Finish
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

// New returns Calls that hold no proposal.
func New(cfg Config) *Calls {
	return &Calls{
		cfg: cfg, byWaiter: make(map[uint64]*command.Proposal), remote: make(map[uint64]*remoteProcess),
		orphans: make(map[uint64]bool), wake: make(chan struct{}, 1), flushLock: make(chan struct{}, 1),
	}
}

// Len returns the number of blocked proposals.
func (b *Calls) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.byWaiter)
}

// Holds reports whether a proposal is blocked.
func (b *Calls) Holds(prop *command.Proposal) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byWaiter[prop.Waiter] == prop
}

// Add registers a proposal whose call has blocked. It runs on the apply goroutine.
func (b *Calls) Add(waiter uint64, prop *command.Proposal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	prop.Waiter = waiter
	b.byWaiter[waiter] = prop
	if how := prop.Unblock.Load(); how != 0 {
		b.enqueueLocked(waiter, command.UnblockReason(how))
	}
}

// Reply implements engine.BlockedClients.
func (b *Calls) Reply(waiter uint64) command.Reply {
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop := b.byWaiter[waiter]; prop != nil {
		return prop.Reply
	}
	return nil
}

// Orphaned implements engine.BlockedClients.
func (b *Calls) Orphaned(waiter uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.orphans[waiter]
}

// Served implements engine.BlockedClients.
func (b *Calls) Served(waiter uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop := b.byWaiter[waiter]; prop != nil {
		delete(b.byWaiter, waiter)
		prop.Served.Store(true)
		b.served = append(b.served, prop)
		return
	}
	delete(b.orphans, waiter)
	for _, r := range b.remote {
		delete(r.waiters, waiter)
	}
}

// Finish completes the proposals served up to index. A call may block and be served within one batch, so this must run
// after the batch's own entries have completed.
func (b *Calls) Finish(index uint64) {
	for _, prop := range b.takeServed() {
		prop.Finish(command.Applied, index, nil)
	}
}

// Abandon takes the place of Finish after a batch that clients must not see. It completes the served proposals and the
// blocked proposals with an unknown outcome.
func (b *Calls) Abandon(err error) {
	for _, prop := range b.takeServed() {
		prop.Finish(command.Unknown, 0, err)
	}
	b.FailAll(err)
}

func (b *Calls) takeServed() []*command.Proposal {
	b.mu.Lock()
	defer b.mu.Unlock()
	served := b.served
	b.served = nil
	return served
}

// FailAll completes all blocked proposals with an unknown outcome.
func (b *Calls) FailAll(err error) {
	b.fail(err, func(uint64, *command.Proposal) bool { return false })
}

// StateReplaced completes as unknown the proposals whose calls do not wait in a snapshot that was just installed.
func (b *Calls) StateReplaced(err error) {
	b.fail(err, func(waiter uint64, _ *command.Proposal) bool { return b.cfg.Host.IsBlocked(waiter) })
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.orphans, func(waiter uint64, _ bool) bool { return !b.cfg.Host.IsBlocked(waiter) })
}

// fail completes blocked proposals with an unknown outcome, except those for which keep returns true.
func (b *Calls) fail(err error, keep func(waiter uint64, prop *command.Proposal) bool) {
	b.mu.Lock()
	var lost []*command.Proposal
	for waiter, prop := range b.byWaiter {
		if !keep(waiter, prop) {
			lost = append(lost, prop)
			delete(b.byWaiter, waiter)
			b.orphans[waiter] = true
		}
	}
	b.mu.Unlock()
	for _, prop := range lost {
		prop.Finish(command.Unknown, 0, err)
	}
}

// Unblock ends a blocking command through the log, now or as soon as it blocks. The proposal completes as usual, and
// may have been served first. If it is already blocked, no write that this leader accepts later can serve it.
func (b *Calls) Unblock(prop *command.Proposal, how command.UnblockReason) {
	if prop.Unblock.Swap(uint32(how)) == uint32(how) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if prop.Waiter != 0 && b.byWaiter[prop.Waiter] == prop {
		b.enqueueLocked(prop.Waiter, how)
	}
}

func (b *Calls) enqueueLocked(waiter uint64, how command.UnblockReason) {
	b.queue = append(b.queue, unblockRequest{waiter, how, b.cfg.Clock.Now()})
	b.signal()
}

func (b *Calls) signal() { lifecycle.TrySignal(b.wake) }

// Run proposes unblock requests until the node closes.
func (b *Calls) Run() {
	for {
		select {
		case <-b.wake:
			b.Flush()
			b.watchRemote()
		case <-b.cfg.Group.Closing():
			return
		}
	}
}

// Flush submits all queued unblock requests to the log, or to the leader. Entries submitted later follow them in the
// log.
func (b *Calls) Flush() {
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
		b.proposeUnblock(body, func(err error) {
			close(flushed)
			if err != nil {
				b.cfg.Group.Go(func() {
					if lifecycle.Sleep(tick.Busy, b.cfg.Group.Closing(), nil) { // Otherwise Close fails the calls.
						b.retry(batch, err)
					}
				})
			}
		})
	}
}

// AwaitFlush waits until the leader has logged the unblock requests sent to it, so that later writes cannot overtake
// them. The wait is short because the leader may be down.
func (b *Calls) AwaitFlush() {
	b.mu.Lock()
	flushed := b.flushed
	b.mu.Unlock()
	if flushed != nil {
		lifecycle.Sleep(unblockFlushTimeout, flushed, b.cfg.Group.Closing())
	}
}

const unblockFlushTimeout = 100 * time.Millisecond

// retry requeues the failed requests whose calls are still blocked. If no leader was found in time, the proposal
// completes as unknown, but the request stays queued: otherwise the call would consume an element once there is a
// leader again.
func (b *Calls) retry(batch []unblockRequest, err error) {
	batch = slices.DeleteFunc(batch, func(u unblockRequest) bool { return !b.cfg.Host.IsBlocked(u.waiter) })
	now := b.cfg.Clock.Now()
	var lost []*command.Proposal
	b.mu.Lock()
	for _, u := range batch {
		prop := b.byWaiter[u.waiter]
		if prop != nil && now.Sub(u.since) > cmp.Or(prop.Timeout, forward.Timeout(b.cfg.WriteTimeout())) {
			delete(b.byWaiter, u.waiter)
			b.orphans[u.waiter] = true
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
func (b *Calls) proposeUnblock(body []byte, done func(error)) {
	if b.cfg.Host.Term().Serving() {
		wait := b.cfg.Host.Submit(fsm.EntryUnblock, body)
		b.cfg.Group.Go(func() {
			_, err := wait()
			done(err)
		})
		return
	}
	leader, known := b.cfg.RPC.Leader()
	if !known {
		done(command.ErrLeaderUnknown)
		return
	}
	b.cfg.RPC.Go(leader, peerrpc.MethodUnblock, body, b.cfg.Clock.Now().Add(peerrpc.Timeout),
		func(_ []byte, _ transport.Identity, err error) { done(err) })
}

// HandleUnblock validates the body first, because an entry that cannot be applied would stop every node.
func (b *Calls) HandleUnblock(_ transport.Identity, body []byte) ([]byte, error) {
	if err := fsm.CheckUnblock(body); err != nil {
		return nil, err
	}
	if !b.cfg.Host.Term().Serving() {
		return nil, command.ErrNotLeader
	}
	_, err := b.cfg.Host.Submit(fsm.EntryUnblock, body)()
	return nil, err
}

// SteppedDown gives the next term some time to unblock this node's clients, then fails those that remain.
func (b *Calls) SteppedDown() {
	b.cfg.Group.Go(func() {
		lifecycle.Sleep(max(stepDownGraceFactor*b.cfg.Suspicion, b.cfg.WriteTimeout()), b.cfg.Group.Closing(), nil)
		if !b.cfg.Host.Term().Serving() {
			b.fail(command.ErrNotLeader, func(_ uint64, p *command.Proposal) bool { return p.Forward || p.Forwarded })
		}
	})
}
