package simtest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/transport"
)

var (
	errTimeout = fmt.Errorf("simulated network: %w", transport.ErrTimeout)
	errRefused = fmt.Errorf("simulated network: %w", transport.ErrDial)
	errLost    = fmt.Errorf("simulated network: %w", transport.ErrLost)
	errStopped = fmt.Errorf("simulated network: %w", transport.ErrClosed)
)

const delayMinDefault, delayMaxDefault = 200 * time.Microsecond, 2 * time.Millisecond

// Network carries the messages of one Sim. Safe for concurrent use.
type Network struct {
	mu                 sync.Mutex
	rng                *rand.Rand
	listeners          map[string]*endpoint // by address
	cuts               map[link]bool
	rejected           map[link]bool // cuts at which a probe fails at once
	delayMin, delayMax time.Duration
	slow               map[link]time.Duration // added to the delay
	rate               int                    // bytes per second on each connection; 0 means unlimited
	loss, duplicates   float64

	checker *checker
	wg      sync.WaitGroup
}

// link is one direction between two nodes, by their ids.
type link struct{ from, to string }

func newNetwork(seed uint64, l *checker) *Network {
	w := &Network{
		checker: l, slow: make(map[link]time.Duration),
		rng: rand.New(rand.NewPCG(seed, 1)), listeners: make(map[string]*endpoint), cuts: make(map[link]bool),
		rejected: make(map[link]bool),
		delayMin: delayMinDefault, delayMax: delayMaxDefault,
	}
	w.wg.Add(1) // released by close, so that an Add from zero never races with Wait
	return w
}

// SetDelay sets the range of every message's delay.
func (w *Network) SetDelay(least, most time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.delayMin, w.delayMax = least, most
}

// SetRate limits the bytes of log entries per second on each connection. Zero removes the limit.
func (w *Network) SetRate(bytes int) { store(&w.mu, &w.rate, bytes) }

// transferTime returns the time to send bytes on one connection, excluding the delay.
func (w *Network) transferTime(bytes int) time.Duration {
	return timeOf(bytes, load(&w.mu, &w.rate))
}

// timeOf returns the time to transfer bytes at rate bytes per second. A rate of 0 is unlimited.
func timeOf(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(rate)
}

// SetLoss sets the share of messages that get lost (0 to 1).
func (w *Network) SetLoss(share float64) { store(&w.mu, &w.loss, share) }

// SetLinkDelay adds to the delay of every message from one node to another.
func (w *Network) SetLinkDelay(from, to string, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slow[link{from, to}] = d
}

// SetDuplicates sets the share of requests that are delivered twice (0 to 1).
func (w *Network) SetDuplicates(share float64) { store(&w.mu, &w.duplicates, share) }

// duplicateDelayMax is how late a duplicate may arrive. It models a request queued in the socket of a hung process.
const duplicateDelayMax = 3 * time.Second

// shouldDuplicate decides whether a request arrives a second time, and how long after the first.
func (w *Network) shouldDuplicate() (late time.Duration, yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.duplicates == 0 || w.rng.Float64() >= w.duplicates {
		return 0, false
	}
	late = time.Duration(w.rng.Int64N(int64(duplicateDelayMax)))
	if w.rng.IntN(2) == 0 {
		late /= 1000 // half of the duplicates race with the original
	}
	return late, true
}

// deliverDuplicate calls f after late, unless the receiver stops first.
func (w *Network) deliverDuplicate(to *endpoint, late time.Duration, f func()) {
	w.checker.count(func(c *Counts) { c.Duplicates++ })
	w.spawn(func() {
		if sleep(late, nil, to.stopped) == nil {
			f()
		}
	})
}

// CutOneWay drops every message from one node to another.
func (w *Network) CutOneWay(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cuts[link{from, to}] = true
}

// Cut drops every message between two nodes.
func (w *Network) Cut(a, b string) {
	w.CutOneWay(a, b)
	w.CutOneWay(b, a)
}

// Reject is like Cut, but with resets, so that each node takes the other for dead at once.
func (w *Network) Reject(a, b string) {
	w.Cut(a, b)
	w.mu.Lock()
	w.rejected[link{a, b}], w.rejected[link{b, a}] = true, true
	all := slices.Collect(maps.Values(w.listeners))
	w.mu.Unlock()
	for _, e := range all {
		if f, other := e.onGone.Load(), map[string]string{a: b, b: a}[e.id]; f != nil && other != "" {
			(*f)(other)
		}
	}
}

func (w *Network) isRejected(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rejected[link{from, to}]
}

// Partition cuts all links between different groups and leaves other links unchanged.
func (w *Network) Partition(groups ...[]string) {
	for i, g := range groups {
		for _, h := range groups[i+1:] {
			for _, a := range g {
				for _, b := range h {
					w.Cut(a, b)
				}
			}
		}
	}
}

// Heal removes all cuts and the delays of single links.
func (w *Network) Heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
	clear(w.rejected)
	clear(w.slow)
}

// spawn starts a goroutine that close waits for.
func (w *Network) spawn(f func()) { w.wg.Go(f) }

func (w *Network) close() {
	w.wg.Done()
	w.wg.Wait()
}

func (w *Network) sampleLink(on link) (delay time.Duration, lost bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delay = w.delayMin + w.slow[on]
	if spread := int64(w.delayMax - w.delayMin); spread > 0 {
		delay += time.Duration(w.rng.Int64N(spread))
	}
	return delay, w.loss > 0 && w.rng.Float64() < w.loss
}

func (w *Network) isCut(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cuts[link{from, to}]
}

func (w *Network) listener(addr string) *endpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.listeners[addr]
}

// transmit blocks until a message has crossed a link or, if it is lost, until limit fires. The delay counts from
// sentAt, so that pipelined messages overlap on the wire.
func (w *Network) transmit(from, to *endpoint, sentAt time.Time, limit <-chan time.Time) error {
	delay, lost := w.sampleLink(link{from.id, to.id})
	if !lost && !w.isCut(from.id, to.id) {
		if err := sleep(max(0, delay-time.Since(sentAt)), limit, from.stopped); err != nil {
			return err
		}
		if !w.isCut(from.id, to.id) {
			return nil
		}
	}
	return sleep(-1, limit, from.stopped)
}

// sleep waits for d, or forever if d is negative. It fails if limit or stop fires first.
func sleep(d time.Duration, limit <-chan time.Time, stop <-chan struct{}) error {
	var over <-chan time.Time
	if d >= 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-over:
		return nil
	case <-limit:
		return errTimeout
	case <-stop:
		return errStopped
	}
}

// endpoint is one process on the network.
type endpoint struct {
	net      *Network
	checker  *checker // of its cluster
	disk     *Disk
	id, addr string
	identity func() transport.Identity
	verify   func(peer transport.Identity) error
	book     raft.ServerAddressProvider
	timeout  time.Duration
	clock    *Clock
	outer    *endpoint // the same process on the network between shards, or nil
	// installing counts the snapshots being installed, during which the log is meaningless. heartbeats, if set, is
	// raft's heartbeat fast path, which the real transport disables.
	installing atomic.Int32
	heartbeats atomic.Pointer[func(raft.RPC)]
	handler    atomic.Pointer[func(raft.RPC)]
	onGone     atomic.Pointer[func(id string)]
	roster     atomic.Pointer[func(raft.ServerID) (instance string, member bool)]
	depth      atomic.Int64 // of its pipelines; 0 means unlimited
	released   atomic.Bool  // its raft is shutting down

	lastTimeoutNow atomic.Pointer[raft.TimeoutNowRequest] // the last one that it has sent

	connections map[*endpoint]chan struct{} // guarded by net.mu; see connection

	consumer    chan raft.RPC
	handlerSet  chan struct{} // closed by SetHandler
	stopped     chan struct{} // closed when the process ends
	stopOnce    sync.Once
	raftStopped chan struct{} // closed when its raft ends
	raftOnce    sync.Once

	handlersMu sync.Mutex
	handlers   map[byte]handler
}

type handler func(peer transport.Identity, req []byte) ([]byte, error)

func (w *Network) listen(e *endpoint) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.listeners[e.addr] != nil {
		return fmt.Errorf("simulated network: address %s is in use", e.addr)
	}
	e.net, e.consumer, e.handlerSet = w, make(chan raft.RPC), make(chan struct{})
	e.stopped, e.raftStopped = make(chan struct{}), make(chan struct{})
	e.handlers, e.connections = make(map[byte]handler), make(map[*endpoint]chan struct{})
	w.listeners[e.addr] = e
	return nil
}

// stop removes the process from the network. Peers are notified as if the kernel had closed its connections.
func (e *endpoint) stop() {
	e.stopOnce.Do(func() {
		e.net.mu.Lock()
		if e.net.listeners[e.addr] == e {
			delete(e.net.listeners, e.addr)
		}
		others := slices.Collect(maps.Values(e.net.listeners))
		for peer := range e.connections { // so that the process can be collected
			delete(peer.connections, e)
		}
		e.net.mu.Unlock()
		close(e.stopped)
		if e.outer != nil {
			e.outer.stop()
		}
		for _, o := range others {
			e.net.spawn(func() {
				delay, lost := e.net.sampleLink(link{e.id, o.id})
				if f := o.onGone.Load(); f != nil && !lost && !e.net.isCut(e.id, o.id) && sleep(delay, nil, o.stopped) == nil {
					(*f)(e.id)
				}
			})
		}
	})
}

func (e *endpoint) isStopped() bool { return isClosed(e.stopped) }

// dial carries a request to the process at the target's address and performs the checks of a handshake.
func (e *endpoint) dial(target transport.Target, sentAt time.Time, limit <-chan time.Time) (*endpoint, error) {
	if e.isStopped() {
		return nil, errStopped
	}
	to := e.net.listener(target.Addr)
	if to == nil {
		delay, _ := e.net.sampleLink(link{})
		if err := sleep(delay, limit, e.stopped); err != nil {
			return nil, err
		}
		return nil, errRefused
	}
	if err := e.net.transmit(e, to, sentAt, limit); err != nil {
		return nil, err
	}
	if to.isStopped() {
		return nil, errRefused
	}
	peer := to.identity()
	peer.DialedAt = target.Addr
	refusal, own := to.verify(e.identity()), e.verify(peer) // both sides always verify
	if errors.Is(own, transport.ErrCopy) {                  // Only the copy itself gets that error.
		own = fmt.Errorf("%w: %v", transport.ErrRefused, own)
	}
	if err := errors.Join(refusal, own); err != nil {
		return nil, fmt.Errorf("%w: %w", errRefused, err)
	}
	if target.NodeID != "" && target.NodeID != peer.NodeID || target.Instance != "" && target.Instance != peer.Instance {
		return nil, fmt.Errorf("%w: %s answers at %s", errRefused, peer.NodeID, target)
	}
	return to, nil
}
