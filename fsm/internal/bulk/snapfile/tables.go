package snapfile

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// FieldBlocked has the blocked calls.
const FieldBlocked = "redoubt-waiting"

// WriteTable writes the buckets that are not zero. t may be nil.
func WriteTable(w *rdb.Writer, field string, t *engine.CreationTable) {
	a := NewField(w, field)
	for i, seq := range t.All() {
		a.Buf = binary.AppendUvarint(binary.AppendUvarint(a.Buf, uint64(i)), seq)
		a.FlushIfFull()
	}
	a.Flush()
}

// WriteBlocked writes the blocked calls. last is the id of the last call that has blocked.
func WriteBlocked(w *rdb.Writer, last uint64, calls tree.Map[uint64, *engine.BlockedCall]) {
	if last == 0 {
		return
	}
	a := NewField(w, FieldBlocked)
	a.Buf = binary.AppendUvarint(a.Buf, last)
	for _, e := range calls.Scan {
		if len(a.Buf) >= FieldBytesGoal {
			a.Flush()
			a.Buf = binary.AppendUvarint(a.Buf, last)
		}
		a.Buf = appendBlockedCall(e, a.Buf)
	}
	a.Flush()
}

func appendBlockedCall(e *engine.BlockedCall, dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, e.ID), uint64(e.DB))
	dst = binary.AppendUvarint(dst, uint64(len(e.Keys)))
	for _, key := range e.Keys {
		dst = store.AppendString(dst, key)
	}
	dst = binary.AppendUvarint(dst, uint64(len(e.Args)))
	for _, arg := range e.Args {
		dst = store.AppendString(dst, store.UnsafeString(arg))
	}
	return dst
}

// LoadTable reads a field of WriteTable.
func LoadTable(field string, t *engine.CreationTable, payload []byte) error {
	d := store.Decoder{Rest: payload}
	for len(d.Rest) > 0 && !d.Bad {
		bucket, seq := d.Uvarint(), d.Uvarint()
		if bucket >= engine.CreationBuckets {
			return Corrupt("%s bucket %d", field, bucket)
		}
		t.Set(int(bucket), seq)
	}
	if d.Bad {
		return Corrupt("%s malformed", field)
	}
	return nil
}

// LoadBlocked reads a field of WriteBlocked.
func LoadBlocked(s *engine.Data, payload []byte) error {
	d := store.Decoder{Rest: payload}
	s.Blocked.Last = d.Uvarint()
	for before := uint64(0); len(d.Rest) > 0 && !d.Bad; {
		e := readBlockedCall(&d)
		hasDB := e.DB < len(s.DBs) || e.DB == engine.FeedDB && hasFeeds(s, e.Keys)
		d.Bad = d.Bad || e.ID <= before || e.ID > s.Blocked.Last || !hasDB ||
			engine.Table.Lookup(e.Args) == nil
		if !d.Bad {
			s.Blocked.Add(e)
			before = e.ID
		}
	}
	if d.Bad {
		return Corrupt("waiting malformed")
	}
	return nil
}

// hasFeeds reports whether all names are those of the streams of feeds, and there is at least one.
func hasFeeds(s *engine.Data, names []string) bool {
	return s.Feeds != nil && len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		key := store.UnsafeBytes(name)
		return s.Feeds.Keyspace().Get(s.Hash.Sum(key), key) == nil
	})
}

func readBlockedCall(d *store.Decoder) *engine.BlockedCall {
	e := &engine.BlockedCall{ID: d.Uvarint(), DB: d.Small()}
	for range d.Count() {
		e.Keys = append(e.Keys, string(d.Bytes()))
	}
	for range d.Count() {
		e.Args = append(e.Args, slices.Clone(d.Bytes()))
	}
	return e
}
