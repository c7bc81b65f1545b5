package join

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
)

const (
	// bootstrapGracePeriod is how long a node without state waits to be dialed by an existing cluster before it
	// bootstraps. A leader dials a voter that is down ten times a second.
	bootstrapGracePeriod = 500 * time.Millisecond
	// bootstrapProbeTimeout is how long the join addresses have to report whether they are in a cluster.
	bootstrapProbeTimeout = 2 * time.Second
)

// checkBootstrap decides whether a node without state bootstraps a cluster. The flag often stays in a unit file, and a
// node that has lost its data must not start a second cluster next to its old one. If a join address is in a cluster,
// the node joins that one instead. If a cluster dials the node, it is still a member there and refuses to start.
func (m *Member) checkBootstrap() (bool, error) {
	if !m.cfg.Bootstrap || storage.QuarantinePath(m.dir.Path()) != "" {
		return false, nil
	}
	listen := time.After(bootstrapGracePeriod)
	if addr, id := m.findCluster(); addr != "" {
		m.log.Warn("skipping bootstrap: joining an existing cluster", "by", addr, "cluster", id)
		return false, nil
	}
	select {
	case peer := <-m.callers:
		return false, fmt.Errorf("bootstrap is refused: node %s of cluster %s still counts this node as a member, so a second cluster "+
			"would be created; remove node %s from that cluster (redoubt cluster remove %s) and start it with join instead of bootstrap",
			peer.NodeID, peer.ClusterID, m.cfg.NodeID, m.cfg.NodeID)
	case <-listen:
		return true, nil
	}
}

// findCluster returns the first join address that reports being in a cluster.
func (m *Member) findCluster() (addr, clusterID string) {
	ctx, cancel := context.WithTimeout(context.Background(), bootstrapProbeTimeout)
	defer cancel()
	for a := range m.queryStatuses(ctx, m.withoutSelf(m.cfg.Addrs)) {
		switch {
		case a.err != nil:
			m.log.Info("bootstrap: failed to get the status of a join address", "addr", a.addr, "err", a.err)
		case len(a.st.Members) > 0:
			return a.addr, a.st.ClusterID
		}
	}
	return "", ""
}
