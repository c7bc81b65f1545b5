package join

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
)

// LeaveUnusedCluster lets a node that bootstrapped earlier join another cluster, provided its own has never had a write
// or a second member. A node with data stays where it is; see warnOtherCluster.
func (j *Joiner) LeaveUnusedCluster() error {
	dir := j.cfg.Dir
	if len(j.cfg.Addrs) == 0 || j.formerPath() != "" {
		return nil
	}
	id, err := StoredIdentity(dir)
	if err != nil || id.ClusterID == "" || !isUnusedCluster(dir) {
		return nil // Opening the directory reports any damage, at a point where rejoin can repair it.
	}
	addr, other := j.otherCluster(context.Background(), j.cfg.Addrs, id.ClusterID)
	if addr == "" {
		return nil
	}
	j.log.Info("leaving an unused single-node cluster to join another", "by", addr, "cluster", other)
	return storage.Quarantine(dir, j.cfg.IgnoredFiles...)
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
