package fsm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/fsm/internal/search/ft"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// BackupMeta describes the origin and contents of a backup.
type BackupMeta = backup.Meta

// WriteBackup writes the snapshot in the format of package backup. The caller describes the node in by; the cluster id,
// index, slots and key count are filled in here. Members, terms, blocked calls and restore progress are left out,
// because they belong to this cluster at this time.
func (s *machineSnapshot) WriteBackup(dst io.Writer, by BackupMeta) error {
	users := s.users
	by.Configuration = cmp.Or(by.Configuration, s.configuration()) // A backup that is written again has its own.
	s, err := s.Visible()
	if err != nil {
		return err
	}
	s.users = users
	by.ClusterID, by.Index, by.Keys = s.meta.ClusterID, s.meta.Index, s.Keys()
	if by.Unconfirmed != "" {
		by.TimeMilli = min(by.TimeMilli, s.meta.Time)
	}
	if s.slots != nil {
		by.Cluster, by.Slots = s.slots.Cluster, &s.slots.Owned
	}
	w, err := s.beginBackup(s.keys.Guard(dst), by)
	if err != nil {
		return err
	}
	s.writeKeys(w.Writer)
	return w.close()
}

// backupWriter writes the keys and the end of a backup.
type backupWriter struct {
	*rdb.Writer
	sums *backup.Sums
}

// beginBackup writes everything that precedes the keys.
func (s *machineSnapshot) beginBackup(dst io.Writer, by BackupMeta) (backupWriter, error) {
	state, err := json.Marshal(snapshotMeta{
		Version: snapshotVersion, Index: s.meta.Index, Time: s.meta.Time, Seq: s.meta.Seq, ClusterID: s.meta.ClusterID,
		Databases: s.meta.Databases, HashKey0: s.meta.HashKey0, HashKey1: s.meta.HashKey1,
	})
	if err != nil {
		return backupWriter{}, fmt.Errorf("backup: %w", err)
	}
	meta, err := json.Marshal(by)
	if err != nil {
		return backupWriter{}, fmt.Errorf("backup: %w", err)
	}
	sums := backup.NewSums(dst)
	w := rdb.NewWriter(sums)
	w.Aux(fieldState, store.UnsafeString(state))
	w.Aux(backup.FieldMeta, store.UnsafeString(meta))
	s.writeCode(w)
	ft.WriteCatalog(w, s.indexes.ForBackup())
	if s.users != nil {
		aclstate.Write(w, s.users)
	}
	return backupWriter{w, sums}, nil
}

func (w backupWriter) close() error {
	w.Flush() // the checksums must cover everything before them
	w.Aux(backup.FieldSums, store.UnsafeString(w.sums.Value()))
	if _, err := w.Close(); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}
