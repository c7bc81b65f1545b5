// Package hangup detects blocked clients that close or half-close their connection, and keeps later writes from giving
// their elements to those clients. It sees a hang-up behind pending input too.
//
// The owner calls Start and Close once each. Any goroutine may call the other methods, also before and after those.
package hangup

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// Backend is the replicated log. resp.Backend describes the methods.
type Backend interface {
	Propose(p ...*command.Proposal)
	Unblock(p *command.Proposal, how command.UnblockReason)
}

// Client is a blocked client.
type Client struct {
	ID     int64
	Socket syscall.RawConn // A client can be watched if it has a Socket or a Stream.
	Stream *streams.Client
	// Probe, if not nil, is asked whenever input arrives. A client with TLS can hang up and keep its socket open.
	Probe func() caller.Presence
	// HungUp is set when the client hangs up. Wake is called once its write has been asked to end, and must not block.
	HungUp *atomic.Bool
	Wake   func()
	// Write is the proposal of the call Spec with Args. It is nil for a blocked read or WAIT.
	Write *command.Proposal
	Spec  *command.Spec
	Args  [][]byte
}

// departure is a blocking write whose client is gone or dismissed, and which may not have reached the replicated state
// yet. It can be unblocked only once it has, so a write that followed it into the log at once would serve it.
type departure struct {
	keys  [][]byte
	ended chan struct{}
}

// Watcher watches the blocked clients of a node.
type Watcher struct {
	backend    Backend
	background func(func()) bool

	count, departures atomic.Int32 // len(blocked) and len(leaving), readable without mu

	mu      sync.Mutex
	poller  *netpoll.Poller // nil unless started, and after Close
	blocked map[int64]Client
	leaving map[int64]departure // by client
	shared  map[*mux.Conn]*sharedConn
	wg      sync.WaitGroup
}

// NewWatcher returns a Watcher that has not started. background runs a function on a goroutine, or returns false.
func NewWatcher(b Backend, background func(func()) bool) *Watcher {
	return &Watcher{
		backend: b, background: background, blocked: map[int64]Client{},
		leaving: map[int64]departure{}, shared: map[*mux.Conn]*sharedConn{},
	}
}

// Start begins to watch. After an error the Watcher still works, but sees only the hang-ups of streams.
func (h *Watcher) Start() error {
	p, err := netpoll.NewForHangups()
	if err != nil {
		return err
	}
	h.mu.Lock()
	h.poller = p
	h.mu.Unlock()
	h.wg.Go(func() {
		for p.AwaitEvent() == nil {
			h.poll()
		}
	})
	return nil
}

// Close stops watching.
func (h *Watcher) Close() {
	h.mu.Lock()
	if h.poller != nil {
		_ = h.poller.Close()
		h.poller = nil
	}
	h.mu.Unlock()
	h.wg.Wait()
}

// Watch starts to watch a client.
func (h *Watcher) Watch(c Client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c.Stream == nil && (h.poller == nil || c.Socket == nil) {
		return
	}
	h.blocked[c.ID] = c
	h.count.Store(int32(len(h.blocked)))
	if c.Stream != nil {
		h.watchStream(c)
		return
	}
	// Adding fails only if the client was killed, which also ends its wait.
	if c.Probe == nil {
		_ = h.poller.AddHangup(c.Socket, c.ID)
		return
	}
	_ = h.poller.Add(c.Socket, c.ID)
	h.onEvent(c.ID) // The hang-up may have left the socket together with the command.
}

// Unwatch must be called when a client's wait has ended.
func (h *Watcher) Unwatch(id int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if d, left := h.leaving[id]; left {
		close(d.ended)
		delete(h.leaving, id)
		h.departures.Store(int32(len(h.leaving)))
	}
	c, watched := h.blocked[id]
	if !watched {
		return
	}
	delete(h.blocked, id)
	h.count.Store(int32(len(h.blocked)))
	if c.Stream != nil {
		h.unwatchStream(c)
	} else if h.poller != nil {
		_ = h.poller.Remove(c.Socket)
	}
}

// Dismiss unblocks a client that the server is closing. It does so synchronously, so that the client takes no later
// element.
func (h *Watcher) Dismiss(id int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.blocked[id]; c.Write != nil {
		h.depart(c)
	}
}

// Poll unblocks the clients that have hung up so far.
func (h *Watcher) Poll() {
	if h.count.Load() > 0 {
		h.pollStreams()
		h.poll()
	}
}

func (h *Watcher) poll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.poller == nil {
		return
	}
	h.poller.Poll(h.onEvent)
}

// onEvent unblocks a client if the event of its socket is a hang-up.
func (h *Watcher) onEvent(id int64) {
	c, watched := h.blocked[id]
	if !watched {
		return
	}
	if c.Probe != nil {
		if c.Probe() == caller.Present {
			return
		}
		_ = h.poller.Remove(c.Socket) // A hang-up is reported once.
	}
	c.HungUp.Store(true)
	if c.Write != nil {
		h.depart(c)
	}
	c.Wake()
}

// depart asks for the end of a client's blocking write, and makes later writes to its keys wait for that.
func (h *Watcher) depart(c Client) {
	h.backend.Unblock(c.Write, command.UnblockGone)
	if _, left := h.leaving[c.ID]; left { // A client can be dismissed and hang up too.
		return
	}
	d := departure{ended: make(chan struct{})}
	refs, _ := c.Spec.FindKeys(c.Args)
	for _, ref := range refs {
		d.keys = append(d.keys, c.Args[ref.Pos])
	}
	h.leaving[c.ID] = d
	h.departures.Store(int32(len(h.leaving)))
}

// Propose submits each proposal once the waits that it could serve in vain have ended. It does not wait for that.
func (h *Watcher) Propose(ps ...*command.Proposal) {
	h.Poll()
	if h.departures.Load() == 0 {
		h.backend.Propose(ps...)
		return
	}
	for _, p := range ps {
		ends := h.departuresBefore(p)
		if len(ends) == 0 || !h.background(func() {
			for _, ended := range ends {
				<-ended
			}
			h.backend.Propose(p)
		}) {
			h.backend.Propose(p)
		}
	}
}

// departuresBefore returns the ends of the departures that a proposal must wait for: those whose keys occur in it.
// Other writes go ahead, so a worker that keeps reconnecting delays only its own queue.
func (h *Watcher) departuresBefore(p *command.Proposal) (ends []chan struct{}) {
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
