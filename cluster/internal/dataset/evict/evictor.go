// Package evict enforces maxmemory on the leader by logging the keys to evict (docs/adr/0020).
//
// One entry usually suffices, and writes wait for it. If it does not, as when the limit was lowered, they go on under a
// ceiling that begins at the size of the data and only falls. Every node calls Evictor.Run once, which does all the
// evicting. The other methods are safe for concurrent use.
package evict

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Host is the node that evicts.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// LogTime returns the timestamp for an entry, in Unix milliseconds.
	LogTime() int64
	// AppendAt logs an entry and waits until it is applied.
	AppendAt(kind fsm.EntryKind, body []byte, stamp int64) error
	// MadeRoom is called after each entry and when the cache is indexed, so that the writes that wait can go on.
	// It must not block.
	MadeRoom()
}

// Config configures an Evictor. All fields are required.
type Config struct {
	Host    Host
	Machine *fsm.Machine
	Group   *lifecycle.Group
	Log     *slog.Logger
	Entropy func() uint64
	// Databases is the setting by which a rule of the cache is checked.
	Databases int
}

// Evictor enforces maxmemory.
type Evictor struct {
	cfg      Config
	limit    atomic.Int64       // in bytes, or 0
	hasCache atomic.Bool        // whether the settings name a cache
	byUse    atomic.Bool        // see GoesByUse
	wake     chan struct{}      // signals that the limit may be exceeded
	requests chan chan struct{} // requests a pass; the inner channel is closed after it
	ceiling  atomic.Int64       // in bytes; 0 until a pass has applied its first entry

	mu   sync.Mutex          // orders the changes of the settings in effect, and guards the fields below
	own  fsm.Eviction        // the node's settings
	kept keptsettings.Values // those in the log, which take precedence
}

// New returns an Evictor whose node has the limit and policy e. It must be called before the machine applies an entry,
// so that a cluster that keeps its settings in the log never evicts by the node's (docs/adr/0093).
func New(cfg Config, e fsm.Eviction) *Evictor {
	ev := &Evictor{cfg: cfg, wake: make(chan struct{}, 1), requests: make(chan chan struct{}), own: e}
	cfg.Machine.OnKeptSettings(ev.followLog)
	return ev
}

func (ev *Evictor) followLog(state *keptsettings.State) {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	wasKept := ev.kept != nil
	ev.kept = nil
	if state != nil {
		ev.kept = state.Values
	}
	ev.putIntoEffect()
	if wasKept || state != nil {
		ev.Signal()
		ev.cfg.Host.MadeRoom() // The writes that wait may fit under the new limit.
	}
}

// putIntoEffect needs mu.
func (ev *Evictor) putIntoEffect() {
	e := fsm.EvictionOf(ev.own, ev.kept)
	// A doubtful word may be a misspelled protection, so the other words of its rule are not safe either.
	if len(e.Cache.Doubts(ev.cfg.Databases)) > 0 {
		e.Cache = nil
	}
	ev.cfg.Machine.SetEviction(e)
	ev.hasCache.Store(e.Cache != nil)
	ev.limit.Store(e.Limit)
	by := e.Policy.By()
	ev.byUse.Store(e.Limit > 0 && (e.Cache != nil || by == engine.EvictLRU || by == engine.EvictLFU))
}

// GoesByUse reports whether keys are evicted by how recently or how often they were used.
func (ev *Evictor) GoesByUse() bool { return ev.byUse.Load() }

// Limit returns the memory limit in bytes, or 0 if there is none.
func (ev *Evictor) Limit() int64 { return ev.limit.Load() }

// Signal reports that the limit may be exceeded. It never blocks.
func (ev *Evictor) Signal() { lifecycle.TrySignal(ev.wake) }

// Admits reports whether an entry may be proposed while the data exceed the limit. One at a time may, so that the data
// exceed the ceiling by no more than that.
func (ev *Evictor) Admits(inflight int) bool {
	return inflight == 0 && ev.cfg.Machine.Memory() < ev.ceiling.Load()
}

// Run evicts on demand, and periodically to cover elections and failed entries.
func (ev *Evictor) Run() {
	for {
		var done chan struct{}
		var retry <-chan time.Time
		if ev.Limit() > 0 || ev.hasCache.Load() { // A change of either wakes this loop.
			retry = tick.After(tick.Busy)
		}
		select {
		case done = <-ev.requests:
		case <-ev.wake:
		case <-retry:
		case <-ev.cfg.Group.Closing():
			return
		}
		ev.indexCache()
		ev.evict()
		if done != nil {
			close(done)
		}
	}
}

// indexStepsMax is how many steps of indexing precede a pass. They give it enough keys to choose from, and delay it by
// some milliseconds.
const indexStepsMax = 64

// indexCache goes on with the search for the keys of the cache. Followers search too, so that they are ready to lead.
func (ev *Evictor) indexCache() {
	m := ev.cfg.Machine
	if !m.CacheSize().Counting {
		return
	}
	for range indexStepsMax {
		m.IndexCache()
		if !m.CacheSize().Counting {
			ev.cfg.Host.MadeRoom() // If there is no such key, the writes that wait must now be refused.
			return
		}
		runtime.Gosched()
	}
	ev.Signal()
}

// ceilingDivisor sets the share of the room below the ceiling that each entry takes away. Writes may fill the rest.
const ceilingDivisor = 4

// evict runs one pass, which lasts until the data fit.
func (ev *Evictor) evict() {
	defer ev.ceiling.Store(0)
	ceiling := ev.cfg.Machine.Memory()
	for ev.cfg.Host.Leading() {
		stamp := ev.cfg.Host.LogTime()
		victims := ev.cfg.Machine.EvictionCandidates(stamp, ev.cfg.Entropy())
		if len(victims) == 0 {
			break
		}
		if err := ev.cfg.Host.AppendAt(fsm.EntryEvict, victims, stamp); err != nil {
			ev.cfg.Log.Debug("keys could not be evicted yet", "err", err)
			return
		}
		ceiling -= max(ceiling-ev.cfg.Machine.Memory(), 0) / ceilingDivisor
		ev.ceiling.Store(ceiling)
		ev.cfg.Host.MadeRoom()
	}
}

// setTimeout is how long Set waits for a new limit to be met.
const setTimeout = time.Second

// Set changes the node's memory limit and policy. It returns once the data fit, or after setTimeout.
func (ev *Evictor) Set(e fsm.Eviction) {
	ev.mu.Lock()
	ev.own = e
	ev.putIntoEffect()
	ev.mu.Unlock()
	ev.AwaitPass()
}

// AwaitPass returns once the data fit the settings in effect, or after setTimeout.
func (ev *Evictor) AwaitPass() {
	timeout := time.NewTimer(setTimeout)
	defer timeout.Stop()
	done := make(chan struct{})
	select {
	case ev.requests <- done:
	case <-timeout.C:
		return
	case <-ev.cfg.Group.Closing():
		return
	}
	select {
	case <-done:
	case <-timeout.C:
	case <-ev.cfg.Group.Closing():
	}
}
