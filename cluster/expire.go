package cluster

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// expireBatch limits the keys that one entry expires, and thus how long it holds the machine's lock.
const expireBatch = 2000

var expireBody = []byte{expireBatch & 0xff, expireBatch >> 8, 0, 0}

// activeExpireCycle logs the removal of keys that have expired by the leader's clock.
func (n *Node) activeExpireCycle() {
	if !n.activeExpire.Load() {
		return
	}
	if held := n.expiryHeldUntil.Load(); held != nil && time.Now().Before(*held) {
		if n.machine.CountDue(n.LogTime(), 1) > 0 {
			_ = n.AdvanceTime() // hides the keys on followers too; the next cycle retries a failure
		}
		return
	}
	for n.Leading() {
		stamp := n.LogTime()
		due := n.machine.CountDue(stamp, expireBatch)
		if due == 0 || n.applyRaw(fsm.EntryExpire, expireBody, stamp) != nil || due < expireBatch {
			return
		}
	}
}

// SetActiveExpire turns the leader's removal of expired keys on or off (DEBUG SET-ACTIVE-EXPIRE). Reads and writes
// treat expired keys as absent either way.
func (n *Node) SetActiveExpire(on bool) { n.activeExpire.Store(on) }

// HoldExpiry suspends the removal of expired keys until the given time. Commands still treat them as absent.
func (n *Node) HoldExpiry(until time.Time) { n.expiryHeldUntil.Store(&until) }

type timeAdvance struct {
	done chan struct{}
	err  error
}

// AdvanceTime moves log time to the present. Concurrent callers share one entry. It returns the same errors as
// ConfirmRead.
func (n *Node) AdvanceTime() error {
	if !n.Leading() { // timestamps are only valid once the term has begun
		return command.ErrNotLeader
	}
	n.advanceMu.Lock()
	a, first := n.advance, false
	if a == nil {
		a, first = &timeAdvance{done: make(chan struct{})}, true
		n.advance = a
	}
	n.advanceMu.Unlock()
	if first {
		n.spawn(func() { n.runAdvance(a) })
	}
	select {
	case <-a.done:
	case <-n.closing:
		return command.ErrClosed
	}
	_, err := outcomeOf(a.err)
	return err
}

func (n *Node) runAdvance(a *timeAdvance) {
	n.advanceMu.Lock()
	n.advance = nil // later callers need a later timestamp
	n.advanceMu.Unlock()
	a.err = n.applyRaw(fsm.EntryTick, nil, n.LogTime())
	close(a.done)
}
