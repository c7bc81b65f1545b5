package slotdata

import (
	"iter"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// keyCost is the work of inserting or removing a key, in elements. A key misses the processor's caches several times,
// while elements arrive in order.
const keyCost = 12

// Copy holds the keys of some slots as they were when a move began.
type Copy struct {
	// Keys counts all keys, and Written those that Write has finished.
	Keys, Written int64
	dbs           []iter.Seq[*store.Item] // nil for a database that has nothing left to write
}

// NewCopy captures the keys. It needs exclusive access to s; the result needs none.
func NewCopy(s *engine.State, set slots.Set) *Copy {
	s.Gen = store.NextGeneration(s.Gen)
	c := &Copy{dbs: make([]iter.Seq[*store.Item], len(s.DBs))}
	for db, ks := range s.DBs {
		if ks.Keys > 0 {
			items, count := ks.SnapshotSlots(set)
			c.dbs[db], c.Keys = items, c.Keys+int64(count)
		}
	}
	return c
}

// Write writes the keys and lets go of them. It ends early if w is stopped.
func (c *Copy) Write(w *store.PartWriter) {
	var head []byte
	for db, items := range c.dbs {
		c.dbs[db] = nil
		if items == nil {
			continue
		}
		for it := range items {
			if !w.Reserve(keyCost) {
				return
			}
			// The access data come along, or the target would evict its own hot keys before the cold ones that arrive.
			head = store.AppendNumbers(appendKey(head[:0], recordPart, db, it.Key()), uint64(it.ExpireAt()), uint64(it.Access.Load()))
			w.WriteValue(head, it.Value())
			c.Written++
		}
	}
}
