package fsm

import (
	"encoding/json"
	"io"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// BackupReader reads the keys of a backup without decoding their values.
type BackupReader struct {
	Meta BackupMeta
	l    loader // holds the state without keys
	db   int
	keys int
	done bool  // the backup has ended, and was intact
	err  error // why reading has stopped before that
}

// OpenBackup reads everything that precedes the keys of a backup.
func OpenBackup(src io.Reader) (*BackupReader, error) {
	in, err := rdb.NewReader(src)
	if err != nil {
		return nil, err
	}
	in.KnowsModule = store.KnowsModule
	r := &BackupReader{l: loader{in: in}, db: -1}
	for r.db < 0 && r.more() {
		if rec := r.record(); rec.Op == rdb.Key {
			return nil, backup.ErrNoBackup
		}
	}
	if r.err == nil && r.l.s.DBs == nil {
		return nil, backup.ErrNoBackup
	}
	r.Meta.LogTimeMilli = r.l.s.Now
	return r, r.err
}

// HasChangedKeys reports whether the cluster had ever changed a key, since its start or its last restore.
func (r *BackupReader) HasChangedKeys() bool { return r.l.s.Seq > 0 }

func (r *BackupReader) more() bool { return !r.done && r.err == nil }

// record reads one record and processes it, unless it is a key.
func (r *BackupReader) record() (rec rdb.Record) {
	if rec, r.err = r.l.in.Next(); r.err != nil {
		return rdb.Record{}
	}
	switch rec.Op {
	case rdb.Aux:
		r.err = r.field(string(rec.Name), rec.Value)
	case rdb.Function:
		r.l.sources = append(r.l.sources, string(rec.Value))
	case rdb.Database:
		r.db = int(min(rec.DB, DatabasesMax))
	case rdb.End:
		if r.done = rec.HasChecksum && r.keys == r.Meta.Keys; !r.done {
			r.err = snapfile.Corrupt("it has no checksum, or %d keys in place of %d", r.keys, r.Meta.Keys)
		}
	}
	return rec
}

func (r *BackupReader) field(name string, value []byte) error {
	switch {
	case name == fieldState:
		return r.l.loadMeta(value)
	case r.l.s.DBs == nil:
		return backup.ErrNoBackup
	case name == backup.FieldMeta:
		return json.Unmarshal(value, &r.Meta)
	case name == backup.FieldSums:
		return nil
	}
	return r.l.loadField(name, value)
}

// next reads a key, which is valid until the following call. It returns false at the end or after an error.
func (r *BackupReader) next(k *snapfile.RawKey) bool {
	for r.more() {
		if rec := r.record(); rec.Op == rdb.Key {
			*k = r.l.keys.Raw(r.l.in, r.db, &rec)
			r.keys, r.err = r.keys+1, r.l.in.Err()
			return r.err == nil
		}
	}
	return false
}

// rawKeyWriter writes a backup whose keys are encoded already.
type rawKeyWriter struct {
	*snapfile.RawWriter
	file backupWriter
}

func newRawKeyWriter(dst io.Writer, head *machineSnapshot, meta BackupMeta) (*rawKeyWriter, error) {
	w, err := head.beginBackup(dst, meta)
	return &rawKeyWriter{snapfile.NewRawWriter(w.Writer), w}, err
}

func (w *rawKeyWriter) close() error {
	w.EndGroup()
	return w.file.close()
}
