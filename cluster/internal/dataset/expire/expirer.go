// Package expire removes expired keys through the log, and moves log time for the reads that must not see them
// (docs/adr/0007). Only the leader does either. An Expirer is safe for concurrent use.
package expire

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// batchKeys limits the keys that one entry expires, and thus how long it holds the machine's lock.
	batchKeys = 2000
	// While clients write, an entry expires only busyKeys, and as many more for each catchUpStep that the cycle has
	// run. So a burst hardly delays their writes, and a backlog cannot last.
	busyKeys    = 128
	catchUpStep = 2 * time.Second
)

// Host is the node that expires keys.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// LogTime returns the timestamp for an entry, in Unix milliseconds.
	LogTime() int64
	// AppendAt logs an entry and waits until it is applied. Its error is one for api.OutcomeOf.
	AppendAt(kind fsm.EntryKind, body []byte, stamp int64) error
}

// Expirer logs the passing of time.
type Expirer struct {
	host    Host
	machine *fsm.Machine
	group   *lifecycle.Group

	off       atomic.Bool               // see SetActive
	heldUntil atomic.Pointer[time.Time] // see Hold

	mu      sync.Mutex
	advance *timeAdvance // the entry that callers of AdvanceTime may still share, or nil
}

// New returns an active Expirer.
func New(h Host, m *fsm.Machine, g *lifecycle.Group) *Expirer {
	return &Expirer{host: h, machine: m, group: g}
}

// DueSoon reports whether Cycle will have keys to remove before an idle node would call it.
func (e *Expirer) DueSoon() bool {
	return e.host.Leading() && e.machine.CountDue(e.host.LogTime()+tick.Idle.Milliseconds(), 1) > 0
}

// Cycle logs the removal of keys that have expired by the leader's clock.
func (e *Expirer) Cycle() {
	if e.off.Load() {
		return
	}
	if held := e.heldUntil.Load(); held != nil && time.Now().Before(*held) {
		if e.machine.CountDue(e.host.LogTime(), 1) > 0 {
			_ = e.AdvanceTime() // hides the keys on followers too; the next cycle retries a failure
		}
		return
	}
	for began, limit := time.Now(), batchKeys; e.host.Leading(); {
		stamp, before := e.host.LogTime(), e.machine.Index()
		due := e.machine.CountDue(stamp, limit)
		body := binary.LittleEndian.AppendUint32(nil, uint32(limit))
		if due == 0 || e.host.AppendAt(fsm.EntryExpire, body, stamp) != nil || due < limit {
			return
		}
		if othersWrite := e.machine.Index() > before+1; othersWrite {
			limit = min(busyKeys*int(1+time.Since(began)/catchUpStep), batchKeys)
		} else {
			limit = min(limit+busyKeys, batchKeys)
		}
	}
}

// SetActive turns the leader's removal of expired keys on or off (DEBUG SET-ACTIVE-EXPIRE). Reads and writes
// treat expired keys as absent either way.
func (e *Expirer) SetActive(on bool) { e.off.Store(!on) }

// Hold suspends the removal of expired keys until the given time. Commands still treat them as absent.
func (e *Expirer) Hold(until time.Time) { e.heldUntil.Store(&until) }

type timeAdvance struct {
	done chan struct{}
	err  error
}

// AdvanceTime moves log time to the present. Concurrent callers share one entry.
func (e *Expirer) AdvanceTime() error {
	if !e.host.Leading() { // timestamps are only valid once the term has begun
		return command.ErrNotLeader
	}
	e.mu.Lock()
	a, first := e.advance, false
	if a == nil {
		a, first = &timeAdvance{done: make(chan struct{})}, true
		e.advance = a
	}
	e.mu.Unlock()
	if first {
		e.group.Go(func() { e.runAdvance(a) })
	}
	select {
	case <-a.done:
	case <-e.group.Closing():
		return command.ErrClosed
	}
	_, err := api.OutcomeOf(a.err)
	return err
}

func (e *Expirer) runAdvance(a *timeAdvance) {
	e.mu.Lock()
	e.advance = nil // later callers need a later timestamp
	e.mu.Unlock()
	a.err = e.host.AppendAt(fsm.EntryTick, nil, e.host.LogTime())
	close(a.done)
}
