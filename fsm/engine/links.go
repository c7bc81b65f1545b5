package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// Links follows the blocked calls that a proxy has numbered (docs/adr/0064). Package fsm/internal/entries/links
// implements it.
type Links interface {
	// Resume precedes each further attempt of a blocked call, and returns the receiver of its reply. EndRun follows it.
	Resume(waiter uint64, client command.Reply) command.Reply
	EndRun(tx *Tx)
	// Unblocked reports that a call waits no more, whether or not it has a reply.
	Unblocked(waiter uint64, now int64)
	// NotePop is told that the running call pops count elements. If the call is numbered, NotePop keeps that with its
	// reply, and returns the header with the call's place in its link.
	NotePop(h receipt.Header, db int, key []byte, count int) receipt.Header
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

// ActsAsShard reports whether the restrictions of shards apply, if only as a rehearsal.
func (tx *Tx) ActsAsShard() bool { return tx.State.Slots != nil || tx.Proxy.Rehearsal }

// HidesShards reports whether they apply to a client that takes all shards for one server.
func (tx *Tx) HidesShards() bool { return tx.Proxy.Routed && tx.ActsAsShard() }

// SealOf returns the seal of the proxy that gets the replies of r, or "". r may be nil.
func SealOf(r command.Reply) string {
	if keeper, ok := r.(callnotes.Keeper); ok {
		return keeper.Notes().Seal
	}
	return ""
}
