package fsm

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// A backup enters a running cluster through the log, in parts. The parts are staged on disk until a final entry swaps
// them in. The switch is therefore atomic and happens at the same index on every node, including nodes that crash or
// lag (docs/adr/0025).

// Restoring describes a restore in progress.
type Restoring struct {
	ID         uint64 `json:"id"`    // chosen by the node that starts the restore
	Bytes      int64  `json:"bytes"` // size of the backup
	Received   int64  `json:"came"`  // bytes received so far
	LastStepAt int64  `json:"heard"` // log time of the last step
}

// Restored identifies the last completed restore.
type Restored struct {
	ID    uint64 `json:"id"`
	Index uint64 `json:"index"` // the entry that replaced the data
}

// restoreState is the replicated state of restores.
type restoreState struct {
	current *Restoring // immutable; each step replaces it
	last    *Restored
	parts   spool.Spool // those received so far
}

// RestoreOp says what a step of a restore does.
type RestoreOp string

// The steps of a restore. A step whose ID or offset does not match the restore in progress is ignored.
const (
	RestoreBegin RestoreOp = "begin" // announces Bytes and discards any other restore in progress
	RestorePart  RestoreOp = "part"  // carries the next bytes, which start at Offset
	RestoreEnd   RestoreOp = "end"   // replaces the data with the complete backup
	RestoreDrop  RestoreOp = "drop"
)

// RestoreStep is the header of an EntryRestore's body.
type RestoreStep struct {
	Op     RestoreOp `json:"op"`
	ID     uint64    `json:"id"`
	Bytes  int64     `json:"bytes,omitempty"`
	Offset int64     `json:"offset,omitempty"`
}

// AppendRestore appends the header of an EntryRestore's body: a uvarint length and JSON. The caller appends the bytes
// of a part after it.
func AppendRestore(dst []byte, s RestoreStep) ([]byte, error) { return appendStep(dst, s) }

// Restoring returns the restore in progress and the last completed one. Either may be nil.
func (m *machine) Restoring() (*Restoring, *Restored) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.restoring.current, m.restoring.last
}

// Unused reports that no key has ever changed, and that no restore has taken effect.
func (m *machine) Unused() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.Seq == 0 && m.restoring.last == nil
}

// CheckRestore returns the reason why this shard cannot restore a backup now. A restore replaces the hidden keys too,
// so none of them may be needed. It takes no lock.
func (m *machine) CheckRestore() error {
	switch s := m.Slots(); {
	case s == nil:
	case s.Fenced:
		return ErrFenced
	case len(s.Releases) > 0 || s.Import != nil && !s.Import.Owned():
		return errors.New("slots are moving to or from this shard; wait for the migration to end, or cancel it")
	}
	return nil
}

func (m *machine) dropRestore() {
	m.backups.Reset()
	m.restoring.current, m.restoring.parts = nil, spool.Spool{}
}

func (m *machine) applyRestore(index uint64, body []byte) error {
	var s RestoreStep
	part, err := cutStep(body, &s)
	if err != nil {
		return err
	}
	r := &m.restoring
	if s.Op == RestoreBegin {
		if m.cluster.currentImport() == nil && m.CheckRestore() == nil && (r.current == nil || r.current.ID != s.ID) {
			m.backups.Reset()
			r.current, r.parts = &Restoring{ID: s.ID, Bytes: s.Bytes, LastStepAt: m.core.Now}, spool.Spool{}
		}
		return nil
	}
	if r.current == nil || r.current.ID != s.ID {
		return nil
	}
	next := *r.current
	next.LastStepAt = m.core.Now
	switch s.Op {
	case RestorePart:
		if s.Offset == next.Received && int64(len(part)) <= next.Bytes-next.Received && len(part) > 0 {
			next.Received += int64(len(part))
			r.parts.Append(part, m.resources.Load().NewScratch)
		}
		r.current = &next
	case RestoreEnd:
		if next.Received == next.Bytes && m.cluster.currentImport() == nil {
			return m.replaceData(index, s.ID)
		}
	case RestoreDrop:
		m.dropRestore()
	default:
		return ErrEntryVersion
	}
	return nil
}

// replaceData swaps in the staged backup. The leader has decoded it successfully before proposing this, so a node that
// fails here has a faulty disk or runs a different build, and must stop rather than diverge.
func (m *machine) replaceData(index, id uint64) error {
	s, err := m.loadBackup(id)
	if errors.Is(err, spool.ErrRead) {
		return fmt.Errorf("the backup of a restore: %w; a restart takes it from the log again", err)
	}
	if err == nil {
		err = m.checkDatabases(&s)
	}
	if err != nil {
		return fmt.Errorf("%w: the backup of a restore: %w", ErrEntryVersion, err)
	}
	m.exports.Fail(slotmove.ErrReplaced)
	m.core.UnblockAll()
	m.core.NoteErased(restorerecord.AllDatabases)
	m.core.Pops = nil
	for len(s.DBs) < len(m.core.DBs) {
		s.DBs = append(s.DBs, store.NewSegmentedKeyspace(s.DBs[0].Total))
	}
	m.restoring = restoreState{last: &Restored{ID: id, Index: index}}
	m.core.VersionBase += m.core.Seq + 1
	m.core.DBs, m.core.Seq, m.core.Created, m.core.Hash = s.DBs[:len(m.core.DBs)], s.Seq, s.Created, s.Hash
	m.scripts, m.functions, m.core.Indexes, m.indexing = s.scripts, s.functions, s.Indexes, nil
	setOwned(m.core.DBs, m.core.Slots)
	m.core.Gen = 0 // as afterReplace sets it
	m.feeds().Restored(m.beginTx())
	m.afterReplace()
	return nil
}

// checkDatabases rejects a backup that has keys in databases that this cluster lacks.
func (m *machine) checkDatabases(s *state) error {
	for db := len(m.core.DBs); db < len(s.DBs); db++ {
		if s.DBs[db].Keys > 0 {
			return fmt.Errorf("database %d has keys, the cluster has %d databases (databases)", db, len(m.core.DBs))
		}
	}
	return nil
}

const fieldRestoring = "redoubt-restoring"

func (r *restoreState) snapshot(s *machineSnapshot) {
	s.parts = r.parts
	s.meta.Restoring, s.meta.Restored = r.current, r.last
	if r.current != nil || r.last != nil {
		s.meta.Version = snapshotVersionRestore
	}
}

func (s *machineSnapshot) writeRestoring(w *rdb.Writer) error {
	field := []byte{0}
	return s.parts.Each(func(part []byte) error {
		field = append(field[:1], part...)
		w.Aux(fieldRestoring, store.UnsafeString(field))
		return w.Err()
	})
}
