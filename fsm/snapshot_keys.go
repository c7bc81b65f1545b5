package fsm

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stream"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Two AUX fields carry the key metadata that RDB has no place for:
//
//	redoubt-keys   precedes a group of about keysPerField keys:
//	               { version<<1 | has hint, as uvarint  [hint u8] }*, in the order of the keys
//	redoubt-value  directly precedes one key, and may span several fields:
//	               for a hash, { deadline uvarint }* in field order, with 0 for none
//	               for a stream, { listpack bytes uvarint }* for the nodes with deleted entries, then store.Stream.Extra
//
// An encoding hint records what the RDB type and value do not imply: a string's encoding, that a set is big, or that a
// hash has had field deadlines.
const (
	fieldKeys    = "redoubt-keys"
	fieldValue   = "redoubt-value"
	keysPerField = 1024

	hintBig      = 1 // of a set
	hintExpiring = 1 // of a hash
)

// writeDatabase writes the keys of a database in groups, each preceded by its redoubt-keys field.
func (s *Snapshot) writeDatabase(w *rdb.Writer, ks *store.Keyspace) {
	a := newAux(w, fieldKeys)
	for group := range s.keys.groups(ks, s.visibleOnly) {
		for _, it := range group {
			hint := encodingHint(it.Value())
			a.buf = binary.AppendUvarint(a.buf, it.Version<<1|uint64(engine.BoolInt(hint != 0)))
			if hint != 0 {
				a.buf = append(a.buf, hint)
			}
		}
		a.flush()
		for _, it := range group {
			if writeKey(w, it); w.Err() != nil {
				return
			}
		}
	}
}

func writeKey(w *rdb.Writer, it *store.Item) {
	v := it.Value()
	c, ok := v.Obj.(store.Collection)
	if !ok {
		w.Key(it.Key(), rdb.String, it.ExpireAt())
		v.WriteString(w)
		return
	}
	switch c := c.(type) {
	case *store.Hash:
		writeDeadlines(c, w)
	case *store.Stream:
		writeStreamExtra(c, w)
	}
	w.Key(it.Key(), c.RDBType(), it.ExpireAt())
	c.WriteRDB(w)
}

// encodingHint returns the hint of a value, or 0 if it needs none.
func encodingHint(v store.Value) byte {
	switch o := v.Obj.(type) {
	case *store.Set:
		return byte(engine.BoolInt(o.Members.Big())) * hintBig
	case *store.Hash:
		return byte(engine.BoolInt(o.Deadlines != nil)) * hintExpiring
	case store.Collection:
		return 0
	}
	if v.Enc == store.EncodingInt || v.Enc == defaultEncoding(v) {
		return 0
	}
	return byte(v.Enc) + 1
}

// defaultEncoding returns the encoding that SET would choose for a string.
func defaultEncoding(v store.Value) store.Encoding {
	if v.Len() > store.EmbstrBytesMax {
		return store.EncodingRaw
	}
	return store.StringValue(store.UnsafeBytes(v.Text())).Enc
}

// withEncodingHint applies a hint to a loaded value. It reports false if the hint is invalid for the value.
func withEncodingHint(v store.Value, hint byte) (store.Value, bool) {
	switch o := v.Obj.(type) {
	case *store.Set:
		return v, hint == hintBig && o.Members.Big()
	case *store.Hash:
		o.EnableDeadlines()
		return v, hint == hintExpiring
	case store.Collection:
		return v, false
	}
	if v.Enc == store.EncodingInt {
		v = store.Value{Str: strconv.FormatInt(v.Num, 10)}
	}
	v.Enc = store.Encoding(hint - 1)
	return v, v.Enc == store.EncodingRaw || v.Enc == store.EncodingEmbstr
}

func writeDeadlines(h *store.Hash, w *rdb.Writer) {
	if h.FirstDeadline() == 0 {
		return
	}
	a := newAux(w, fieldValue)
	for field := range h.Fields.All() {
		a.buf = binary.AppendUvarint(a.buf, uint64(h.Deadline(field)))
		a.flushIfFull()
	}
	a.flush()
}

func readDeadlines(h *store.Hash, d *store.Decoder) {
	for field := range h.Fields.All() {
		if at := d.Uvarint(); at > store.FieldDeadlineMax {
			d.Bad = true
		} else if at != 0 {
			h.SetDeadline(field, int64(at))
		}
	}
}

func writeStreamExtra(s *store.Stream, w *rdb.Writer) {
	a := newAux(w, fieldValue)
	for n := range s.Log.Nodes() {
		if n.Used != n.Count {
			a.buf = binary.AppendUvarint(a.buf, uint64(n.Bytes))
			a.flushIfFull()
		}
	}
	for piece := range slices.Chunk(s.Extra(), store.ChunkBytes) {
		a.buf = append(a.buf, piece...)
		a.flushIfFull()
	}
	a.flush()
}

func readStreamExtra(s *store.Stream, d *store.Decoder) {
	s.Log.Resize(func(n *stream.Node) {
		if n.Used != n.Count {
			n.Bytes = d.Small()
		}
	})
	s.LoadExtra(d)
}
