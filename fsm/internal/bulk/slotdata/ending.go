package slotdata

import (
	"iter"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// fieldsPerRecord keeps the work on a large hash's expired fields in small steps.
const fieldsPerRecord = 256

// longAgo is a deadline that has passed on every shard, but not at the time 0 at which the target sets it.
const longAgo = "1"

// Ending holds what follows the last change of a move. First comes the number of keys, as a safeguard before the source
// deletes its copy. Then come the keys and fields that had expired at the release but were not removed yet, which would
// reappear at a target whose clock is behind. They get a deadline in the distant past and stay. Hidden keys never
// expire, so whichever shard ends up with the slots removes them and announces that, once. Raising the target's log
// time would be cheaper, but one shard's wrong clock could then expire the keys of another.
type Ending struct {
	set    *slots.Set
	now    int64
	counts []byte // encoded records
	dbs    []expiring
}

// expiring is a copy of a database in which something has expired.
type expiring struct {
	db int
	ks *store.Keyspace
}

// NewEnding captures the state at the release, at no cost per key. It needs exclusive access to s; the result needs
// none.
func NewEnding(s *engine.State, set *slots.Set) *Ending {
	e := &Ending{set: set, now: s.Now}
	for db, ks := range s.DBs {
		keys := countKeys(ks, set)
		if keys == 0 {
			continue
		}
		e.counts = store.AppendNumbers(e.counts, recordCount, uint64(db), uint64(keys))
		if e.anyDue(ks.Deadlines) || e.anyDue(ks.Fields) {
			s.Gen = store.NextGeneration(s.Gen)
			e.dbs = append(e.dbs, expiring{db, ks.Copy()})
		}
	}
	return e
}

func countKeys(ks *store.Keyspace, set *slots.Set) (keys int64) {
	for _, c := range ks.SlotCounts(set) {
		keys += c.Keys
	}
	return keys
}

func (e *Ending) anyDue(index *store.ExpiryIndex) bool {
	first, ok := index.GetAt(0)
	return ok && first.At <= e.now
}

// due yields the deadlines in the slots that have passed, and makes room in w for each.
func (e *Ending) due(w *store.PartWriter, index *store.ExpiryIndex) iter.Seq[store.Deadline] {
	return func(yield func(store.Deadline) bool) {
		index.Ascend(store.Deadline{At: math.MinInt64}, func(d store.Deadline) bool {
			return d.At <= e.now && (!e.set.Has(slots.Of(store.UnsafeBytes(d.Key))) || w.Reserve(keyCost) && yield(d))
		})
	}
}

// Write writes the records. It ends early if w is stopped.
func (e *Ending) Write(w *store.PartWriter) {
	w.Buf = append(w.Buf, e.counts...)
	for _, x := range e.dbs {
		for d := range e.due(w, x.ks.Deadlines) {
			w.Buf = appendTimelessCall(w.Buf, x.db, "pexpireat", d.Key, longAgo)
		}
		for d := range e.due(w, x.ks.Fields) {
			if it := x.ks.Get(d.Hash, store.UnsafeBytes(d.Key)); it.ExpireAt() == 0 || it.ExpireAt() > e.now {
				e.writeFields(w, x.db, it)
			}
		}
	}
}

func (e *Ending) writeFields(w *store.PartWriter, db int, it *store.Item) {
	var fields []string
	for field := range store.UnpackedHash(it).ExpiredFields(e.now) {
		if len(fields) == fieldsPerRecord {
			w.Buf, fields = appendBackdatedFields(w.Buf, db, it.Key(), fields), fields[:0]
			if !w.Reserve(fieldsPerRecord * keyCost) {
				return
			}
		}
		fields = append(fields, field)
	}
	w.Buf = appendBackdatedFields(w.Buf, db, it.Key(), fields)
}

func appendBackdatedFields(dst []byte, db int, key string, fields []string) []byte {
	args := []string{"hpexpireat", key, longAgo, "fields", strconv.Itoa(len(fields))}
	return appendTimelessCall(dst, db, append(args, fields...)...)
}

// appendTimelessCall appends a call that runs at time 0, when nothing has expired.
func appendTimelessCall(dst []byte, db int, args ...string) []byte {
	const flags, time = 0, 0
	dst = store.AppendNumbers(dst, recordCall, uint64(db), flags, time, uint64(len(args)))
	for _, arg := range args {
		dst = store.AppendString(dst, arg)
	}
	return dst
}
