package feed

import (
	"encoding/json"
	"sort"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

const (
	// eraSequences is how many IDs an era has in each millisecond. An era is about a Unix time in seconds, so sequence
	// numbers stay below 2^53, where JavaScript can still compare them.
	eraSequences = 1_000_000
	// nodeBytes is what a node of a stream takes besides its entries.
	nodeBytes = 160
)

// eraOf returns the era in which an ID was made. It is the upper part of the sequence number.
func eraOf(id stream.ID) uint64 { return id.Seq / eraSequences }

// nextID returns the ID that follows last at log time now. If a millisecond has no ID of this era left, it borrows the
// next one, because a higher sequence number would belong to another era.
func (f *feed) nextID(last stream.ID, now int64) stream.ID {
	first := stream.ID{Ms: max(uint64(now+f.Clock.LeadMillis), last.Ms), Seq: f.Era * eraSequences}
	switch {
	case first.Compare(last) > 0:
		return first
	case last.Seq+1 == first.Seq+eraSequences:
		return stream.ID{Ms: last.Ms + 1, Seq: first.Seq}
	}
	return stream.ID{Ms: last.Ms, Seq: last.Seq + 1}
}

// nodeIndex tells how many bytes of a stream follow an ID. Offsets count from a point that differs between nodes of the
// cluster, so only their differences may be used.
type nodeIndex struct {
	starts []nodeStart
	end    int64
}

type nodeStart struct {
	base   stream.ID
	offset int64
}

// bytesAfter returns the size of the stream from the node on that has the record after id.
func (f *feed) bytesAfter(st *store.Stream, id stream.ID) int64 {
	next, _ := id.Next()
	starts := f.kept.nodes.starts
	later := sort.Search(len(starts), func(i int) bool { return starts[i].base.Compare(next) > 0 })
	switch {
	case id.Compare(st.Last) >= 0:
		return 0
	case later <= 1: // The first node may have been trimmed.
		return f.kept.size
	}
	return f.kept.nodes.end - starts[later-1].offset
}

func sizeOf(st *store.Stream) int64 { return int64(st.Log.Bytes() + nodeBytes*st.Log.NodeCount()) }

// record is one entry of a feed.
type record struct {
	op, key, kind, cause string
	db, left             int
	expires              int64
	value, old, extra    []byte
	// prev is the last ID of the stream before this record, or zero for a record that is in no stream.
	prev stream.ID
}

var fieldNames = [...]string{
	"op", "db", "key", "type", "value", "old", "expires", "cause", "left", "epoch", "extra", "prev", "feed",
}

// firstFields is how many of those a record has below release.LevelFeedPositions.
const firstFields = 11

// recordFields lays a record out for the stream without allocating.
type recordFields struct {
	list    [2 * len(fieldNames)][]byte
	numbers [4][20]byte
	prev    [41]byte
}

// of returns the names and values of a record's fields. They are valid until the next call.
func (l *recordFields) of(r *record, epoch uint64, identity string) [][]byte {
	var prev []byte
	if !r.prev.IsZero() {
		prev = r.prev.AppendTo(l.prev[:0])
	}
	values := [len(fieldNames)][]byte{
		store.UnsafeBytes(r.op), strconv.AppendInt(l.numbers[0][:0], int64(r.db), 10), store.UnsafeBytes(r.key),
		store.UnsafeBytes(r.kind), r.value, r.old, strconv.AppendInt(l.numbers[1][:0], r.expires, 10),
		store.UnsafeBytes(r.cause), strconv.AppendInt(l.numbers[2][:0], int64(r.left), 10),
		strconv.AppendUint(l.numbers[3][:0], epoch, 10), r.extra, prev, store.UnsafeBytes(identity),
	}
	for i := range values {
		l.list[2*i], l.list[2*i+1] = store.UnsafeBytes(fieldNames[i]), values[i]
	}
	if identity == "" {
		return l.list[:2*firstFields]
	}
	return l.list[:]
}

// writer changes the stream of one feed, from Set.open to close.
type writer struct {
	*feed
	set    *Set
	tx     *engine.Tx
	item   *store.Item
	stream *store.Stream
	epoch  uint64
}

// open copies whatever a snapshot still shares of a feed's stream, so that the writer may change it.
func (s *Set) open(tx *engine.Tx, f *feed) writer {
	f.identify(tx.State)
	w := writer{feed: f, set: s, tx: tx, item: s.item(f), epoch: epochOf(tx.State.Slots)}
	w.stream = engine.Writable(tx, w.item.Big().Obj.(*store.Stream), store.NewStream)
	if w.item.Gen != tx.State.Gen {
		w.item, _ = s.streams.Put(f.kept.place.hash, w.item.Clone(tx.State.Gen))
	}
	return w
}

// close stores the stream and wakes its readers.
func (w *writer) close() {
	w.set.streams.SetValue(w.kept.place.hash, w.item, store.Value{Obj: w.stream})
	clear(w.set.fields.list[:])
	w.set.encoder.Release()
	w.tx.SignalFeed(w.kept.place.key)
}

// each opens the stream of every feed in turn.
func (s *Set) each(tx *engine.Tx, change func(w *writer)) {
	for _, f := range s.all() {
		w := s.open(tx, f)
		change(&w)
		w.close()
	}
}

// append adds a record, and drops old ones if the feed is then too large.
func (w *writer) append(r *record) {
	id := w.nextID(w.stream.Last, w.tx.State.Now)
	r.prev = w.stream.Last
	w.stream.Add(id, w.set.fields.of(r, w.epoch, w.Identity))
	w.noteTypes(id, r)
	if w.stream.Log.NodeCount() > len(w.kept.nodes.starts) {
		w.kept.nodes.starts = append(w.kept.nodes.starts, nodeStart{id, w.kept.nodes.end})
	}
	size := sizeOf(w.stream)
	w.kept.nodes.end += size - w.kept.size
	w.kept.size = size
	w.fit()
}

// mark appends a record that is not about one key.
func (w *writer) mark(op, cause string, db, left int, details changefeed.Details) {
	value, _ := json.Marshal(details) // Its strings are ASCII, and it cannot fail.
	w.append(&record{op: op, cause: cause, db: max(db, 0), left: left, value: value})
}

// fit drops the oldest records until the feed is within MaxBytes. It drops whole nodes, which costs least.
func (w *writer) fit() {
	for w.kept.size > w.MaxBytes {
		for node := range w.stream.Log.Nodes() {
			w.Horizon = node.Last
			break
		}
		w.trim()
	}
}

// dropThrough drops the records up to an ID, if there are any.
func (w *writer) dropThrough(id stream.ID) {
	for last := range w.stream.Log.Backward(stream.ID{}, id) {
		w.Horizon = last.ID
		break
	}
	w.trim()
}

// trim removes what is not after the horizon.
func (w *writer) trim() {
	first, _ := w.Horizon.Next()
	w.stream.Log.Trim(stream.Trim{ByID: true, MinID: first})
	w.kept.nodes.starts = w.kept.nodes.starts[len(w.kept.nodes.starts)-w.stream.Log.NodeCount():]
	w.kept.size = sizeOf(w.stream)
	// A reader whose era ended before the horizon has a gap in any case.
	for len(w.Ended) > 0 && w.Ended[0].Compare(w.Horizon) < 0 {
		w.Ended = w.Ended[1:]
	}
}

// skip stands in for records that cannot be written. It uses up an ID, so that every reader gets a gap.
func (w *writer) skip() {
	w.stream.Last = w.nextID(w.stream.Last, w.tx.State.Now)
	w.Horizon = w.stream.Last
	w.trim()
}
