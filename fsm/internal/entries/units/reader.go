// Package units decodes the units of an entry, says what they need of the memory budget, and loads the keys of the next
// calls into the processor's cache. It changes no state. Its callers hold the machine's lock.
package units

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// Reader decodes the units of an entry, and prefetches the keys of those that come next.
type Reader struct {
	units, ahead command.UnitReader
	prefetches   bool
	lead         int           // the number of units that ahead has read and units has not
	last         *command.Spec // the result of the last lookup, if the name alone decided it
	lastName     []byte        // that name, as the client wrote it
}

// Reset starts on the body of an entry.
func (r *Reader) Reset(s *engine.State, body []byte) {
	r.units.Reset(body)
	r.ahead.Reset(body)
	r.prefetches, r.lead = worthPrefetching(s), 0
}

// Release lets go of the entry.
func (r *Reader) Release() {
	r.units.Reset(nil)
	r.ahead.Reset(nil)
}

func worthPrefetching(s *engine.State) bool { return s.DBs[0].Total.Keys >= PrefetchKeysMin }

// Prefetches reports whether the dataset is large enough for reading ahead.
func (r *Reader) Prefetches() bool { return r.prefetches }

// Next returns the next unit, or nil at the end or after an error.
func (r *Reader) Next(s *engine.State) *command.Unit {
	if r.prefetches && r.lead == 0 {
		r.prefetch(s)
	}
	r.lead--
	return r.units.Next()
}

// Err reports a malformed body.
func (r *Reader) Err() error { return r.units.Err() }

// Lookup finds the command of a call. A run of the same command costs one call of find.
func (r *Reader) Lookup(args [][]byte, find func([][]byte) *command.Spec) *command.Spec {
	if r.last != nil && len(args) > 0 && bytes.Equal(args[0], r.lastName) {
		return r.last
	}
	s := find(args)
	if s != nil && s.Parent == nil && len(s.Subcommands) == 0 {
		r.last, r.lastName = s, append(r.lastName[:0], args[0]...)
	}
	return s
}

// prefetch reads ahead until it has a group of keys.
func (r *Reader) prefetch(s *engine.State) {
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
