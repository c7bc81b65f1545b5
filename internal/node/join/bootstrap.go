package join

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// An empty node cannot tell whether it is new or has lost its data. But a cluster keeps calling its members several
// times a second, and so do the other shards. So the node listens for a moment before it begins a cluster. Once it has
// heard of one, it begins none until an operator abandons that one, or the shard that it was wanted for is removed.

const (
	// listenAlone is long enough for the calls of a leader or of another shard. listenAmongOthers also lets members
	// notice that their leader is gone.
	listenAlone       = 600 * time.Millisecond
	listenAmongOthers = 1500 * time.Millisecond
	// bootstrapProbeTimeout is how long the join addresses have to report whether they are in a cluster.
	bootstrapProbeTimeout = 2 * time.Second
	// removalCheckPeriod is how often an empty node asks whether the shard that it was wanted for has been removed.
	removalCheckPeriod = time.Second
)

// NoteCall must be given every authenticated peer that connects as a member. Like NoteShardCall and NoteVacancy, it
// waits for the disk only when an empty node hears something new.
func (m *Member) NoteCall(peer transport.Identity) {
	m.remember(caller{Cluster: peer.ClusterID, Node: peer.NodeID})
}

// NoteShardCall implements transport.Config.OnShardCall.
func (m *Member) NoteShardCall(peer transport.Identity) {
	m.remember(caller{Cluster: peer.ClusterID, Node: peer.NodeID, OtherShard: true})
}

// NoteVacancy implements shard.Config.OnVacancy.
func (m *Member) NoteVacancy(peer transport.Identity, v shard.Vacancy) {
	before, _ := m.callers.find(peer.ClusterID)
	m.remember(caller{Cluster: peer.ClusterID, Node: peer.NodeID, OtherShard: true, Vacancy: &v})
	if after, _ := m.callers.find(peer.ClusterID); before.Vacancy == nil && after.Vacancy != nil {
		m.log.Warn("this empty node is wanted for a shard, and waits until that is back or removed", "shard", v.Shard)
	}
}

func (m *Member) remember(c caller) {
	if c.Cluster == "" || m.knowsItsCluster() {
		return
	}
	if err := m.callers.note(c); err != nil {
		m.log.Warn("failed to record that a cluster counts on this empty node", "by", c.String(), "err", err)
	}
}

func (m *Member) knowsItsCluster() bool { return m.dir.Identity().ClusterID != "" }

// CalledBy names a node that counts on this one although it is empty, or returns "".
func (m *Member) CalledBy() string {
	if awaited := m.callers.awaited(); len(awaited) > 0 {
		return awaited[0].String()
	}
	return ""
}

// StopWaiting lets an empty node begin a cluster in spite of the one that an operator names.
func (m *Member) StopWaiting(clusterID string) error {
	if m.knowsItsCluster() {
		return fmt.Errorf("node %s is in a cluster, and waits for none", m.cfg.NodeID)
	}
	if _, known := m.callers.find(clusterID); !known {
		return fmt.Errorf("node %s does not wait for cluster %s", m.cfg.NodeID, clusterID)
	}
	if err := m.callers.abandon(clusterID); err != nil {
		return err
	}
	m.log.Warn("an operator has abandoned a cluster: this node no longer waits for it", "cluster", clusterID)
	return nil
}

// Shards is the part of shard.Manager that an empty node uses.
type Shards interface {
	// Removed reports whether there is proof that the missing shard was removed.
	Removed(ctx context.Context, v shard.Vacancy) bool
}

// watchVacancies ends the wait for a shard that has been removed. It returns once the node is in a cluster.
func (m *Member) watchVacancies(ctx context.Context, shards Shards) {
	for tick.Wait(ctx, removalCheckPeriod) && !m.knowsItsCluster() {
		m.checkVacancies(ctx, shards)
	}
}

func (m *Member) checkVacancies(ctx context.Context, shards Shards) {
	for _, c := range m.callers.awaited() {
		if c.Vacancy == nil || !shards.Removed(ctx, *c.Vacancy) {
			continue
		}
		m.log.Info("the shard that this empty node was wanted for has been removed", "shard", c.Vacancy.Shard)
		if err := m.callers.forgetShard(c.Vacancy.Shard); err != nil {
			m.log.Warn("failed to record the removal of the shard", "err", err)
		}
		return
	}
}

// expectedError says that empty nodes begin no cluster because one still counts on them.
type expectedError struct {
	node     string
	calledBy string // in calledByFormat
}

// clusterID returns the caller's cluster id, which is the last word of calledByFormat.
func (e *expectedError) clusterID() string {
	return e.calledBy[strings.LastIndexByte(e.calledBy, ' ')+1:]
}

func (e *expectedError) Error() string {
	return fmt.Sprintf("%s still counts on node %s, whose data directory is empty, so no second cluster is created. "+
		"If the volume is only missing, stop the node and put it back. To return to that cluster, start this node with "+
		"--join and the client address of a member; if it has lost its majority, recover it first. To begin anew, remove "+
		`the shard that these nodes belonged to, or run "redoubt cluster abandon %s" at node %[2]s, or start once with `+
		"--bootstrap-force; see docs/operate/DISASTER.md", e.calledBy, e.node, e.clusterID())
}

// checkBootstrap decides whether a node without state bootstraps a cluster at its start. The flag often stays in a unit
// file, and a node that has lost its data must not start a second cluster next to its old one. If a join address is in
// a cluster, the node joins that one instead. If a cluster has called, the node waits.
func (m *Member) checkBootstrap() bool {
	if !m.cfg.Bootstrap || m.formerPath() != "" {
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
	if m.calledAtClientPort && !m.cfg.Force && m.checkNotExpected(found) == nil {
		m.bootstrapsLate.Store(true)
		return false
	}
	<-listened
	m.waitsToBootstrap = m.checkNotExpected(found) != nil
	return !m.waitsToBootstrap
}

// ExpectCallsAtClientPort says, before Check, that a cluster could reach this node at its client port alone. The node
// can then listen for calls only while it serves clients, so Check leaves a bootstrap to BootstrapUnlessCalled.
func (m *Member) ExpectCallsAtClientPort() { m.calledAtClientPort = true }

// BootstrapUnlessCalled listens for calls and then creates the cluster, if Check has put that off.
func (m *Member) BootstrapUnlessCalled() error {
	if !m.bootstrapsLate.Load() {
		return nil
	}
	defer m.bootstrapsLate.Store(false)
	time.Sleep(listenAmongOthers)
	m.waitsToBootstrap = m.CalledBy() != ""
	if m.waitsToBootstrap || m.memberCount() > 0 {
		return nil
	}
	return m.node.Bootstrap()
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

// checkNotExpected returns an error if a cluster has called this node, or one of those with which it would begin a new
// one. An operator who has abandoned that cluster at this node need not do so at the others.
func (m *Member) checkNotExpected(found discovery) error {
	if m.cfg.Force {
		return nil
	}
	if calledBy := m.CalledBy(); calledBy != "" {
		return &expectedError{m.cfg.NodeID, calledBy}
	}
	for _, other := range found.expected {
		if c, _ := m.callers.find(other.clusterID()); !c.Abandoned {
			return other
		}
	}
	return nil
}
