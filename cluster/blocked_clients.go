package cluster

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// Unblock ends a blocking command through the log, now or as soon as it blocks. The proposal completes as usual, and
// may have been served first. If it is already blocked, no write that this leader accepts later can serve it.
func (n *Node) Unblock(prop *command.Proposal, how command.UnblockReason) {
	n.blocked.Unblock(prop, how)
}

// PutBack has the elements of pops put back, which must have reached no client. It never blocks. The result gets nil
// once the log has decided on them, or an error if this node gives up.
func (n *Node) PutBack(pops ...receipt.Receipt) <-chan error { return n.putBacks.Add(pops...) }
