package join

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// formerPath returns the folder of the former data that the node has left to start over, or "". It is gone once the
// node has caught up and has deleted or kept them.
func (j *Joiner) formerPath() string { return storage.QuarantinePath(j.cfg.Dir) }

// StoredIdentity returns the identity of a data directory, or of the former data in it. It returns the zero value
// if there is none.
func StoredIdentity(dir string) (storage.Identity, error) {
	id, err := identityIn(cmp.Or(storage.QuarantinePath(dir), dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, storage.ErrForeign) { // Open refuses a foreign directory.
		err = nil
	}
	return id, err
}

// StoredNodeID returns the id that a node keeps if its settings have none, or "" if it is to take a new one. Other
// machines may have copies of an unused directory, so the id of that is not kept when the node starts over.
func StoredNodeID(dir string) (string, error) {
	if id, err := identityIn(dir); err == nil {
		return id.NodeID, nil
	}
	if former := storage.QuarantinePath(dir); former != "" && isUnused(former) {
		return "", nil
	}
	id, err := StoredIdentity(dir)
	return id.NodeID, err
}

func identityIn(dir string) (id storage.Identity, err error) {
	err = storage.WithView(dir, func(v *storage.View) (err error) {
		id, err = v.Identity()
		return err
	})
	return id, err
}

// contentsOf judges a closed directory. What cannot be read counts as used.
func contentsOf(dir string) life.Contents {
	switch id, err := identityIn(dir); {
	case err == nil && !id.HasState && id.ClusterID == "":
		return life.Empty
	case isUnused(dir):
		return life.Unused
	}
	return life.Used
}

// isUnused reports whether the directory definitely belongs to a single-node cluster without data. Damage is reported
// later, when the directory is opened.
func isUnused(dir string) bool {
	if id, err := identityIn(dir); err != nil || id.ClusterID == "" {
		return false
	}
	unused := false // A node with an empty log may be a member that waits for its first entry.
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

// isBookkeeping reports whether an entry is one that an idle single node writes by itself. A change of settings counts
// as one too, because Redis's users send CONFIG SET to a new server before REPLICAOF.
func isBookkeeping(e *storage.LogEntry) bool {
	switch e.Type {
	case raft.LogConfiguration:
		return len(storage.DecodeConfiguration(e.Data).Servers) == 1
	case raft.LogCommand:
		h, _, err := fsm.DecodeEntry(e.Data)
		return err == nil && h.Kind.IsBookkeeping() || fsm.SettingsOps(e.Data) != nil
	}
	return true // Raft's other entries carry no data.
}
