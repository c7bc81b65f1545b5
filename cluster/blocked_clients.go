package cluster

import "github.com/redoubtdb/redoubt/fsm/command"

// Unblock ends a blocking command through the log, now or as soon as it blocks. The proposal completes as usual, and
// may have been served first. If it is already blocked, no write that this leader accepts later can serve it.
func (n *Node) Unblock(prop *command.Proposal, how command.UnblockReason) {
	n.blocked.Unblock(prop, how)
}

// PutBack reverses the last blocking pop of the client whose replies go to r, unless another client can have seen it.
// The client must not have received the reply. call inserts the elements, and its first argument is the key.
func (n *Node) PutBack(r command.Reply, db int, call [][]byte) command.Outcome {
	return n.putBacks.PutBack(r, db, call)
}
