package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/admission"
	"github.com/redoubtdb/redoubt/transport"
)

// VerifyPeer is called by the transport for every inbound and outbound connection. It rejects nodes of other clusters,
// and nodes that lost their data and returned under their old ID, so that neither can vote.
func (n *Node) VerifyPeer(peer transport.Identity) error {
	self := transport.Identity{NodeID: n.cfg.NodeID, ClusterID: n.cfg.Storage.ClusterID()}
	if self.ClusterID == "" {
		n.generations.Observe(peer.ClusterID)
	} else if peer.ClusterID != "" && peer.ClusterID != self.ClusterID {
		return n.generations.Reject(peer, self.ClusterID)
	}
	if err := admission.CheckPeer(dataHost{n}, n.machine, self, peer); err != nil {
		return err
	}
	return n.clones.Check(peer)
}

// CheckID validates the ID of a new node. Existing members keep their IDs even if they would fail.
func CheckID(id string) error { return admission.CheckID(id) }

// CheckAddress validates a node's address.
func CheckAddress(addr string) error { return admission.CheckAddress(addr) }
