package join

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/transport"
)

// An empty node cannot tell whether it is new or has lost its data. But a cluster keeps calling its members several
// times a second, and so do the other shards. So the node listens for a moment before it begins a cluster.

const (
	// listenAlone is long enough for the calls of a leader or of another shard. listenAmongOthers also lets members
	// notice that their leader is gone.
	listenAlone       = 600 * time.Millisecond
	listenAmongOthers = 1500 * time.Millisecond
	// bootstrapProbeTimeout is how long the join addresses have to report whether they are in a cluster.
	bootstrapProbeTimeout = 2 * time.Second
	// callValidity is how long one call keeps a node from beginning a cluster. The caller may be restarting.
	callValidity = 30 * time.Second
)

// call is a connection from a node of a cluster to this one, which is in none.
type call struct {
	from string
	at   time.Time
}

// NoteCall must be given every authenticated peer that connects, including those of other shards. It does not block.
func (m *Member) NoteCall(peer transport.Identity) {
	if peer.ClusterID != "" && m.dir.Identity().ClusterID == "" {
		m.lastCall.Store(&call{fmt.Sprintf("node %s of cluster %s", peer.NodeID, peer.ClusterID), time.Now()})
	}
}

// CalledBy names a node that counts on this one although it is empty, or returns "".
func (m *Member) CalledBy() string {
	if c := m.lastCall.Load(); c != nil && time.Since(c.at) < callValidity {
		return c.from
	}
	return ""
}

// expectedError says that empty nodes begin no cluster because one still counts on them.
type expectedError struct{ node, caller string }

func (e *expectedError) Error() string {
	return fmt.Sprintf("%s still counts on node %s, whose data directory is empty, so no second cluster is created. "+
		"If the volume is only missing, put it back. To return to that cluster, start this node with --join and the "+
		"client address of a member; if it has lost its majority, recover it first. To begin anew, stop that cluster, or "+
		"remove these nodes or their shard from it, or start with --bootstrap-force; see docs/DISASTER.md", e.caller, e.node)
}

// checkBootstrap decides whether a node without state bootstraps a cluster at its start. The flag often stays in a unit
// file, and a node that has lost its data must not start a second cluster next to its old one. If a join address is in
// a cluster, the node joins that one instead. If a cluster calls, the node waits.
func (m *Member) checkBootstrap() bool {
	if !m.cfg.Bootstrap || storage.QuarantinePath(m.dir.Path()) != "" {
		return false
	}
	listened := time.After(m.listenPeriod())
	ctx, cancel := context.WithTimeout(context.Background(), bootstrapProbeTimeout)
	defer cancel()
	found := m.discoverOnce(ctx, m.withoutSelf(m.cfg.Addrs))
	if found.cluster != "" {
		m.log.Warn("skipping bootstrap: joining an existing cluster", "by", found.cluster, "cluster", found.clusterID)
		return false
	}
	for _, addr := range found.unreachable {
		m.log.Info("bootstrap: failed to get the status of a join address", "addr", addr)
	}
	<-listened
	m.waitsToBootstrap = m.checkNotExpected(found) != nil
	return !m.waitsToBootstrap
}

// listenPeriod returns how long the node listens for calls before it begins a cluster.
func (m *Member) listenPeriod() time.Duration {
	switch {
	case m.cfg.Force:
		return 0
	case m.wantedSize() > 1 || len(m.withoutSelf(m.cfg.Addrs)) > 0:
		return listenAmongOthers
	}
	return listenAlone
}

// checkNotExpected returns an error if a cluster calls this node, or one of those with which it would begin a new one.
func (m *Member) checkNotExpected(found discovery) error {
	switch caller := m.CalledBy(); {
	case m.cfg.Force:
	case caller != "":
		return &expectedError{m.cfg.NodeID, caller}
	case found.expected != nil:
		return found.expected
	}
	return nil
}
