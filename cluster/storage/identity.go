package storage

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
)

const (
	identityName    = dirpin.IdentityName
	identityKind    = "identity"
	identityVersion = 1
)

// Identity identifies the node and the cluster that a directory belongs to.
type Identity struct {
	NodeID string `json:"node_id"`
	// Instance is 128 random bits in hex, generated with the directory. It exposes a node that lost its data and came
	// back under its old id.
	Instance string `json:"instance"`
	// ServerID is the id by which Raft knows the directory. If it is empty, that is NodeID.
	ServerID string `json:"server_id,omitempty"`
	// ClusterID is empty until SetClusterID.
	ClusterID string `json:"cluster_id,omitempty"`
	LogStore  string `json:"log_store"`
	// Level is the cluster's level. It is stored here so that builds that do not support it can refuse to start.
	Level   uint32    `json:"level,omitempty"`
	Created time.Time `json:"created"`
	// HasState is set once the node has persisted a term, after which it may have voted or acknowledged entries. It is
	// written after that first term is durable and before the write returns to raft. A term without the flag means a
	// crash in between, and Open sets the flag. The flag without a term means that the term was lost.
	HasState bool `json:"has_state"`
	// SupersededBy is the id of a cluster that was recovered without this node. If it is set, the node must not serve
	// the old cluster again.
	SupersededBy string `json:"superseded_by,omitempty"`
	// CopyOf, if not empty, explains how the directory was found to be a copy of one that another process uses.
	CopyOf string `json:"copy_of,omitempty"`
	// Fork, if not empty, explains how the log was found to have committed entries that the cluster has lost.
	Fork string `json:"fork,omitempty"`
	// NotSuccessor is the id of a cluster that was recovered by mistake while this node's cluster kept running.
	NotSuccessor string `json:"not_successor,omitempty"`
	// Recovering is set from the start of Recover until it completes.
	Recovering bool `json:"recovering,omitempty"`
	// RecoveringAs is the cluster id that Recover was given, and RecoveringEnd the index of its last entry, if any.
	// Older builds leave both out.
	RecoveringAs  string `json:"recovering_as,omitempty"`
	RecoveringEnd uint64 `json:"recovering_end,omitempty"`
}

// RaftID returns the id by which Raft knows the directory.
func (id Identity) RaftID() raft.ServerID { return raft.ServerID(cmp.Or(id.ServerID, id.NodeID)) }

// loadIdentity reads the identity or creates one. The caller must hold the directory's lock.
func loadIdentity(path dirfd.Path, o Options) (Identity, error) {
	var id Identity
	err := readChecksummed(path, identityKind, identityVersion, &id)
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(path, o)
	}
	if err != nil {
		return id, err
	}
	if o.NodeID != "" && o.NodeID != id.NodeID {
		return id, fmt.Errorf("%w: %s belongs to node %q, not to %q", ErrNodeIDChanged, o.Path, id.NodeID, o.NodeID)
	}
	if o.LogStore != id.LogStore {
		return id, fmt.Errorf("%w: %s was written with %q, not with %q; to change it, %s",
			ErrLogStoreChanged, o.Path, id.LogStore, o.LogStore, rejoinAdvice)
	}
	return id, nil
}

func newIdentity(path dirfd.Path, o Options) (Identity, error) {
	if o.NodeID == "" {
		return Identity{}, fmt.Errorf("storage: a new directory (%s) needs a node id", o.Path)
	}
	var instance [16]byte
	_, _ = rand.Read(instance[:]) // crypto/rand never fails
	id := Identity{
		NodeID: o.NodeID, Instance: hex.EncodeToString(instance[:]), LogStore: o.LogStore,
		Created: time.Now().UTC().Truncate(time.Second),
	}
	return id, writeChecksummed(path, identityKind, identityVersion, &id)
}

// checkForeign refuses a directory that has files but no identity. It runs before locking, so that no lock file is left
// in an unrelated directory. Former data show that it is not unrelated, so the operator's files may be beside them.
func checkForeign(dir dirfd.Path, others []string) error {
	entries, err := dir.ReadDir()
	if err != nil {
		return err
	}
	startsOver := dir.Join(formerName).Exists()
	foreign := ""
	for _, e := range entries {
		switch name := e.Name(); name {
		case identityName:
			return nil
		case lockName, formerName, "lost+found":
		default:
			tolerated := isKept(name) || isOther(dir.String(), name, others) || startsOver && !isOwn(name)
			if !tolerated && !strings.HasPrefix(name, identityName+tmpSuffix) {
				foreign = name
			}
		}
	}
	if foreign == "" {
		return nil
	}
	return fmt.Errorf("%w: %s holds %q but no identity file; choose an empty directory", ErrForeign, dir, foreign)
}

// isOther reports whether name in dir is one of the files in others, or a rotated copy of one.
func isOther(dir, name string, others []string) bool {
	return slices.ContainsFunc(others, func(path string) bool {
		base := filepath.Base(path)
		rotated := strings.HasPrefix(name, base+".") || strings.HasPrefix(name, base+"-")
		if path == "" || name != base && !rotated {
			return false
		}
		in, err1 := os.Stat(filepath.Dir(path))
		own, err2 := os.Stat(dir)
		return err1 == nil && err2 == nil && os.SameFile(in, own)
	})
}

// Identity returns the directory's current identity.
func (d *Dir) Identity() Identity {
	d.idMu.Lock()
	defer d.idMu.Unlock()
	return d.id
}

// SetClusterID persists the cluster id. It returns ErrClusterIDChanged if a different id is already set.
func (d *Dir) SetClusterID(id string) error {
	if id == "" || len(id) > clusterIDBytesMax {
		return fmt.Errorf("storage: cluster id of %d bytes: want 1 to %d", len(id), clusterIDBytesMax)
	}
	var mismatch error
	err := d.updateIdentity(func(v *Identity) {
		if v.ClusterID = cmp.Or(v.ClusterID, id); v.ClusterID != id {
			mismatch = fmt.Errorf("%w: %s belongs to cluster %q, not to %q", ErrClusterIDChanged, d.opts.Path, v.ClusterID, id)
		}
	})
	return cmp.Or(mismatch, err)
}

// SetServerID persists the id by which Raft knows the directory. It must not change once the node may have voted.
func (d *Dir) SetServerID(id string) error {
	return d.updateIdentity(func(v *Identity) { v.ServerID = id })
}

// SetLevel persists the cluster's level.
func (d *Dir) SetLevel(level uint32) error {
	return d.updateIdentity(func(v *Identity) { v.Level = level })
}

// Level returns the persisted level.
func (d *Dir) Level() uint32 { return d.Identity().Level }

// SetSuperseded persists the id under which the cluster was recovered without this node.
func (d *Dir) SetSuperseded(by string) error {
	return d.updateIdentity(func(v *Identity) { v.SupersededBy = by })
}

// SetCopy persists that the directory is a copy of one that another process uses. The copy lacks the entries that the
// original has acknowledged since, so it must never take the original's place in that cluster.
func (d *Dir) SetCopy(why string) error {
	return d.updateIdentity(func(v *Identity) { v.CopyOf = why })
}

// SetFork persists that the log has committed entries that the cluster has lost.
func (d *Dir) SetFork(why string) error {
	return d.updateIdentity(func(v *Identity) { v.Fork = why })
}

// SetNotSuccessor persists that the recovered cluster with this id does not replace this node's cluster.
func (d *Dir) SetNotSuccessor(id string) error {
	return d.updateIdentity(func(v *Identity) { v.NotSuccessor = id })
}

// Recover turns the directory into the first member of a new cluster. It sets the term, appends the entries that
// describe the recovery, and changes the cluster id. If it is interrupted, Identity.Recovering stays set, and either it
// or SettleRecovery must be called.
func (d *Dir) Recover(clusterID string, term uint64, entries []*raft.Log) error {
	var end uint64
	if len(entries) > 0 {
		end = entries[len(entries)-1].Index
	}
	err := d.updateIdentity(func(v *Identity) {
		if v.Recovering { // The log may have the entries of the earlier attempt, so there is no way back.
			v.RecoveringAs, v.RecoveringEnd = "", 0
			return
		}
		v.Recovering, v.RecoveringAs, v.RecoveringEnd = true, clusterID, end
	})
	if err != nil {
		return err
	}
	if err := d.stable.SetUint64([]byte(keyCurrentTerm), term); err != nil {
		return err
	}
	if err := d.log.StoreLogs(entries); err != nil {
		return err
	}
	return d.finishRecovery(clusterID)
}

func (d *Dir) finishRecovery(clusterID string) error {
	return d.updateIdentity(func(v *Identity) {
		v.ClusterID = clusterID
		v.SupersededBy, v.NotSuccessor, v.Fork, v.CopyOf = "", "", "", "" // These verdicts were the old cluster's.
		v.Recovering, v.RecoveringAs, v.RecoveringEnd = false, "", 0
	})
}

// SettleRecovery completes an interrupted Recover if its entries are in the log, which takes them all or none.
// Otherwise it undoes it, since a higher term does no harm. It leaves Identity.Recovering set if it cannot tell.
func (d *Dir) SettleRecovery() error {
	id := d.Identity()
	if id.RecoveringAs == "" {
		return nil
	}
	last, err := d.log.LastIndex()
	switch {
	case err != nil:
		return err
	case last >= id.RecoveringEnd:
		return d.finishRecovery(id.RecoveringAs)
	}
	return d.updateIdentity(func(v *Identity) { v.Recovering, v.RecoveringAs, v.RecoveringEnd = false, "", 0 })
}

func (d *Dir) setHasState() error {
	return d.updateIdentity(func(v *Identity) { v.HasState = true })
}

func (d *Dir) updateIdentity(change func(*Identity)) error {
	d.idMu.Lock()
	defer d.idMu.Unlock()
	next := d.id
	change(&next)
	if next == d.id {
		return nil
	}
	err := d.guard.write(opIdentity, func() error {
		return writeChecksummed(d.File(identityName), identityKind, identityVersion, &next)
	})
	if err == nil {
		d.id = next
	}
	return err
}
