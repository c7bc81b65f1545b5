package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// unitReader decodes the units of an entry, and prefetches the keys of those that come next.
type unitReader struct {
	units, ahead command.UnitReader
	prefetches   bool
	lead         int           // the number of units that ahead has read and units has not
	last         *command.Spec // the result of the last lookup
}

func (r *unitReader) reset(s *engine.State, body []byte) {
	r.units.Reset(body)
	r.ahead.Reset(body)
	r.prefetches, r.lead = worthPrefetching(s), 0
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

// prefetch reads ahead until it has a group of keys.
func (r *unitReader) prefetch(s *engine.State) {
	var g keyGroup
	for ; g.n < len(g.hashes); r.lead++ {
		u := r.ahead.Next()
		if u == nil {
			break
		}
		g.add(s, u.Calls)
	}
	g.prefetch(s)
}
