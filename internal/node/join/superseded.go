package join

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// successorProbeTimeout is how long a starting node waits for its peers to report their cluster generation.
	successorProbeTimeout = 500 * time.Millisecond
	// successorWatchPeriod is well below the time for which a status shows a conflict.
	successorWatchPeriod = 3 * time.Second
)

// checkIdentity refuses a directory that holds an interrupted recovery, is a copy of another node's, has entries that
// the cluster has lost, or belongs to a cluster that was recovered without it.
func checkIdentity(dir *storage.Dir) error {
	id := dir.Identity()
	switch {
	case id.Recovering:
		return fmt.Errorf("%s: a recovery was interrupted; run it again: redoubt cluster recover %s", dir.Path(), dir.Path())
	case id.CopyOf != "":
		return fmt.Errorf("%s: %w", dir.Path(), &cluster.CopyError{Why: id.CopyOf})
	case id.Fork != "":
		return fmt.Errorf("%s: %w", dir.Path(), &cluster.ForkError{Why: id.Fork})
	case id.SupersededBy != "":
		return fmt.Errorf("%s: %w", dir.Path(), &cluster.SupersededError{By: id.SupersededBy})
	}
	return nil
}

// checkSuccessor finds out, before Raft starts, whether the cluster was recovered while this node was down. Several
// such nodes could otherwise elect a leader and run the old cluster next to the new one.
func (m *Member) checkSuccessor(peers Peers, book *cluster.AddressBook) error {
	ctx, cancel := context.WithTimeout(context.Background(), successorProbeTimeout)
	defer cancel()
	var asked sync.WaitGroup
	for id, e := range book.State().Nodes {
		if id != m.cfg.NodeID {
			// The handshake passes the peer's identity to NotePeer.
			asked.Go(func() { _ = peers.Handshake(ctx, e.Addr) })
		}
	}
	if m.cfg.Rejoin { // The recovered cluster may run at addresses that this node has never known.
		for a := range m.queryStatuses(ctx, m.withoutSelf(m.resolve(ctx, m.cfg.Addrs))) {
			if a.err == nil {
				m.NotePeer(transport.Identity{ClusterID: a.st.ClusterID})
			}
		}
	}
	asked.Wait()
	select {
	case peer := <-m.successors:
		// A cluster that has had a leader beside the recovered one may have acknowledged writes since, so no setting
		// ends it. That takes GiveWay.
		wentOn := m.dir.Identity().NotSuccessor == peer.ClusterID || m.clusterHasLeader(book)
		if wentOn {
			m.metSuccessor = true
			return nil // Once running, the node reports that there are two clusters.
		}
		err := &cluster.SupersededError{By: peer.ClusterID}
		m.RecordFailure(err)
		return err
	default:
		return nil
	}
}

// watchSuccessor keeps calling a recovered cluster at the join addresses while this node's own may run beside it.
// That cluster stops calling this node once it has removed it, and the status would then no longer tell of the two.
func (m *Member) watchSuccessor(ctx context.Context, addrs []string) {
	for tick.Wait(ctx, successorWatchPeriod) {
		own := m.dir.Identity()
		mayRunBeside := m.metSuccessor || own.NotSuccessor != "" || m.memberCount() == 1
		if !mayRunBeside {
			continue
		}
		for a := range m.queryStatuses(ctx, m.withoutSelf(m.resolve(ctx, addrs))) {
			if a.err == nil && cluster.Supersedes(a.st.ClusterID, own.ClusterID) {
				m.call(a.st) // The reply is only a hint. The handshake tells the node.
			}
		}
	}
}

// GiveWay records that an operator abandons this node's cluster, which may have a leader, for a later generation of it.
// The node must then stop with the returned cause.
func (m *Member) GiveWay(abandoned, successor string) (*cluster.SupersededError, error) {
	own := m.dir.Identity().ClusterID
	if own != abandoned {
		return nil, fmt.Errorf("node %s is not in cluster %s", m.cfg.NodeID, abandoned)
	}
	if !cluster.Supersedes(successor, own) {
		return nil, fmt.Errorf("cluster %s was not recovered from cluster %s", successor, own)
	}
	if err := m.dir.SetSuperseded(successor); err != nil {
		return nil, err
	}
	m.log.Warn("an operator has abandoned this node's cluster", "cluster", own, "for", successor)
	return &cluster.SupersededError{By: successor}, nil
}

// clusterHasLeader reports whether this node's own cluster still has a leader, which means that it never lost quorum.
func (m *Member) clusterHasLeader(book *cluster.AddressBook) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*successorProbeTimeout)
	defer cancel()
	for a := range m.queryStatuses(ctx, m.peerRespAddrs(book.State())) {
		if a.err == nil && a.st.ClusterID == m.dir.Identity().ClusterID {
			if _, ok := a.st.Leader(); ok {
				return true
			}
		}
	}
	return false
}

// RecordFailure persists a fatal error that must also refuse the next start, which may reach no peer: the cluster was
// recovered without this node, the node is a copy of another, or it has entries that the cluster has lost. It ignores
// other errors.
func (m *Member) RecordFailure(err error) {
	if fork, ok := errors.AsType[*cluster.ForkError](err); ok {
		m.log.Error("the writes that the cluster has lost are kept", "in", m.dir.Path())
		if err := m.dir.SetFork(fork.Why); err != nil {
			m.log.Warn("failed to record that the data directory has writes that the cluster has lost", "err", err)
		}
	}
	if superseded, ok := errors.AsType[*cluster.SupersededError](err); ok {
		if err := m.dir.SetSuperseded(superseded.By); err != nil {
			m.log.Warn("failed to record that the cluster was recovered without this node", "err", err)
		}
	}
	if copied, ok := errors.AsType[*cluster.CopyError](err); ok {
		if err := m.dir.SetCopy(copied.Why); err != nil {
			m.log.Warn("failed to mark the data directory as a copy", "err", err)
		}
	}
}
