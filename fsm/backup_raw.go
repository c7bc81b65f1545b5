package fsm

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// rawKey is a key as a backup encodes it. See snapshot_keys.go.
type rawKey struct {
	db                   int
	version              uint64
	hint                 byte
	deadline             int64
	name, extra, payload []byte
}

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
	r := &BackupReader{l: loader{in: in}, db: -1}
	for r.db < 0 && r.more() {
		if rec := r.record(); rec.Op == rdb.Key {
			return nil, backup.ErrNoBackup
		}
	}
	if r.err == nil && r.l.s.DBs == nil {
		return nil, backup.ErrNoBackup
	}
	return r, r.err
}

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
			r.err = r.l.corrupt("it has no checksum, or %d keys in place of %d", r.keys, r.Meta.Keys)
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
func (r *BackupReader) next(k *rawKey) bool {
	for r.l.extra = r.l.extra[:0]; r.more(); {
		rec := r.record()
		if rec.Op != rdb.Key {
			continue
		}
		d := store.Decoder{Rest: r.l.keyMeta}
		mark := d.Uvarint()
		*k = rawKey{db: r.db, version: mark >> 1, deadline: rec.Deadline, name: rec.Name, extra: r.l.extra}
		if mark&1 != 0 {
			k.hint = d.Byte()
		}
		if r.l.keyMeta = d.Rest; d.Bad {
			r.l.in.Reject("a key that was not announced")
		}
		k.payload = r.l.in.RawPayload(math.MaxInt)
		r.keys, r.err = r.keys+1, r.l.in.Err()
		return r.err == nil
	}
	return false
}

// rawGroupBytesGoal is the size at which a rawKeyWriter ends a group of keys early.
const rawGroupBytesGoal = 256 << 10

// rawKeyWriter writes keys that are encoded already, in groups as a snapshot does.
type rawKeyWriter struct {
	backupWriter
	db      int
	keys    int
	pending []rawKey
	buf     []byte // backs pending
}

func newRawKeyWriter(dst io.Writer, head *Snapshot, meta BackupMeta) (*rawKeyWriter, error) {
	w, err := head.beginBackup(dst, meta)
	return &rawKeyWriter{backupWriter: w, db: -1}, err
}

func (w *rawKeyWriter) add(k *rawKey) {
	if k.db != w.db {
		w.flushGroup()
		w.db = k.db
		w.Database(k.db, 0, 0)
	}
	w.keys++
	w.pending = append(w.pending, *k)
	if len(w.pending) == keysPerField || len(w.buf)+len(k.name)+len(k.extra)+len(k.payload) > rawGroupBytesGoal {
		w.flushGroup()
		return
	}
	kept := &w.pending[len(w.pending)-1]
	kept.name, kept.extra, kept.payload = w.keep(k.name), w.keep(k.extra), w.keep(k.payload)
}

func (w *rawKeyWriter) keep(b []byte) []byte {
	w.buf = append(w.buf, b...)
	return w.buf[len(w.buf)-len(b):]
}

func (w *rawKeyWriter) flushGroup() {
	a := newAux(w.Writer, fieldKeys)
	for i := range w.pending {
		if k := &w.pending[i]; k.hint == 0 {
			a.buf = binary.AppendUvarint(a.buf, k.version<<1)
		} else {
			a.buf = append(binary.AppendUvarint(a.buf, k.version<<1|1), k.hint)
		}
	}
	a.flush()
	a = newAux(w.Writer, fieldValue)
	for i := range w.pending {
		k := &w.pending[i]
		for piece := range slices.Chunk(k.extra, fieldBytesGoal) {
			a.buf = append(a.buf, piece...)
			a.flush()
		}
		w.RawKey(k.name, k.deadline, k.payload)
	}
	clear(w.pending)
	w.pending, w.buf = w.pending[:0], w.buf[:0]
}

func (w *rawKeyWriter) close() error {
	w.flushGroup()
	return w.backupWriter.close()
}
