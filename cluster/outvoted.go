package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

// A node whose data differ from those of a majority is outvoted (docs/adr/0101). Its log has checksums and is not in
// doubt, so it goes on voting, storing and applying. But nothing that comes from its state may leave it.

// ErrOutvoted is in the result of Node.Outvoted.
var ErrOutvoted = errors.New("this node serves no data")

// Outvoted returns why the node must not serve its data, and what an operator can do, or nil. The node's owner must
// refuse its clients' commands meanwhile. It never blocks.
func (n *Node) Outvoted() error {
	if v := n.checker.Outvoted(); v != nil {
		return fmt.Errorf("%w, because %w", ErrOutvoted, v)
	}
	return nil
}

func (n *Node) isOutvoted() bool { return n.checker.Outvoted() != nil }

// OnOutvoted implements consistency.Host.
func (h dataHost) OnOutvoted() { h.life.Go(h.cfg.OnOutvoted) }

// yieldWhileOutvoted keeps passing Raft's leadership on. Raft may elect an outvoted node, and has to if that node alone
// has the newest entries. It returns true once the node may serve the term, and false if the term ends first.
func (n *Node) yieldWhileOutvoted(l *leaderTerm) bool {
	for n.isOutvoted() {
		if id, ok := (dataHost{n}).ChooseSuccessor(context.Background()); ok && n.raft.State() == raft.Leader {
			n.transfers.HandOver(id)
		}
		if !lifecycle.Sleep(n.cfg.Profile.Suspicion, l.done, n.life.Closing()) {
			return false
		}
	}
	return true
}

// checkOwnSnapshot returns why the node takes no snapshot, or nil. The files of an outvoted node may still lead to the
// right state, and a snapshot of its memory would replace them. It takes one only to keep its disk from filling up.
func (n *Node) checkOwnSnapshot() error {
	if n.disk.Tight() {
		return nil
	}
	return n.Outvoted()
}
