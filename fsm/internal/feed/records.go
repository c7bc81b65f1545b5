package feed

import (
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

const (
	// The records of one unit get values until they take a quarter of MaxBytes, and the others are stale. If even that
	// takes more than half, they are skipped.
	valuesShare = 4
	keysShare   = 2
	// valuesBytesMax limits those values in a large feed too, because all writes wait while they are encoded.
	valuesBytesMax = 64 << 20
	// rewriteBytesMax limits a value that is repeated because a command without patches has modified it. Adding one
	// item to a large sketch must not cost every node a copy of it.
	rewriteBytesMax = 64 << 10
	// recordBytesMax is the most that a record takes besides its key and its values.
	recordBytesMax = 128
)

// withNodes adds the share that some bytes have in the overhead of a stream's nodes.
func withNodes(bytes int) int64 { return int64(bytes + bytes/8) }

// bareBytes is what a record without values counts for.
func bareBytes(key string) int64 { return withNodes(recordBytesMax + len(key)) }

// valuesRoom returns what the values of a unit may take, if its records take that many bytes without them.
func (f *feed) valuesRoom(bare int64) int64 { return min(f.MaxBytes/valuesShare-bare, valuesBytesMax) }

// EndUnit implements engine.Feeds.
func (s *Set) EndUnit(tx *engine.Tx) {
	u := &s.unit
	u.fixedCause = ""
	u.running = runningCall{}
	clear(u.promised[:])
	if len(u.notes) == 0 && u.overflowed == 0 {
		return
	}
	if u.closed && len(u.notes) > 1 {
		u.merge()
	}
	changed := u.overflowed
	for _, n := range u.notes {
		if n.conclude(tx.State) {
			changed |= n.feeds
		}
	}
	for i, f := range s.feeds {
		if bit := feedMask(1) << i; changed&bit != 0 {
			w := s.open(tx, f)
			w.appendUnit(u, bit)
			w.close()
		}
	}
	u.reset()
}

// conclude finds the net change, and reports whether there is any. A put may still become a patch or stale.
func (n *note) conclude(state *engine.State) bool {
	if n.changes != 0 && n.changes&engine.ChangeExpire == 0 {
		n.item = state.DBs[n.DB].Get(n.hash, n.keyBuffer)
	}
	switch {
	case n.flush:
		n.op = changefeed.OpFlush
	case n.changes == 0, n.item == nil && !n.before.exists:
	case n.item == nil:
		n.op = changefeed.OpDel
	case n.changes == engine.ChangeDeadline:
		n.op = changefeed.OpTTL
	default:
		n.op = changefeed.OpPut
	}
	return n.op != ""
}

// appendUnit appends the records of the notes that have a feed's bit.
func (w *writer) appendUnit(u *unit, bit feedMask) {
	left, bare := 0, int64(0)
	for _, n := range u.notes {
		if n.op != "" && n.feeds&bit != 0 {
			left++
			bare += bareBytes(n.Key)
		}
	}
	if u.overflowed&bit != 0 { // Some keys have no note, and a part of a unit must not pass for all of it.
		w.skip()
		w.beginScan(causeGap)
		return
	}
	room, refilledBy := w.valuesRoom(bare), ""
	if protected, spare := w.set.spare(w.tx, w.feed); protected != nil {
		room = min(room, spare-bare)
	}
	for _, n := range u.notes {
		if n.op == "" || n.feeds&bit == 0 {
			continue
		}
		left--
		if n.flush {
			w.mark(n.op, n.cause, n.DB, left, changefeed.Details{Slots: ownedText(w.tx.State.Slots)})
		} else {
			room -= w.appendNote(n, left, room)
		}
		if n.refilled {
			refilledBy = n.cause
		}
	}
	if refilledBy != "" {
		w.beginScan(refilledBy)
	}
}

// valueLimit returns the most bytes for which withNodes is within room.
func valueLimit(room int64) int { return int(max(room, 0) * 8 / 9) }

// appendNote appends the record of a key, and returns what its values have taken of room.
func (w *writer) appendNote(n *note, left int, room int64) int64 {
	r := record{op: n.op, db: n.DB, key: n.Key, cause: n.cause, left: left, kind: n.before.kind.String()}
	if n.item != nil {
		r.kind, r.expires = n.item.Kind().String(), n.item.ExpireAt()
	}
	var value encode.Value
	if n.op == changefeed.OpPut && !w.NoValues {
		r.op, value = w.encodeChange(n, valueLimit(room))
	}
	var more extra
	more.describe(value)
	r.value = value.Data
	if w.Old {
		r.old = more.describeOld(&n.before, r.kind, min(int(w.Whole), valueLimit(room)-value.Size()))
	}
	r.extra = more.close()
	w.append(&r)
	return withNodes(value.Size() + len(r.old))
}

// encodeChange chooses between put, patch and stale. A put is easiest for consumers, so a patch is only for a value
// above WHOLE. A record is stale if neither fits into limit bytes.
func (w *writer) encodeChange(n *note, limit int) (op string, _ encode.Value) {
	whole := min(int(w.Whole), limit)
	isDocument := n.before.document.Kind() != jsonval.None
	isRepeatable := w.Calls && !n.unrepeatable
	switch {
	case n.isReplaced() || n.patch.Lost || isEmpty(n.item):
	case n.unreported && !isDocument && !isRepeatable:
		limit = min(limit, max(whole, rewriteBytesMax))
	default:
		if v, fits := w.set.encodeWhole(w.tx, n.item, whole); fits {
			return changefeed.OpPut, v
		}
		if v, fits := n.encodePatch(&w.set.encoder, limit); fits {
			return changefeed.OpPatch, v
		}
	}
	if v, fits := w.set.encodeWhole(w.tx, n.item, limit); fits {
		return changefeed.OpPut, v
	}
	return changefeed.OpStale, encode.Value{}
}

// isEmpty reports whether an item is a stream without entries, which has no first ID for a patch.
func isEmpty(it *store.Item) bool {
	return it.Kind() == store.KindStream && it.Big().Obj.(*store.Stream).Size() == 0
}

func (n *note) encodePatch(e *encode.Encoder, limit int) (_ encode.Value, fits bool) {
	if root, isDocument := jsondoc.RootOf(n.item); isDocument {
		// A patch that is much longer than the document helps nobody.
		return e.DocumentPatch(n.before.document, root, min(limit, recordBytesMax+2*root.Size()))
	}
	return e.Patch(n.item, &n.patch, limit)
}

// wholeRecord returns the put of an item, or a stale record if its value has more than limit bytes.
func wholeRecord(tx *engine.Tx, e *encode.Encoder, f *feed, it *store.Item, limit int) record {
	r := record{op: changefeed.OpPut, key: it.Key(), kind: it.Kind().String(), expires: it.ExpireAt()}
	if f.NoValues {
		return r
	}
	value, fits := e.Whole(it, limit, tx)
	if !fits {
		r.op = changefeed.OpStale
		return r
	}
	var more extra
	more.describe(value)
	r.value, r.extra = value.Data, more.close()
	return r
}

// extra builds the field of that name: a JSON object, or nothing if it would be empty.
type extra struct{ buf []byte }

func (x *extra) add(name, value string) {
	separator := byte(',')
	if len(x.buf) == 0 {
		separator = '{'
	}
	x.buf = append(append(append(x.buf, separator, '"'), name...), '"', ':')
	x.buf = append(x.buf, value...)
}

func (x *extra) close() []byte {
	if len(x.buf) == 0 {
		return nil
	}
	return append(x.buf, '}')
}

func (x *extra) describe(v encode.Value) {
	if v.Base64 {
		x.add("base64", "true")
	}
	if len(v.Deadlines) > 0 {
		x.add("expires", store.UnsafeString(v.Deadlines))
	}
}

// describeOld returns the former value if it has at most limit bytes, and says what the record would leave in doubt.
func (x *extra) describeOld(b *before, kind string, limit int) []byte {
	switch {
	case !b.exists:
		x.add("old", `"absent"`)
		return nil
	case !b.hasValue || b.value.Size() > limit:
		x.add("old", `"large"`)
		return nil
	case b.value.Base64:
		x.add("old_base64", "true")
	}
	if b.kind.String() != kind {
		x.add("old_type", `"`+b.kind.String()+`"`)
	}
	return b.value.Data
}
