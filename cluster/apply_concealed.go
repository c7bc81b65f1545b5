package cluster

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// While an entry is slow, the node stores a proof that no client has seen the entry (package poison). The node must
// remove that proof before a client sees the entry, which is impossible once the storage has failed. The applier cannot
// simply stop there: it holds the machine's lock, and a node whose directory was deleted must still give a backup of
// its memory (docs/adr/0060). So the applier finishes the entry, but conceals the entry from clients.

// beforeShow is called by the machine before an unfinished entry lets a client see anything.
func (a *applier) beforeShow() { a.conceal(a.guard.Show()) }

// conceal handles the result of the guard's Show or Finish. The caller holds the machine's lock.
func (a *applier) conceal(err error) {
	if err != nil && a.concealed == nil {
		a.concealed = fmt.Errorf("%w: storage: %w", command.ErrFailed, err)
		a.m.Conceal(a.concealed)
	}
}

// abandonBatch fails the node after a batch whose last entry is concealed. applyErr is that entry's own error, if any.
// The replies would show the entry, so all clients that wait for the batch learn only that the outcome is unknown.
func (a *applier) abandonBatch(applyErr error) {
	if applyErr != nil {
		a.fail(applyErr)
	} else {
		a.stop(a.concealed)
	}
	a.n.fatal(a.concealed)
	for _, c := range a.claimed {
		a.n.proposer.finish(c.entry, command.Unknown, 0, a.concealed)
	}
	a.claimed = nil
	a.n.blocked.Abandon(a.concealed)
}
