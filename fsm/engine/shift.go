package engine

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// shiftKeysGoal is how many keys ShiftTimes changes between two runs of the cleaner.
const shiftKeysGoal = 1024

// ShiftTimes moves the deadlines of all keys and hash fields, and the times of the consumer groups of all streams. It
// reports whether there was any deadline. No key counts as modified, since each has as long to live as before.
func (tx *Tx) ShiftTimes(millis int64) (hasDeadlines bool) {
	type place struct {
		hash uint64
		key  string
	}
	var places []place // A keyspace must not change while it is walked.
	for _, ks := range tx.State.DBs {
		hasDeadlines = hasDeadlines || ks.Deadlines.Len()+ks.Fields.Len() > 0
		for from, more := uint64(0), true; more; {
			places, more = places[:0], false
			ks.Ascend(from, func(hash uint64, it *store.Item) bool {
				if n := len(places); n >= shiftKeysGoal && places[n-1].hash != hash {
					from, more = hash, true
				} else if it.ExpireAt() != 0 || it.IndexedFieldDeadline() != 0 || streamWithGroups(it) != nil {
					places = append(places, place{hash, strings.Clone(it.Key())})
				}
				return !more
			})
			for _, p := range places {
				tx.shiftItem(ks, p.hash, ks.Get(p.hash, store.UnsafeBytes(p.key)), millis)
			}
			tx.State.Clean()
		}
	}
	return hasDeadlines
}

func streamWithGroups(it *store.Item) *store.Stream {
	if it.Kind() != store.KindStream {
		return nil
	}
	if s := it.Value().Obj.(*store.Stream); s.Groups.Len() > 0 {
		return s
	}
	return nil
}

func (tx *Tx) shiftItem(ks *store.Keyspace, hash uint64, it *store.Item, millis int64) {
	gen := tx.State.Gen
	if at := it.ExpireAt(); at != 0 {
		it = ks.SetDeadline(hash, it, store.ShiftTime(at, millis), gen)
	}
	var changed store.Collection
	if it.IndexedFieldDeadline() != 0 {
		h := Writable(tx, store.UnpackedHash(it), store.NewHash)
		h.ShiftDeadlines(millis)
		changed = h
	} else if s := streamWithGroups(it); s != nil {
		s = Writable(tx, s, store.NewStream)
		s.ShiftDeliveries(millis)
		changed = s
	} else {
		return
	}
	if it.Gen != gen {
		it, _ = ks.Put(hash, it.Clone(gen))
	}
	ks.SetValue(hash, it, store.Value{Obj: changed})
}
