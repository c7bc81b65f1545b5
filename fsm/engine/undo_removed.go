package engine

import "github.com/redoubtdb/redoubt/fsm/store"

// A script that works off data gets more steps and memory (docs/adr/0019). The undo log knows what it has removed.

// partBytes is how much a value must shrink by to count as one element. It covers the parts that Collection.Size leaves
// out, such as the pending entries of a stream and the members of a JSON document.
const partBytes = 64

// Removed counts the keys and elements that existed when the log began and are gone now. It compares sizes key by key,
// so what was added and removed again does not count, and neither does a flush. records is the number of keys compared.
// No executor may be running, because a value that is being changed differs between nodes.
func (u *undoLog) Removed(tx *Tx) (removed, records int64) {
	for _, s := range u.steps {
		if s.was != nil {
			key := store.UnsafeBytes(s.was.Key())
			removed += removedFrom(s.was, s.ks.Get(tx.State.Hash.Sum(key), key))
		}
	}
	return removed, int64(len(u.steps))
}

func removedFrom(was, now *store.Item) int64 {
	switch {
	case now == nil:
		return 1 + elementsOf(was)
	case was.Kind() == store.KindString:
		return 0
	}
	if fewer := elementsOf(was) - elementsOf(now); fewer > 0 {
		return fewer
	}
	return max(was.CountedSize()-now.CountedSize(), 0) / partBytes
}

func elementsOf(it *store.Item) int64 {
	if c, ok := it.Value().Obj.(store.Collection); ok {
		return int64(c.Size())
	}
	return 0
}

// recordsShare is the fraction of the budget's limit that the records may take however large the data are.
const recordsShare = 16

// Fits reports whether the budget has room for the records. Removing a key frees nothing until the log ends.
func (u *undoLog) Fits(tx *Tx) bool {
	b := &tx.budget
	unclaimed := max(b.limit/workingShare-b.working(), 0) // The script may still take that as working memory.
	return u.recordBytes() <= b.limit/recordsShare || tx.Room() >= 0 || tx.scriptRoom() >= unclaimed
}
