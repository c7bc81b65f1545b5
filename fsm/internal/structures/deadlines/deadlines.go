// Package deadlines orders the deadlines of a database. An entry names its key only by the hash, so the leaves hold no
// pointers, and replacing an item does not touch the index unless its deadline changes.
//
// The index is a copy-on-write B+tree that counts the entries below each child. In a large one, a change misses the
// processor's cache several times in a row. Changes are therefore queued and applied in groups whose misses overlap.
// Every read applies the queue first, so no caller can tell.
package deadlines

import (
	"sync"
	"sync/atomic"
)

// Entry is the deadline of a key, in Unix milliseconds, and its hash. Entries are ordered by At and then by Hash.
type Entry struct {
	At   int64
	Hash uint64
}

// Index is a multiset of entries. The zero Index is empty. It allows one writer or several readers.
type Index struct {
	root   subtree
	gen    uint64 // Nodes of an older generation may be shared with a copy.
	length int    // includes the queued changes

	queue  []change
	queued atomic.Bool // whether the queue has changes
	mu     sync.Mutex  // lets only one of several readers apply them

	load *load // nil except after BeginLoad
}

type change struct {
	Entry
	remove bool
}

// queueChangesMax is small enough for the nodes of a group to stay in the cache.
const queueChangesMax = 32

// Len returns the number of entries.
func (x *Index) Len() int { return x.length }

// Add adds an entry, even if an equal one exists.
func (x *Index) Add(e Entry) {
	x.length++
	if x.load != nil {
		x.load.add(e)
		return
	}
	x.enqueue(change{Entry: e})
}

// Remove removes one occurrence of an entry, which must exist.
func (x *Index) Remove(e Entry) {
	x.EndLoad()
	x.length--
	x.enqueue(change{Entry: e, remove: true})
}

func (x *Index) enqueue(c change) {
	if len(x.queue) == 0 {
		x.queued.Store(true)
	}
	x.queue = append(x.queue, c)
	if len(x.queue) == queueChangesMax {
		x.applyQueue()
	}
}

// settled returns the tree with all changes.
func (x *Index) settled() *subtree {
	x.EndLoad()
	if x.queued.Load() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.applyQueue()
	}
	return &x.root
}

func (x *Index) applyQueue() {
	if len(x.queue) == 0 {
		return
	}
	if len(x.queue) > 1 && x.root.count >= prefetchEntriesMin {
		prefetch(&x.root, x.queue)
	}
	for _, c := range x.queue {
		if c.remove {
			x.root.removeFromRoot(c.Entry, x.gen)
		} else {
			x.root.addToRoot(c.Entry, x.gen)
		}
	}
	x.queue = x.queue[:0]
	x.queued.Store(false)
}

// Copy returns a read-only copy that other goroutines may read while x changes. It may run beside readers, but not
// beside another Copy.
func (x *Index) Copy() *Index {
	c := &Index{root: *x.settled(), length: x.length}
	x.gen++
	return c
}

// At returns the entry that has rank entries before it.
func (x *Index) At(rank int) (e Entry, ok bool) {
	t := x.settled()
	if rank < 0 || rank >= t.count {
		return e, false
	}
	for t.inner != nil {
		i := 0
		for ; rank >= t.inner.children[i].count; i++ {
			rank -= t.inner.children[i].count
		}
		t = &t.inner.children[i]
	}
	return t.leaf.entries[rank], true
}

// Rank returns the number of entries that are less than e.
func (x *Index) Rank(e Entry) (rank int) {
	t := x.settled()
	if t.count == 0 {
		return 0
	}
	for t.inner != nil {
		i := t.inner.bounds.search(e)
		for _, before := range t.inner.children[:i] {
			rank += before.count
		}
		t = &t.inner.children[i]
	}
	return rank + t.leaf.search(e)
}

// Ascend yields the entries that are not less than from, in order. The index must not change meanwhile.
func (x *Index) Ascend(from Entry, yield func(Entry) bool) {
	if t := x.settled(); t.count > 0 {
		t.ascend(from, yield)
	}
}
