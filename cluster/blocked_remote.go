package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// A call blocked on behalf of a follower's client consumes an element even if that follower has died. The leader
// therefore long-polls every process that has blocked clients. It notices a closed connection at once and a partition
// after a timeout, and then unblocks those calls. Clients that are still connected learn that nothing was consumed.

// remoteProcess is the leader's record of a follower process with blocked clients.
type remoteProcess struct {
	waiters map[uint64]struct{}
	watched bool // a goroutine polls the process, and deletes this record when done
}

// presencePeriod is how long a process holds a poll, and presenceTimeout is how late its response may be.
func (n *Node) presencePeriod() time.Duration  { return n.cfg.Profile.Suspicion / 2 }
func (n *Node) presenceTimeout() time.Duration { return 2 * n.cfg.Profile.Suspicion }

// OnRemoteBlocked implements engine.BlockedClients.
func (b *blockedCalls) OnRemoteBlocked(waiter, origin uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case origin == b.n.origin: // the entry arrived after its proposal had completed as unknown
		b.enqueueLocked(waiter, command.UnblockGone)
	case b.n.Leading():
		r := b.remote[origin]
		if r == nil {
			r = &remoteProcess{waiters: make(map[uint64]struct{})}
			b.remote[origin] = r
		}
		r.waiters[waiter] = struct{}{}
		if !r.watched {
			b.signal()
		}
	}
}

// watchRemote starts polling the processes that are not polled yet.
func (b *blockedCalls) watchRemote() {
	l := b.n.serving.Load()
	var begin []uint64
	b.mu.Lock()
	for origin, r := range b.remote {
		switch {
		case r.watched:
		case l == nil: // the next term unblocks all calls
			delete(b.remote, origin)
		default:
			r.watched = true
			begin = append(begin, origin)
		}
	}
	b.mu.Unlock()
	for _, origin := range begin {
		b.n.spawn(func() { b.watch(l, origin) })
	}
}

// watch polls a process for as long as it has blocked clients, and unblocks them if it is gone.
func (b *blockedCalls) watch(l *leaderTerm, origin uint64) {
	for b.n.isPresent(l, origin) {
		b.mu.Lock()
		done := len(b.remote[origin].waiters) == 0
		if done {
			delete(b.remote, origin)
		}
		b.mu.Unlock()
		if done {
			return
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	left := b.remote[origin].waiters
	delete(b.remote, origin)
	if b.n.serving.Load() != l {
		return
	}
	b.n.log.Warn("unblocking the clients of an unreachable node", "node", b.n.dedup.nodeOf(origin), "waits", len(left))
	for waiter := range left {
		b.enqueueLocked(waiter, command.UnblockGone)
	}
}

// isPresent polls a process once. It returns false if the process is gone or the term has ended.
func (n *Node) isPresent(l *leaderTerm, origin uint64) bool {
	deadline := n.cfg.Clock.Now().Add(n.presencePeriod() + n.presenceTimeout())
	for {
		own, err := n.pollPresence(l, origin, deadline)
		switch {
		case n.serving.Load() != l:
			return false
		case err == nil:
			return own == origin
		case errors.As(err, new(*transport.RemoteError)), errors.Is(err, transport.ErrBusy): // alive, but older or busy
			return sleep(n.presencePeriod(), l.done, nil)
		case !transport.NeverSent(err) || !n.cfg.Clock.Now().Before(deadline):
			return false
		}
		if !sleep(forwardRetry, l.done, nil) { // the transport is still connecting
			return false
		}
	}
}

// pollPresence returns the current origin of the node that origin belonged to.
func (n *Node) pollPresence(l *leaderTerm, origin uint64, deadline time.Time) (uint64, error) {
	var own uint64
	var err error
	server, ok := n.server(n.dedup.nodeOf(origin))
	if !ok {
		return 0, nil // it was removed
	}
	done := make(chan struct{})
	n.cfg.Peers.Go(n.target(server), methodPresence, binary.LittleEndian.AppendUint64(nil, origin), deadline,
		func(resp []byte, _ transport.Identity, cerr error) {
			if err = cerr; err == nil && len(resp) == 8 {
				own = binary.LittleEndian.Uint64(resp)
			}
			close(done)
		})
	select {
	case <-done:
		return own, err
	case <-l.done:
		return 0, command.ErrNotLeader
	}
}

// handlePresence holds a poll for presencePeriod. It responds early if the poll is for another process or the node
// closes.
func (n *Node) handlePresence(_ transport.Identity, req []byte) ([]byte, error) {
	if len(req) != 8 {
		return nil, errMalformed
	}
	own := n.origin
	if binary.LittleEndian.Uint64(req) == own && !n.sleep(context.Background(), n.presencePeriod()) {
		own = 0
	}
	return binary.LittleEndian.AppendUint64(nil, own), nil
}
