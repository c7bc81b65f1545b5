package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/link"
)

// Links follows the blocked calls that a proxy has numbered (docs/adr/0064). Package fsm/internal/links implements it.
type Links interface {
	// Resume precedes each further attempt of a blocked call, and returns the receiver of its reply. EndRun follows it.
	Resume(waiter uint64, client command.Reply) command.Reply
	EndRun(tx *Tx)
	// Unblocked reports that a call waits no more, whether or not it has a reply.
	Unblocked(waiter uint64, now int64)
	// PutBackStep returns the step that a reversal of the running call must carry. It is zero unless the call is
	// numbered.
	PutBackStep() link.Step
}

// runAgain executes a blocked call once more.
func (m *State) runAgain(tx *Tx, waiter uint64, c *command.Call, client command.Reply) {
	if m.Links == nil {
		Run(tx, c, client)
		return
	}
	Run(tx, c, m.Links.Resume(waiter, client))
	m.Links.EndRun(tx)
}

// endWait tells those who follow a blocked call that it has been removed.
func (m *State) endWait(waiter uint64) {
	if m.Links != nil {
		m.Links.Unblocked(waiter, m.Now)
	}
	m.Clients.Served(waiter)
}
