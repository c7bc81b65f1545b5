package snapfile

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// RawKey is a key as a backup encodes it.
type RawKey struct {
	db             int
	Name           []byte
	Version        uint64
	hint           byte
	deadline       int64
	extra, payload []byte
}

// DB returns the number of the key's database.
func (k *RawKey) DB() int { return k.db }

// Payload returns the value in the form of DUMP.
func (k *RawKey) Payload() []byte { return k.payload }

// rawGroupBytesGoal is the size at which a RawWriter ends a group of keys early.
const rawGroupBytesGoal = 256 << 10

// RawWriter writes keys that are encoded already, in groups as a snapshot does.
type RawWriter struct {
	*rdb.Writer
	// Keys counts the keys that were added.
	Keys    int
	db      int
	pending []RawKey
	buf     []byte // backs pending
}

// NewRawWriter returns a writer for the keys of a file whose beginning w has written.
func NewRawWriter(w *rdb.Writer) *RawWriter { return &RawWriter{Writer: w, db: -1} }

// Add copies a key. EndGroup must follow the last one.
func (w *RawWriter) Add(k *RawKey) {
	if k.db != w.db {
		w.EndGroup()
		w.db = k.db
		w.Database(k.db, 0, 0)
	}
	w.Keys++
	w.pending = append(w.pending, *k)
	if len(w.pending) == KeysPerField || len(w.buf)+len(k.Name)+len(k.extra)+len(k.payload) > rawGroupBytesGoal {
		w.EndGroup()
		return
	}
	kept := &w.pending[len(w.pending)-1]
	kept.Name, kept.extra, kept.payload = w.keep(k.Name), w.keep(k.extra), w.keep(k.payload)
}

func (w *RawWriter) keep(b []byte) []byte {
	w.buf = append(w.buf, b...)
	return w.buf[len(w.buf)-len(b):]
}

// EndGroup writes the pending keys.
func (w *RawWriter) EndGroup() {
	a := NewField(w.Writer, FieldKeys)
	for i := range w.pending {
		a.Buf = appendMark(a.Buf, w.pending[i].Version, w.pending[i].hint)
	}
	a.Flush()
	a = NewField(w.Writer, FieldValue)
	for i := range w.pending {
		k := &w.pending[i]
		for piece := range slices.Chunk(k.extra, FieldBytesGoal) {
			a.Buf = append(a.Buf, piece...)
			a.Flush()
		}
		w.RawKey(k.Name, k.deadline, k.payload)
	}
	clear(w.pending)
	w.pending, w.buf = w.pending[:0], w.buf[:0]
}

// Raw reads the value of a key without decoding it, and fails in if it cannot. The result is valid until the next
// record is read.
func (r *KeyReader) Raw(in *rdb.Reader, db int, rec *rdb.Record) RawKey {
	version, hint, ok := r.nextMark()
	if !ok {
		in.Reject("a key that was not announced")
	}
	k := RawKey{db: db, Name: rec.Name, Version: version, hint: hint, deadline: rec.Deadline, extra: r.extra}
	k.payload, r.extra = in.RawPayload(math.MaxInt), r.extra[:0]
	return k
}
