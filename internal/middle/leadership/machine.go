// Package leadership has the two halves of a leadership transfer (docs/adr/0089). The leader's half is a Machine, which
// has no clock or socket:
//
//	         Begin                 Send
//	Idle ───────────▶ Preparing ───────────▶ Sent: TimeoutNow may have left
//	 ▲                    │ End                │ End
//	 │                    ▼                    ▼
//	 └─────────────── surely not         done or unknown; no lease in this term
//
// A FAILOVER is registered with the Machine, but leaves it Idle while it waits for its target. So it holds up no other
// transfer. Abort and Send exclude each other: whichever comes first decides.
//
// The leader steps down before the winner is known. So the other half, Ask, runs wherever a transfer is wanted.
package leadership

import (
	"context"
	"sync"
	"sync/atomic"
)

// Owner is a node that has both halves.
type Owner interface {
	Transfers() *Machine
	// MoveLeadership returns once the node with the id serves as the leader or, without an id, another one than now.
	MoveLeadership(ctx context.Context, id string) error
}

// Phase is INFO's master_failover_state.
type Phase string

// The phases.
const (
	None           Phase = "no-failover"
	WaitingForSync Phase = "waiting-for-sync"
	InProgress     Phase = "failover-in-progress"
)

type state uint8

const (
	idle state = iota
	preparing
	sent
)

// Machine is the state of one node's transfers. The zero value is idle. It is safe for concurrent use.
type Machine struct {
	mu       sync.Mutex
	state    state
	failover *failover // nil unless one is registered

	sentIn atomic.Uint64 // the term of the last Send; every lease read looks at it
}

type failover struct {
	phase  Phase
	cancel context.CancelFunc
	ended  chan struct{}
	// tooLate is set once any transfer has been sent, whether or not on behalf of this FAILOVER.
	tooLate bool
}

// Begin starts a transfer, or returns false if one is running.
func (m *Machine) Begin() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state != idle {
		return false
	}
	m.state = preparing
	return true
}

// Send must precede each TimeoutNow. It forbids that if the transfer's context has ended.
func (m *Machine) Send(ctx context.Context, term uint64) (allowed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	m.state = sent
	m.sentIn.Store(term)
	if m.failover != nil {
		m.failover.tooLate = true
	}
	return true
}

// End frees the Machine, and reports whether the transfer may have had an effect.
func (m *Machine) End() (wasSent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasSent = m.state == sent
	m.state = idle
	return wasSent
}

// Busy reports whether a transfer has begun and not ended.
func (m *Machine) Busy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state != idle
}

// MayLease is false for the rest of a term with a Send, because a delayed TimeoutNow overrides the voters' promises.
func (m *Machine) MayLease(term uint64) bool { return term > m.sentIn.Load() }

// SentIn returns the term that a TimeoutNow must name, because the node never has a lease in that term again.
func (m *Machine) SentIn() uint64 { return m.sentIn.Load() }

// Phase describes the transfer, or else the FAILOVER.
func (m *Machine) Phase() Phase {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.state != idle:
		return InProgress
	case m.failover != nil:
		return m.failover.phase
	}
	return None
}

// Register adds a waiting FAILOVER, unless the phase is other than None. cancel must end the context of its transfer.
func (m *Machine) Register(cancel context.CancelFunc) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state != idle || m.failover != nil {
		return false
	}
	m.failover = &failover{phase: WaitingForSync, cancel: cancel, ended: make(chan struct{})}
	return true
}

// Advance moves the FAILOVER to a later phase. None removes it.
func (m *Machine) Advance(to Phase) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failover.phase = to
	if to == None {
		close(m.failover.ended)
		m.failover = nil
	}
}

// Abort cancels the FAILOVER. ended is nil if there is none. If inTime is set, it will never send a TimeoutNow.
func (m *Machine) Abort() (ended <-chan struct{}, inTime bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failover == nil {
		return nil, false
	}
	m.failover.cancel()
	return m.failover.ended, !m.failover.tooLate
}
