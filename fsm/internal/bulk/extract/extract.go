// Package extract prepares a replayed state for offline tools: it cuts a database down to the chosen keys, and lists
// what the state defines beside keys. Nothing here runs in a node, and the caller holds the machine's lock.
package extract

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Choice has the fields of fsm.Extract, which describes them, but a moment for each part of the slots.
type Choice struct {
	Slots *slots.Set
	Match func(db int, key string) bool
	Omit  func(db int, key string, hasTTL bool) bool
	Parts []Part
	Now   int64
	Shift bool
}

// Part is the slots of one shard. Each shard has its own log time, and its deadlines mean nothing by another's.
type Part struct {
	Slots  slots.Set
	Moment int64
}

// Counts has the fields of fsm.Extracted.
type Counts struct{ Keys, Expiring, Lapsed int }

// Earliest returns a time by which no key of the result has expired.
func (e *Choice) Earliest() int64 {
	earliest := int64(math.MaxInt64)
	for _, p := range e.Parts {
		earliest = min(earliest, p.Moment+e.shift(p.Moment))
	}
	return earliest
}

// shift returns how far the deadlines of a moment move. It is negative if log time was ahead.
func (e *Choice) shift(moment int64) int64 {
	if !e.Shift {
		return 0
	}
	return e.Now - moment
}

// Apply removes the keys of a database that are not chosen, shifts the deadlines of the others, and adds them to n.
func (e *Choice) Apply(state *engine.State, db int, n *Counts) {
	ks := state.DBs[db]
	var dropped, shifted []*store.Item // A keyspace must not change while it is walked.
	for it := range ks.Each {
		moment, chosen := e.chooses(db, it)
		shift := e.shift(moment)
		if !chosen || !adjustFields(it, moment, shift) || e.Omit != nil && e.Omit(db, it.Key(), it.ExpireAt() != 0) {
			dropped = append(dropped, it)
			continue
		}
		if shift < 0 {
			backdateDeliveries(it, shift)
		}
		n.Keys++
		if it.ExpireAt() == 0 {
			continue
		}
		n.Expiring++
		if it.ExpireAt() <= e.Now {
			n.Lapsed++
		}
		if shift != 0 {
			shifted = append(shifted, it)
		}
	}
	for _, it := range dropped {
		ks.Remove(state.Hash.Sum(store.UnsafeBytes(it.Key())), it.Key(), state.Gen)
	}
	for _, it := range shifted {
		moment, _ := e.chooses(db, it)
		shift := e.shift(moment)
		key := store.UnsafeBytes(it.Key())
		hash := state.Hash.Sum(key)
		ks.SetDeadline(hash, ks.Get(hash, key), min(it.ExpireAt(), math.MaxInt64-max(shift, 0))+shift, state.Gen)
	}
}

// chooses reports whether a key is taken, and returns the moment of its shard.
func (e *Choice) chooses(db int, it *store.Item) (moment int64, chosen bool) {
	slot := slots.Of(store.UnsafeBytes(it.Key()))
	for i := range e.Parts {
		moment = e.Parts[i].Moment
		if e.Parts[i].Slots.Has(slot) {
			break
		}
	}
	return moment, (it.ExpireAt() == 0 || it.ExpireAt() > moment) &&
		(e.Slots == nil || e.Slots.Has(slot)) &&
		(e.Match == nil || e.Match(db, it.Key()))
}

// adjustFields removes the fields of a hash that had expired at a moment, and shifts the other deadlines. It returns
// false if no field is left.
func adjustFields(it *store.Item, moment, shift int64) bool {
	h := store.UnpackedHash(it)
	if h == nil || h.FirstDeadline() == 0 {
		return true
	}
	h.Expire(moment, math.MaxInt)
	if shift != 0 {
		h.ShiftDeadlines(shift)
	}
	return h.Size() > 0
}

// backdateDeliveries keeps the idle times of a stream's pending entries and consumers.
func backdateDeliveries(it *store.Item, shift int64) {
	if b := it.Big(); b != nil {
		if s, ok := b.Obj.(*store.Stream); ok {
			s.ShiftDeliveries(shift)
		}
	}
}
