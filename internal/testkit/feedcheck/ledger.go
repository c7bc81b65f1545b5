package feedcheck

import (
	"fmt"
	"hash/maphash"
	"sync"

	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// ledgerMax is how many records the ledger remembers at least.
const ledgerMax = 100_000

// ledger remembers the latest records that any consumer has seen. It is safe for concurrent use.
type ledger struct {
	mu           sync.Mutex
	newer, older map[place]sighting
}

type place struct{ stream, id string }

// sighting is the hash of a record, and the ID that came before it.
type sighting struct {
	hash  uint64
	after string
}

var hashSeed = maphash.MakeSeed()

// add returns an error if a record was different, or followed another one, when it was last seen.
func (l *ledger) add(r feedmirror.Record, after string) error {
	at, now := place{r.Stream, r.ID}, sighting{maphash.Comparable(hashSeed, r), after}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.newer == nil || len(l.newer) == ledgerMax {
		l.newer, l.older = map[place]sighting{}, l.newer
	}
	before, known := l.newer[at]
	if !known {
		before, known = l.older[at]
	}
	switch {
	case !known:
		l.newer[at] = now
	case before.hash != now.hash:
		return fmt.Errorf("another consumer has seen a different record than %v", r)
	case before.after != now.after:
		return fmt.Errorf("%v follows %s, but for another consumer %s", r, now.after, before.after)
	}
	return nil
}
