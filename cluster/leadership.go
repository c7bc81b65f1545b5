package cluster

// Leadership returns the node's id, that of the leader as far as the node knows it, and the term. Unlike Leader, it
// takes no lock of the state machine.
func (n *Node) Leadership() (self, leader string, term uint64) {
	l := n.view.Leadership()
	return n.cfg.NodeID, string(l.ID), l.Term
}
