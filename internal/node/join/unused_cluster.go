package join

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// LeaveUnusedCluster lets a node that bootstrapped earlier join another cluster, provided its own has never had a write
// or a second member. A node with data stays where it is; see warnOtherCluster.
func (j *Joiner) LeaveUnusedCluster() error {
	dir := j.cfg.Dir
	if j.isRenamedJoiner() {
		j.log.Info("this node has never had a write or a peer, so it starts over under its new node-id")
		return j.quarantine()
	}
	if len(j.cfg.Addrs) == 0 || j.formerPath() != "" {
		return nil
	}
	id, err := StoredIdentity(dir)
	if err != nil || id.ClusterID == "" || !isUnusedCluster(dir) {
		return nil // Opening the directory reports any damage, at a point where rejoin can repair it.
	}
	addr, other := j.otherCluster(context.Background(), j.cfg.Addrs, id.ClusterID)
	if addr == "" {
		j.missedMaster = j.cfg.Replica
		return nil
	}
	j.log.Info("leaving an unused single-node cluster to join another", "by", addr, "cluster", other)
	return j.quarantine()
}

// isRenamedJoiner reports whether the node has got another node-id before its first join, as it must if a member has
// the old one. A node that could bootstrap is left out, because one with former data never would.
func (j *Joiner) isRenamedJoiner() bool {
	if len(j.cfg.Addrs) == 0 || j.cfg.Bootstrap || j.cfg.Expect > 0 {
		return false
	}
	id, err := identityIn(j.cfg.Dir)
	if err != nil || id.NodeID == j.cfg.NodeID {
		return false
	}
	return !id.HasState && id.ClusterID == "" || j.cfg.Replica && j.formerPath() == "" && isUnusedCluster(j.cfg.Dir)
}

// ErrMasterFound ends a node that is to start again, so that LeaveUnusedCluster can decide on its closed directory.
var ErrMasterFound = errors.New("the master of replicaof answers now, so this node restarts to join it")

const masterInterval = time.Second

// AwaitMaster returns true once the master of replicaof answers, if only its silence has kept the node in a cluster of
// its own. A Redis replica may likewise start before its master. It returns false once the node's cluster is in use, or
// ctx ends.
func (m *Member) AwaitMaster(ctx context.Context) bool {
	if !m.missedMaster {
		return false
	}
	m.log.Warn("the master of replicaof does not answer, so this node is still a cluster of its own; it joins that "+
		"master as soon as it can, unless it takes a write first", "addrs", strings.Join(m.cfg.Addrs, " "))
	m.apart.Store(new("it has not reached the master of replicaof yet, and is a cluster of its own meanwhile"))
	for tick.Wait(ctx, masterInterval) {
		addr, _ := m.otherCluster(ctx, m.cfg.Addrs, m.dir.Identity().ClusterID)
		switch inUse := m.memberCount() > 1 || len(m.node.Machine().Keyspaces()) > 0; {
		case addr == "":
		case inUse:
			m.warnOtherCluster(ctx, m.cfg.Addrs)
			return false
		default:
			return true
		}
	}
	return false
}

// isUnusedCluster reports whether the directory definitely belongs to a single-node cluster without data. Damage is
// reported later, when the directory is opened.
func isUnusedCluster(dir string) bool {
	unused := true
	err := storage.WithView(dir, func(v *storage.View) error {
		// The log comes first. It answers at once for a node with data, whereas Snapshots reads all of them.
		err := v.Log(0, func(e storage.LogEntry) bool {
			unused = isBookkeeping(&e)
			return unused
		})
		if err != nil || !unused {
			return err
		}
		snapshots, err := v.Snapshots()
		unused = len(snapshots) == 0
		return err
	})
	return err == nil && unused
}

// isBookkeeping reports whether an entry is one that an idle single node writes by itself.
func isBookkeeping(e *storage.LogEntry) bool {
	switch e.Type {
	case raft.LogConfiguration:
		return len(storage.DecodeConfiguration(e.Data).Servers) == 1
	case raft.LogCommand:
		h, _, err := fsm.DecodeEntry(e.Data)
		return err == nil && h.Kind.IsBookkeeping()
	}
	return true // Raft's other entries carry no data.
}
