// Package readcopy copies what a long read needs of the state, so that it can go on without the lock (ADR 44). Its
// callers hold the machine's lock, at least for reading.
package readcopy

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// borrowedKeysMax is the most keys that are copied one by one. For more, copying everything is quicker.
const borrowedKeysMax = 1024

// Plan says what some calls need of the state. A copy of just their keys keeps less garbage alive than one of
// everything, and spares later writes from cloning the pages of the key table.
type Plan struct {
	// Everything is set if the calls may read any key. Bytes is the size of the data in the copy.
	Everything bool
	Bytes      int64
	keys       []plannedKey
}

type plannedKey struct {
	db   int
	hash uint64
}

// NewPlan finds the keys of the calls.
func NewPlan(s *engine.State, calls []command.Call) Plan {
	plan := planKeys(s, calls)
	if s.Feeds != nil && slices.ContainsFunc(calls, func(c command.Call) bool { return changefeed.Mentioned(c.Args) }) {
		plan.Bytes += s.Feeds.Keyspace().Bytes
	}
	return plan
}

func planKeys(s *engine.State, calls []command.Call) (plan Plan) {
	everything := Plan{Everything: true, Bytes: s.DBs[0].Total.Bytes}
	for i := range calls {
		c := &calls[i]
		if len(c.Args) == 0 || c.DB >= len(s.DBs) {
			continue
		}
		if !c.Spec.NamesAllKeys() || c.Spec.Name == "feed|read" { // That one names a stream, and may return any key.
			return everything
		}
		refs, err := c.Spec.FindKeys(c.Args)
		if err != nil || len(refs) == 0 || len(plan.keys)+len(refs) > borrowedKeysMax {
			return everything
		}
		for _, ref := range refs {
			if it := plan.add(s, c.DB, c.Args[ref.Pos]); it != nil {
				plan.addLinked(s, c.DB, it)
			}
		}
	}
	plan.Bytes = min(plan.Bytes, everything.Bytes) // A key may have been named many times.
	return plan
}

// add plans a key if it exists, and returns its item.
func (plan *Plan) add(s *engine.State, db int, key []byte) *store.Item {
	hash := s.Hash.Sum(key)
	it := s.DBs[db].Get(hash, key)
	if it != nil {
		plan.keys = append(plan.keys, plannedKey{db, hash})
		plan.Bytes += it.CountedSize()
	}
	return it
}

func (plan *Plan) addLinked(s *engine.State, db int, it *store.Item) {
	if l, ok := datatype.LinkedOf(it); ok {
		for _, key := range l.LinkedKeys() {
			plan.add(s, db, store.UnsafeBytes(key))
		}
	}
}

// Copy carries out the plan. It raises the generation of s, so the caller must exclude other calls.
func (plan Plan) Copy(s *engine.State) *engine.State {
	empty := store.NewKeyspace(new(*s.DBs[0].Total))
	dbs := slices.Repeat([]*store.Keyspace{empty}, len(s.DBs))
	for _, k := range plan.keys {
		if dbs[k.db] == empty {
			dbs[k.db] = store.NewKeyspace(empty.Total)
		}
		dbs[k.db].Borrow(s.DBs[k.db], k.hash)
	}
	state := s.CopyForRead(dbs)
	if !plan.Everything {
		return state
	}
	for i, ks := range s.DBs {
		if ks.Keys > 0 {
			dbs[i] = ks.Copy()
		}
	}
	return state
}
