package cluster

import (
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// evictor enforces maxmemory on the leader by logging the keys to evict (docs/adr/0020). One entry usually
// suffices, and writes wait for it. If it does not, as when the limit was lowered, they go on under a ceiling that
// begins at the size of the data and only falls.
type evictor struct {
	n        *Node
	wake     chan struct{}      // signals that the limit may be exceeded
	requests chan chan struct{} // requests a pass; the inner channel is closed after it
	ceiling  atomic.Int64       // in bytes; 0 until a pass has applied its first entry
}

func newEvictor(n *Node) *evictor {
	return &evictor{n: n, wake: make(chan struct{}, 1), requests: make(chan chan struct{})}
}

func (ev *evictor) signal() { trySignal(ev.wake) }

// admits reports whether an entry may be proposed while the data exceed the limit. One at a time may, so that the data
// exceed the ceiling by no more than that.
func (ev *evictor) admits(inflight int) bool {
	return inflight == 0 && ev.n.machine.Memory() < ev.ceiling.Load()
}

// run evicts on demand, and periodically to cover elections and failed entries.
func (ev *evictor) run() {
	for {
		var done chan struct{}
		var retry <-chan time.Time
		if ev.n.MaxMemory() > 0 { // SetEviction sends a request when the limit changes.
			retry = tick.After(cronPeriod)
		}
		select {
		case done = <-ev.requests:
		case <-ev.wake:
		case <-retry:
		case <-ev.n.closing:
			return
		}
		ev.evict()
		if done != nil {
			close(done)
		}
	}
}

// ceilingDivisor sets the share of the room below the ceiling that each entry takes away. Writes may fill the rest.
const ceilingDivisor = 4

// evict runs one pass, which lasts until the data fit.
func (ev *evictor) evict() {
	n := ev.n
	defer ev.ceiling.Store(0)
	ceiling := n.machine.Memory()
	for n.Leading() {
		stamp := n.LogTime()
		victims := n.machine.EvictionCandidates(stamp, n.cfg.Entropy())
		if len(victims) == 0 {
			break
		}
		if err := n.applyRaw(fsm.EntryEvict, victims, stamp); err != nil {
			n.log.Debug("keys could not be evicted yet", "err", err)
			return
		}
		ceiling -= max(ceiling-n.machine.Memory(), 0) / ceilingDivisor
		ev.ceiling.Store(ceiling)
		n.proposer.restartTimeouts(n.cfg.Clock.Now()) // The cluster commits, so writes have only waited for room.
		n.proposer.signal()
	}
}

// evictTimeout is how long SetEviction waits for a new limit to be met.
const evictTimeout = time.Second

// SetEviction changes the memory limit and policy. It returns once the data fit, or after evictTimeout.
func (n *Node) SetEviction(e fsm.Eviction) {
	n.machine.SetEviction(e)
	n.maxMemory.Store(e.Limit)
	defer n.proposer.signal() // release the writes that were held back
	timeout := time.NewTimer(evictTimeout)
	defer timeout.Stop()
	done := make(chan struct{})
	select {
	case n.evictor.requests <- done:
	case <-timeout.C:
		return
	case <-n.closing:
		return
	}
	select {
	case <-done:
	case <-timeout.C:
	case <-n.closing:
	}
}
