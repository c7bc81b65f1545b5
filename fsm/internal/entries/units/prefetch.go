package units

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/exthash"
)

const (
	// PrefetchKeysMin is the smallest dataset whose keys are prefetched. A smaller one mostly stays in the cache.
	PrefetchKeysMin = 1 << 15
	// prefetchKeyBytesMax avoids hashing a long argument, which is unlikely to be a key.
	prefetchKeyBytesMax = 128
)

// keyGroup collects keys whose cache misses should overlap. Prefetching changes no state, so it can simply guess that a
// call's first argument is its key, and that a script uses the first of its keys.
type keyGroup struct {
	hashes [exthash.GroupMax]uint64
	n, db  int
}

// add takes as many calls as fit. It skips those that are in another database than the group's first.
func (g *keyGroup) add(s *engine.State, calls []command.Call) {
	for _, c := range calls[:min(len(calls), len(g.hashes)-g.n)] {
		key := 1
		if c.Spec != nil && c.Spec.RunsScript() {
			key = 3 // after the script and the number of keys
		}
		if len(c.Args) > key && len(c.Args[key]) <= prefetchKeyBytesMax && (g.n == 0 || c.DB == g.db) {
			g.hashes[g.n], g.db = s.Hash.Sum(c.Args[key]), c.DB
			g.n++
		}
	}
}

func (g *keyGroup) prefetch(s *engine.State) {
	if g.n > 1 && g.db >= 0 && g.db < len(s.DBs) {
		s.Prefetch(g.db, g.hashes[:g.n])
	}
}

// Prefetch loads the keys of the first calls of a pipeline of reads.
func Prefetch(s *engine.State, calls []command.Call) {
	if worthPrefetching(s) {
		var g keyGroup
		g.add(s, calls)
		g.prefetch(s)
	}
}
