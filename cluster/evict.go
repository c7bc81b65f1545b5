package cluster

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/tick"
)

// evictor enforces maxmemory on the leader by logging the keys to evict (docs/adr/0020). The proposer holds back writes
// meanwhile, so the data exceed the limit by no more than the entries in flight.
type evictor struct {
	n        *Node
	wake     chan struct{}      // signals that the limit may be exceeded
	requests chan chan struct{} // requests a pass; the inner channel is closed after it
}

func newEvictor(n *Node) *evictor {
	return &evictor{n: n, wake: make(chan struct{}, 1), requests: make(chan chan struct{})}
}

func (ev *evictor) signal() { trySignal(ev.wake) }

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

func (ev *evictor) evict() {
	n := ev.n
	evicted := false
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
		evicted = true
	}
	if evicted {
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
