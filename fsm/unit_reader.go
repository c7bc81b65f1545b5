package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/exthash"
)

const (
	// prefetchKeysMin is the smallest dataset whose keys are prefetched. A smaller one mostly stays in the cache.
	prefetchKeysMin = 1 << 15
	// prefetchKeyBytesMax avoids hashing a long argument, which is unlikely to be a key.
	prefetchKeyBytesMax = 128
)

// unitReader decodes the units of an entry, and prefetches the keys of those that come next. Prefetching changes no
// state, so it can simply guess that a call's first argument is its key.
type unitReader struct {
	units, ahead command.UnitReader
	prefetches   bool
	lead         int           // the number of units that ahead has read and units has not
	last         *command.Spec // the result of the last lookup
}

func (r *unitReader) reset(s *engine.State, body []byte) {
	r.units.Reset(body)
	r.ahead.Reset(body)
	r.prefetches, r.lead = s.DBs[0].Total.Keys >= prefetchKeysMin, 0
}

func (r *unitReader) next(s *engine.State) *command.Unit {
	if r.prefetches && r.lead == 0 {
		r.prefetch(s)
	}
	r.lead--
	return r.units.Next()
}

func (r *unitReader) err() error { return corruptEntry(r.units.Err()) }

// lookup is lookupLogged with a shortcut for a run of the same command.
func (r *unitReader) lookup(args [][]byte) *command.Spec {
	if s := r.last; s == nil || s.Parent != nil || len(s.Subcommands) > 0 || len(args) == 0 || !engine.IsOption(args[0], s.Name) {
		r.last = lookupLogged(args)
	}
	return r.last
}

// prefetch reads ahead until it has a group of keys. It skips those that are in another database than the first.
func (r *unitReader) prefetch(s *engine.State) {
	hashes, db := make([]uint64, 0, exthash.GroupMax), 0
	for ; len(hashes) < cap(hashes); r.lead++ {
		u := r.ahead.Next()
		if u == nil {
			break
		}
		for _, c := range u.Calls[:min(len(u.Calls), cap(hashes)-len(hashes))] {
			if len(c.Args) > 1 && len(c.Args[1]) <= prefetchKeyBytesMax && (len(hashes) == 0 || c.DB == db) {
				hashes, db = append(hashes, s.Hash.Sum(c.Args[1])), c.DB
			}
		}
	}
	if len(hashes) > 1 && db >= 0 && db < len(s.DBs) {
		s.Prefetch(db, hashes)
	}
}
