package resp

import (
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// hangupWatcher detects blocked clients that close or half-close their connection. It is also polled before each
// proposal, so that a later push does not give its element to a client that has left. It never reads from a socket, so
// pending input and TLS do not matter.
type hangupWatcher struct {
	count atomic.Int32 // len(blocked), readable without mu

	mu      sync.Mutex
	poller  *netpoll.Poller // nil if the platform has none, or after close
	blocked map[int64]blockedConn
	wg      sync.WaitGroup
}

type blockedConn struct {
	*conn
	prop *command.Proposal // nil for a blocked read or WAIT
}

func (h *hangupWatcher) start(s *Server) {
	p, err := netpoll.New()
	if err != nil {
		s.log.Debug("cannot detect disconnects of blocked clients", "err", err)
		return
	}
	h.mu.Lock()
	h.poller, h.blocked = p, make(map[int64]blockedConn)
	h.mu.Unlock()
	h.wg.Go(func() {
		for p.AwaitEvent() == nil {
			h.poll()
		}
	})
}

func (h *hangupWatcher) close() {
	h.mu.Lock()
	if h.poller != nil {
		_ = h.poller.Close()
		h.poller = nil
	}
	h.mu.Unlock()
	h.wg.Wait()
}

// watch starts to watch a connection. A hang-up unblocks prop.
func (h *hangupWatcher) watch(c *conn, prop *command.Proposal) {
	raw := c.sock
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.poller == nil || raw == nil {
		return
	}
	h.blocked[c.id] = blockedConn{c, prop}
	h.count.Store(int32(len(h.blocked)))
	_ = h.poller.AddHangup(raw, c.id) // This fails only after kill, which also ends c.ctx.
}

func (h *hangupWatcher) unwatch(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, watched := h.blocked[c.id]; !watched || h.poller == nil {
		return
	}
	delete(h.blocked, c.id)
	h.count.Store(int32(len(h.blocked)))
	_ = h.poller.Remove(c.sock)
}

// poll unblocks the clients that have hung up so far.
func (h *hangupWatcher) poll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.poller == nil {
		return
	}
	h.poller.Poll(func(id int64) {
		if b, watched := h.blocked[id]; watched {
			b.shared.hungUp.Store(true)
			if b.prop != nil {
				b.srv.backend.Unblock(b.prop, command.UnblockGone)
			}
			b.wakeBlocked()
		}
	})
}

// end unblocks a client that the server is closing. It does so synchronously, so that the client takes no later
// element.
func (h *hangupWatcher) end(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b, watched := h.blocked[c.id]; watched && b.prop != nil {
		c.srv.backend.Unblock(b.prop, command.UnblockGone)
	}
}
