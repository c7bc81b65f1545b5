package snapfile

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Two AUX fields carry the key metadata that RDB has no place for:
//
//	redoubt-keys   precedes a group of about KeysPerField keys:
//	               { version<<1 | has hint, as uvarint  [hint u8] }*, in the order of the keys
//	redoubt-value  directly precedes one key, and may span several fields; see store.Value.WriteExtra
//
// An encoding hint records what the RDB type and value do not imply; see store.Value.Hint.
const (
	FieldKeys    = "redoubt-keys"
	FieldValue   = "redoubt-value"
	KeysPerField = 1024
)

// BelongsToKeys reports whether a record is a key or one of those fields.
func BelongsToKeys(rec *rdb.Record) bool {
	if rec.Op == rdb.Aux {
		return string(rec.Name) == FieldKeys || string(rec.Name) == FieldValue
	}
	return rec.Op == rdb.Key
}

func appendMark(dst []byte, version uint64, hint byte) []byte {
	if hint == 0 {
		return binary.AppendUvarint(dst, version<<1)
	}
	return append(binary.AppendUvarint(dst, version<<1|1), hint)
}

// Write writes the keys of one of the databases in groups, each preceded by its redoubt-keys field.
func (k *Keys) Write(w *rdb.Writer, ks *store.Keyspace, visibleOnly bool) {
	marks, extra := NewField(w, FieldKeys), NewField(w, FieldValue)
	writeExtra := func(piece []byte) {
		extra.Buf = append(extra.Buf, piece...)
		extra.FlushIfFull()
	}
	var header store.PackedHeader
	write := func(it *store.Item) bool {
		v := valueOf(it, &header)
		if c, ok := v.Obj.(store.Collection); ok {
			v.WriteExtra(writeExtra)
			extra.Flush()
			w.Key(it.Key(), c.RDBType(), it.ExpireAt())
			c.WriteRDB(w)
		} else {
			w.Key(it.Key(), rdb.String, it.ExpireAt())
			v.WriteString(w)
		}
		return w.Err() == nil
	}
	var group []*store.Item
	for ahead := (walk{keys: k, ks: ks, visibleOnly: visibleOnly}); !ahead.ended; {
		behind := ahead
		group = ahead.next(group[:0], KeysPerField)
		for _, it := range group {
			marks.Buf = appendMark(marks.Buf, it.Version, valueOf(it, &header).Hint())
		}
		clear(group)
		marks.Flush()
		if !behind.each(len(group), write) {
			return
		}
	}
}

// valueOf is Item.Value without an allocation. The result is valid until the header is used again.
func valueOf(it *store.Item, header *store.PackedHeader) store.Value {
	if it.Packed() {
		return store.Value{Obj: header.Of(it)}
	}
	return it.Value()
}

// Export writes the visible keys of one of the databases for other servers.
func (k *Keys) Export(w *rdb.Writer, ks *store.Keyspace) {
	all := walk{keys: k, ks: ks, visibleOnly: true}
	all.each(math.MaxInt, func(it *store.Item) bool {
		it.Export(w)
		return w.Err() == nil
	})
}

// Any reports whether one of the databases has a visible key that matches. After a release it finds none.
func (k *Keys) Any(ks *store.Keyspace, matches func(*store.Item) bool) (found bool) {
	all := walk{keys: k, ks: ks, visibleOnly: true}
	all.each(math.MaxInt, func(it *store.Item) bool {
		found = found || matches(it)
		return !found
	})
	return found
}

// KeyReader reads keys with the fields that precede them. The zero value is ready.
type KeyReader struct {
	// Level is the lowest cluster level that supports all values so far.
	Level uint32

	marks []byte // unread rest of the redoubt-keys field
	extra []byte // redoubt-value of the next key
}

// Announce takes a redoubt-keys field.
func (r *KeyReader) Announce(field []byte) error {
	if len(r.marks) > 0 {
		return Corrupt("fewer keys than were announced")
	}
	r.marks = append(r.marks[:0], field...)
	return nil
}

// AddExtra takes a redoubt-value field.
func (r *KeyReader) AddExtra(field []byte) { r.extra = append(r.extra, field...) }

func (r *KeyReader) nextMark() (version uint64, hint byte, ok bool) {
	d := store.Decoder{Rest: r.marks}
	mark := d.Uvarint()
	if mark&1 != 0 {
		hint = d.Byte()
	}
	r.marks = d.Rest
	return mark >> 1, hint, !d.Bad
}

// Value reads the value of the key that in has just returned, for an item of generation 0.
func (r *KeyReader) Value(in *rdb.Reader) (v store.Value, version uint64, err error) {
	version, hint, ok := r.nextMark()
	if !ok {
		return v, 0, errUnannounced
	}
	v, err = r.decode(in, hint)
	return v, version, err
}

var errUnannounced = Corrupt("a key that was not announced")

func (r *KeyReader) decode(in *rdb.Reader, hint byte) (v store.Value, err error) {
	v = store.ReadRDB(in, 0, store.HintedRule(in.Type(), hint))
	if in.Err() != nil {
		return v, in.Err()
	}
	if hint != 0 {
		var ok bool
		if v, ok = v.WithHint(hint); !ok {
			return v, Corrupt("hint %d of type %d", hint, in.Type())
		}
	}
	r.Level = max(r.Level, v.Kind().Type().Level)
	if len(r.extra) > 0 {
		err = r.readExtra(v)
	}
	return v, err
}

func (r *KeyReader) readExtra(v store.Value) error {
	d := store.Decoder{Rest: r.extra}
	if v.ReadExtra(&d) {
		r.Level = max(r.Level, release.LevelCommands)
	}
	if s, ok := v.Obj.(*store.Stream); ok && s.HasActiveTimes() {
		r.Level = max(r.Level, release.LevelRedis8)
	}
	if d.Bad || len(d.Rest) > 0 {
		return Corrupt("what belongs to a value is malformed")
	}
	r.extra = r.extra[:0]
	return nil
}
