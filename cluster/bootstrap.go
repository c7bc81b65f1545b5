package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/bootstrap"
)

// Bootstrap turns a running node without state into a single-node cluster that others can join. The caller must ensure
// that no other node does the same.
func (n *Node) Bootstrap() error {
	if len(n.view.Servers()) > 0 {
		return fmt.Errorf("%w: this node is in a cluster already", ErrRefusedOp)
	}
	alone := bootstrap.Configuration(n.cfg.serverID(), n.Self().RaftAddr)
	if err := n.stable.During(func() error { return n.wait(n.raft.BootstrapCluster(alone)) }); err != nil {
		return err
	}
	n.roster.SetJoining(false)
	return n.electIfAlone()
}

// HasState reports whether the stores belong to a member of a cluster. An interrupted bootstrap does not count.
func HasState(logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore) (bool, error) {
	return raft.HasExistingState(logs, bootstrap.HideFirstTerm(stable), snaps)
}

// SetDiscovered publishes, in the status of a node that has no cluster yet, the other waiting nodes that it has found.
func (n *Node) SetDiscovered(ids []string) { n.health.SetDiscovered(ids) }

func (n *Node) electIfAlone() error {
	if braked, err := n.updateBrake(); braked || err != nil || !n.roster.Admitted() {
		return err
	}
	return bootstrap.ElectIfAlone(n.cfg.NodeID, n.view.Servers(), n.reloadRaft)
}
