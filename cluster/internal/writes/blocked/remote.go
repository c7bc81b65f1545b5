package blocked

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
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
func (b *Calls) presencePeriod() time.Duration  { return b.cfg.Suspicion / 2 }
func (b *Calls) presenceTimeout() time.Duration { return 2 * b.cfg.Suspicion }

// OnRemoteBlocked implements engine.BlockedClients.
func (b *Calls) OnRemoteBlocked(waiter, origin uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case origin == b.cfg.Origin: // the entry arrived after its proposal had completed as unknown
		b.orphans[waiter] = true
		b.enqueueLocked(waiter, command.UnblockGone)
	case b.cfg.Host.Term().Serving():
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
func (b *Calls) watchRemote() {
	term := b.cfg.Host.Term()
	var begin []uint64
	b.mu.Lock()
	for origin, r := range b.remote {
		switch {
		case r.watched:
		case !term.Serving(): // the next term unblocks all calls
			delete(b.remote, origin)
		default:
			r.watched = true
			begin = append(begin, origin)
		}
	}
	b.mu.Unlock()
	for _, origin := range begin {
		b.cfg.Group.Go(func() { b.watch(term, origin) })
	}
}

// watch polls a process for as long as it has blocked clients, and unblocks them if it is gone.
func (b *Calls) watch(term api.Term, origin uint64) {
	for b.isPresent(term, origin) {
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
	if b.cfg.Host.Term() != term {
		return
	}
	b.cfg.Log.Warn("unblocking the clients of an unreachable node",
		"node", b.cfg.Host.NodeOf(origin), "waits", len(left))
	for waiter := range left {
		b.enqueueLocked(waiter, command.UnblockGone)
	}
}

// UnblockNode ends the waits of another node's clients without an element, and waits until that is applied here or ctx
// has ended. Only the leader may call it.
func (b *Calls) UnblockNode(ctx context.Context, id string) {
	b.mu.Lock()
	origins := slices.Collect(maps.Keys(b.remote))
	b.mu.Unlock()
	origins = slices.DeleteFunc(origins, func(origin uint64) bool { return b.cfg.Host.NodeOf(origin) != id })
	if len(origins) == 0 {
		return
	}
	b.mu.Lock()
	for origin, r := range b.remote {
		if slices.Contains(origins, origin) {
			for waiter := range r.waiters {
				b.enqueueLocked(waiter, command.UnblockGone)
			}
		}
	}
	b.mu.Unlock()
	for b.hasWaitersOf(origins) && b.cfg.Group.Sleep(ctx, forward.Retry) {
	}
}

func (b *Calls) hasWaitersOf(origins []uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(origins, func(origin uint64) bool {
		r := b.remote[origin]
		return r != nil && len(r.waiters) > 0
	})
}

// isPresent polls a process once. It returns false if the process is gone or the term has ended.
func (b *Calls) isPresent(term api.Term, origin uint64) bool {
	deadline := b.cfg.Clock.Now().Add(b.presencePeriod() + b.presenceTimeout())
	for {
		own, err := b.pollPresence(term, origin, deadline)
		switch {
		case b.cfg.Host.Term() != term:
			return false
		case err == nil:
			return own == origin
		case errors.As(err, new(*transport.RemoteError)), errors.Is(err, transport.ErrBusy):
			// It is alive, but older or busy.
			return lifecycle.Sleep(b.presencePeriod(), term.Ended, nil)
		case !transport.NeverSent(err) || !b.cfg.Clock.Now().Before(deadline):
			return false
		}
		if !lifecycle.Sleep(forward.Retry, term.Ended, nil) { // the transport is still connecting
			return false
		}
	}
}

// pollPresence returns the current origin of the node that origin belonged to.
func (b *Calls) pollPresence(term api.Term, origin uint64, deadline time.Time) (uint64, error) {
	var own uint64
	var err error
	server, ok := api.FindServer(b.cfg.Host.Servers(), b.cfg.Host.NodeOf(origin))
	if !ok {
		return 0, nil // it was removed
	}
	done, req := make(chan struct{}), binary.LittleEndian.AppendUint64(nil, origin)
	b.cfg.RPC.Go(b.cfg.RPC.Target(server), peerrpc.MethodPresence, req, deadline,
		func(resp []byte, _ transport.Identity, cerr error) {
			if err = cerr; err == nil && len(resp) == 8 {
				own = binary.LittleEndian.Uint64(resp)
			}
			close(done)
		})
	select {
	case <-done:
		return own, err
	case <-term.Ended:
		return 0, command.ErrNotLeader
	}
}

// HandlePresence holds a poll for presencePeriod. It responds early if the poll is for another process or the node
// closes. A node that has stopped applying the log reports itself absent, so that jobs go to other nodes' workers.
func (b *Calls) HandlePresence(_ transport.Identity, req []byte) ([]byte, error) {
	if len(req) != 8 {
		return nil, peerrpc.ErrMalformed
	}
	own := b.cfg.Origin
	if binary.LittleEndian.Uint64(req) == own && !b.cfg.Group.Sleep(context.Background(), b.presencePeriod()) {
		own = 0
	}
	if b.cfg.Host.StoppedApplying() {
		own = 0
	}
	return binary.LittleEndian.AppendUint64(nil, own), nil
}
