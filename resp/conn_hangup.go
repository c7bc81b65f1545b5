package resp

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// hangupWatcher detects blocked clients that close or half-close their connection. It is also polled before each
// proposal, so that a later push does not give its element to a client that has left. It never reads from a socket, so
// pending input and TLS do not matter.
type hangupWatcher struct {
	count, departures atomic.Int32 // len(blocked) and len(leaving), readable without mu

	mu      sync.Mutex
	poller  *netpoll.Poller // nil if it could not be made, or after close
	blocked map[int64]blockedConn
	leaving map[int64]departure // by connection
	wg      sync.WaitGroup
}

type blockedConn struct {
	*conn
	prop *command.Proposal // nil for a blocked read or WAIT
	call pendingCall       // of prop
}

// departure is a blocking write whose client has hung up, and which may not have reached the replicated state yet. It
// can be unblocked only once it has, so a write that followed it into the log at once would serve it.
type departure struct {
	keys  [][]byte
	ended chan struct{}
}

func (h *hangupWatcher) start(s *Server) {
	p, err := netpoll.NewForHangups()
	if err != nil {
		s.log.Warn("cannot detect disconnects of blocked clients", "err", err)
		return
	}
	h.mu.Lock()
	h.poller, h.blocked, h.leaving = p, make(map[int64]blockedConn), make(map[int64]departure)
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
	b := blockedConn{conn: c, prop: prop}
	if prop != nil {
		b.call = c.pending[0]
	}
	h.blocked[c.ID()] = b
	h.count.Store(int32(len(h.blocked)))
	_ = h.poller.AddHangup(raw, c.ID()) // This fails only after kill, which also ends c.Ctx.
}

func (h *hangupWatcher) unwatch(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if d, left := h.leaving[c.ID()]; left {
		close(d.ended)
		delete(h.leaving, c.ID())
		h.departures.Store(int32(len(h.leaving)))
	}
	if _, watched := h.blocked[c.ID()]; !watched || h.poller == nil {
		return
	}
	delete(h.blocked, c.ID())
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
			b.Shared.HungUp.Store(true)
			if b.prop != nil {
				b.srv.backend.Unblock(b.prop, command.UnblockGone)
				h.noteDeparture(b)
			}
			b.wakeBlocked()
		}
	})
}

func (h *hangupWatcher) noteDeparture(b blockedConn) {
	d := departure{ended: make(chan struct{})}
	refs, _ := b.call.spec.FindKeys(b.call.args)
	for _, ref := range refs {
		d.keys = append(d.keys, b.call.args[ref.Pos])
	}
	h.leaving[b.ID()] = d
	h.departures.Store(int32(len(h.leaving)))
}

// departuresBefore returns the ends of the departures that a proposal must wait for: those whose keys occur in it.
// Other writes go ahead, so a worker that keeps reconnecting delays only its own queue.
func (h *hangupWatcher) departuresBefore(p *command.Proposal) (ends []chan struct{}) {
	if p.MayBlock {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, d := range h.leaving {
		if slices.ContainsFunc(d.keys, func(key []byte) bool { return bytes.Contains(p.Body, key) }) {
			ends = append(ends, d.ended)
		}
	}
	return ends
}

// proposeAfterDepartures submits each proposal once the waits that it could serve in vain have ended. They do so within
// killTimeout.
func (s *Server) proposeAfterDepartures(ps []*command.Proposal) {
	for _, p := range ps {
		ends := s.hangups.departuresBefore(p)
		if len(ends) == 0 || !s.background(func() {
			for _, ended := range ends {
				<-ended
			}
			s.backend.Propose(p)
		}) {
			s.backend.Propose(p)
		}
	}
}

// end unblocks a client that the server is closing. It does so synchronously, so that the client takes no later
// element.
func (h *hangupWatcher) end(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b, watched := h.blocked[c.ID()]; watched && b.prop != nil {
		c.srv.backend.Unblock(b.prop, command.UnblockGone)
	}
}
