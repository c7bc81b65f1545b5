package fsm

import (
	"errors"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/fsm/internal/spool"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// ErrFenced means that a shard cannot tell which of its keys are current.
var ErrFenced = errors.New("the shard does not know which slots it owns until the other shards have answered")

// Visible returns the snapshot as it may leave the cluster, without hidden keys, the slot state and a staged backup. It
// fails for a fenced shard, whose export would look complete but be empty.
func (s *Snapshot) Visible() (*Snapshot, error) {
	if s.slots != nil && s.slots.Fenced {
		return nil, ErrFenced
	}
	if s.keys.released.Load() {
		return nil, ErrSnapshotReleased
	}
	v := *s
	v.meta.Restoring, v.parts, v.staging = nil, spool.Spool{}, nil
	v.visibleOnly, v.departures, v.meta.Indexing, v.staged = true, nil, nil, stagedRecords{}
	v.meta.ScriptTime, v.evictable = 0, nil
	v.meta.FormerSlots = nil
	return &v, nil
}

// omitted counts the keys of a database that the snapshot leaves out.
func (s *Snapshot) omitted(ks *store.Keyspace) (keys, volatile int) {
	if !s.visibleOnly {
		return 0, 0
	}
	return int(ks.Hidden.Keys), int(ks.Hidden.Volatile)
}

// WriteRDB writes the keys and function libraries as a plain dump.rdb. It works on a snapshot and blocks no writes.
func (m *Machine) WriteRDB(dst io.Writer) error {
	s, err := m.Snapshot().Visible()
	if err != nil {
		return err
	}
	w := rdb.NewWriter(s.keys.guard(dst))
	for _, l := range s.libs {
		w.Function(l.Code)
	}
	for db, ks := range s.dbs {
		if ks.VisibleKeys() > 0 {
			w.Database(db, ks.VisibleKeys(), 0)
			for group := range s.keys.groups(ks, true) {
				writeItems(w, group)
			}
		}
	}
	if _, err := w.Close(); err != nil {
		return fmt.Errorf("write RDB: %w", err)
	}
	return nil
}

func writeItems(w *rdb.Writer, items []*store.Item) {
	for _, it := range items {
		if w.Err() != nil {
			return
		}
		v := it.Value()
		if o, ok := v.Obj.(store.Collection); ok {
			writeCollection(w, it, o)
			continue
		}
		w.Key(it.Key(), rdb.String, it.ExpireAt())
		w.String(v.Text())
	}
}

// writeCollection writes one collection. A hash with field deadlines uses the format of Redis 7.4.
func writeCollection(w *rdb.Writer, it *store.Item, o store.Collection) {
	if h, ok := o.(*store.Hash); ok && h.FirstDeadline() != 0 {
		w.Key(it.Key(), rdb.HashFields, it.ExpireAt())
		w.HashFields(h.Size(), h.FirstDeadline(), h.Fields.All(), h.Deadline)
		return
	}
	w.Key(it.Key(), o.RDBType(), it.ExpireAt())
	o.WriteRDB(w)
}
