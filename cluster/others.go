package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/transport"
)

// OtherMembers returns the destinations of calls to the other members. It does not wait for the state machine.
func (n *Node) OtherMembers() (others []transport.Target) {
	for s := range api.Others(n.view.Servers(), n.cfg.NodeID) {
		others = append(others, n.rpc.Target(s))
	}
	return others
}
