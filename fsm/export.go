package fsm

import (
	"errors"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
)

// ErrSnapshotReleased means that a snapshot had to give up its keys before it was written.
var ErrSnapshotReleased = snapfile.ErrReleased

// ErrFenced means that a shard cannot tell which of its keys are current.
var ErrFenced = errors.New("the shard does not know which slots it owns until the other shards have answered")

// Visible returns the snapshot as it may leave the cluster, without hidden keys, the slot state, a staged backup, the
// users and the password of an import's source. It fails for a fenced shard, whose export would look complete but be
// empty.
func (s *machineSnapshot) Visible() (*machineSnapshot, error) {
	if s.slots != nil && s.slots.Fenced {
		return nil, ErrFenced
	}
	if s.keys.Released() {
		return nil, ErrSnapshotReleased
	}
	v := s.withoutPassword()
	v.users = new(acl.Users) // Whoever may run PSYNC need not be allowed ACL LIST.
	v.meta.Restoring, v.parts, v.staging = nil, spool.Spool{}, nil
	v.visibleOnly, v.departures, v.meta.Indexing, v.staged = true, nil, nil, slotmove.Pieces{}
	v.meta.Mail = shardmail.State{}
	v.meta.ScriptTime, v.meta.Corrections, v.evictable = 0, 0, nil
	v.meta.FormerSlots, v.meta.Settings = nil, nil
	v.links, v.pops, v.records = nil, nil, nil
	return v, nil
}

// omitted counts the keys of a database that the snapshot leaves out.
func (s *machineSnapshot) omitted(ks *store.Keyspace) (keys, volatile int) {
	if !s.visibleOnly {
		return 0, 0
	}
	return int(ks.Hidden.Keys), int(ks.Hidden.Volatile)
}

// WriteRDB writes the keys and function libraries as a plain dump.rdb. It works on a snapshot and blocks no writes.
func (m *machine) WriteRDB(dst io.Writer) error {
	s, err := m.Snapshot().Visible()
	if err != nil {
		return err
	}
	w := rdb.NewWriter(s.keys.Guard(dst))
	for _, l := range s.libs {
		w.Function(l.Code)
	}
	for db, ks := range s.dbs {
		if ks.VisibleKeys() > 0 {
			w.Database(db, ks.VisibleKeys(), 0)
			s.keys.Export(w, ks)
		}
	}
	if _, err := w.Close(); err != nil {
		return fmt.Errorf("write RDB: %w", err)
	}
	return nil
}
