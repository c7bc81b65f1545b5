package join

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/transport"
)

// NoteCall must be given every authenticated peer that connects as a member. Like NoteShardCall and NoteVacancy, it
// waits for the disk only when an empty node hears something new.
func (m *Member) NoteCall(peer transport.Identity) {
	m.noteCaller(caller{Cluster: peer.ClusterID, Node: peer.NodeID})
}

// NoteShardCall implements transport.Config.OnShardCall.
func (m *Member) NoteShardCall(peer transport.Identity) {
	m.noteCaller(caller{Cluster: peer.ClusterID, Node: peer.NodeID, OtherShard: true})
}

// NoteVacancy implements shard.Config.OnVacancy.
func (m *Member) NoteVacancy(peer transport.Identity, v shard.Vacancy) {
	before, _ := m.callers.find(peer.ClusterID)
	m.noteCaller(caller{Cluster: peer.ClusterID, Node: peer.NodeID, OtherShard: true, Vacancy: &v})
	if after, _ := m.callers.find(peer.ClusterID); before.Vacancy == nil && after.Vacancy != nil {
		m.log.Warn("this empty node is wanted for a shard, and waits until that is back or removed", "shard", v.Shard)
	}
}

func (m *Member) noteCaller(c caller) {
	if c.Cluster == "" || c.Cluster == m.dir.Identity().ClusterID || !m.countsAsEmpty() {
		return
	}
	if err := m.callers.note(c); err != nil {
		m.log.Warn("failed to record that a cluster counts on this empty node", "by", c.String(), "err", err)
	}
}

// countsAsEmpty reports whether the node knows no cluster, or only an unused one in which it has not led yet.
func (m *Member) countsAsEmpty() bool {
	f := m.published.Load()
	dormant := f.Directory.Contents == life.Unused && (f.Stage == life.Starting || f.Raft.Held)
	return dormant || m.dir.Identity().ClusterID == ""
}

// CalledBy names a cluster that counts on this node although it is empty, or returns "".
func (m *Member) CalledBy() string {
	if awaited := m.callers.awaited(); len(awaited) > 0 {
		return awaited[0].String()
	}
	if id := m.mark.awaited(); id != "" {
		return fmt.Sprintf("according to the file %s, cluster %s", m.cfg.MarkPath, id) // The id must be the last word.
	}
	return ""
}

// StopWaiting lets an empty node begin a cluster in spite of the one that an operator names.
func (m *Member) StopWaiting(clusterID string) error {
	if !m.countsAsEmpty() {
		return fmt.Errorf("node %s is in a cluster, and waits for none", m.cfg.Settings.NodeID)
	}
	if marked := (caller{Cluster: m.mark.awaited()}); marked.Cluster != "" && marked.is(clusterID) {
		// The abandoned caller covers the marks of the other founders.
		if err := m.callers.note(marked); err != nil {
			return err
		}
		defer m.mark.set("")
	}
	if _, known := m.callers.find(clusterID); !known {
		return fmt.Errorf("node %s does not wait for cluster %s", m.cfg.Settings.NodeID, clusterID)
	}
	if err := m.callers.abandon(clusterID); err != nil {
		return err
	}
	m.log.Warn("an operator has abandoned a cluster: this node no longer waits for it", "cluster", clusterID)
	return nil
}

// checkVacancies ends the wait for a shard that has been removed.
func (m *Member) checkVacancies(ctx context.Context) {
	if !m.countsAsEmpty() {
		return
	}
	for _, c := range m.callers.awaited() {
		if c.Vacancy == nil || !m.host.ShardRemoved(ctx, *c.Vacancy) {
			continue
		}
		m.log.Info("the shard that this empty node was wanted for has been removed", "shard", c.Vacancy.Shard)
		if (caller{Cluster: m.mark.awaited()}).is(c.Vacancy.Shard) {
			m.mark.set("")
		}
		if err := m.callers.forgetShard(c.Vacancy.Shard); err != nil {
			m.log.Warn("failed to record the removal of the shard", "err", err)
		}
		return
	}
}
