package store

import (
	"cmp"
	"slices"

	"github.com/dchest/siphash"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/deadlines"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Keyspace is one database, ordered by a keyed hash of the key. The hash key is replicated, so all nodes have the same
// order, and a SCAN cursor is a point in hash space that survives growth, restarts and failover. It is also secret, so
// clients cannot force collisions. Keys that do collide are chained.
//
// A snapshot copies a keyspace in microseconds and shares its items, which are then copied on write (see Item).
type Keyspace struct {
	Items itemTable
	// Deadlines indexes the keys that expire, and Fields the hashes by their earliest field deadline.
	Deadlines, Fields *ExpiryIndex
	Keys              int // number of keys, chained ones included
	ModuleKeys        int // number of those whose type Redis has in a module
	SeriesKeys        int // number of the time series among those
	Bytes             int64
	Total             *Usage // totals shared by all databases
	FlushedAt         uint64 // the modification counter at the last flush, for the undo log
	// Watcher, if not nil, is told of every key that is added, changed or removed. It is local to the node, and must
	// not keep the item.
	Watcher interface{ Notice(hash uint64, it *Item) } // A function would make Keyspace incomparable.
	// The other fields are zero in a cluster without other shards. Hidden is included in Keys and Bytes.
	Hidden Counts
	owned  *slots.Set
	bySlot *slotIndex

	cache     *cacheIndex // see TrackCache
	labels    labels.Index
	segmented bool // see NewSegmentedKeyspace
}

// NewKeyspace returns an empty database that adds its usage to all.
func NewKeyspace(all *Usage) *Keyspace {
	ks := &Keyspace{Items: new(items), Total: all}
	ks.setIndexes(new(deadlines.Index), new(deadlines.Index))
	return ks
}

// Snapshot returns a read-only copy without the indexes. The caller must also increment the generation.
func (ks *Keyspace) Snapshot() *Keyspace {
	return &Keyspace{
		Items: itemsOf(ks).copy(), Keys: ks.Keys, ModuleKeys: ks.ModuleKeys, SeriesKeys: ks.SeriesKeys,
		Hidden: ks.Hidden, owned: ks.owned,
	}
}

// HashKey is the secret of the key hash. It is chosen at random when the cluster is created, and is replicated.
type HashKey struct{ K0, K1 uint64 }

// Sum is the hash of a key.
func (h HashKey) Sum(key []byte) uint64 { return siphash.Hash(h.K0, h.K1, key) }

// Get returns the item of a key, expired or not, or nil.
func (ks *Keyspace) Get(hash uint64, key []byte) *Item {
	it := itemsOf(ks).first(hash)
	for it != nil && it.Key() != string(key) {
		it = it.Next()
	}
	return it
}

// Put inserts a newly created item. It returns the stored item, which may be a copy, and the item that it replaced.
func (ks *Keyspace) Put(hash uint64, it *Item) (entered, old *Item) {
	if it.Big() == nil {
		if record, ref := ks.newRecord(it.words()); record != nil {
			it.copyTo(record)
			return ks.enter(hash, record, itemsOf(ks).setRecord(hash, ref))
		}
	}
	return ks.enter(hash, it, itemsOf(ks).setObject(hash, it))
}

// PutNew is Put of a NewItem. It creates the item where it will stay.
func (ks *Keyspace) PutNew(hash uint64, key string, v Value, deadline int64, gen uint32) (entered, old *Item) {
	var l layout
	if !l.init(key, v, deadline) {
		return ks.Put(hash, NewBigItem(key, v, deadline, gen))
	}
	if it, ref := ks.newRecord(l.words()); it != nil {
		l.write(it, gen)
		return ks.enter(hash, it, itemsOf(ks).setRecord(hash, ref))
	}
	it := newInlineItem(l.words())
	l.write(it, gen)
	return ks.enter(hash, it, itemsOf(ks).setObject(hash, it))
}

// enter chains, counts and indexes an item that has just taken the place of a chain in the table.
func (ks *Keyspace) enter(hash uint64, it, chain *Item) (entered, old *Item) {
	rest, old := unlink(chain, it.Key(), it.Gen)
	if rest != nil {
		it = it.WithNext(rest)
		itemsOf(ks).setObject(hash, it)
	}
	was, fieldsWas, held := int64(0), int64(0), Counts{}
	if old != nil {
		was, fieldsWas, held = old.ExpireAt(), old.IndexedFieldDeadline(), old.counted()
	}
	ks.noteModules(old, it)
	ks.recount(hash, it, held)
	ks.Deadlines.update(hash, it.Key(), was, it.ExpireAt())
	ks.indexFields(hash, it, fieldsWas)
	return it, old
}

// noteModules counts and indexes the values of modules, when an item replaces another or nil.
func (ks *Keyspace) noteModules(old, it *Item) {
	was, now := 0, it.moduleKeys()
	if old != nil {
		was = old.moduleKeys()
	}
	if was+now > 0 {
		ks.ModuleKeys += now - was
		ks.SeriesKeys += it.seriesKeys() - old.seriesKeys()
		ks.labels.Update(it.Key(), old.labels(), it.labels())
	}
}

// indexFields reindexes a hash by its earliest field deadline. was is the previously indexed deadline, or 0.
func (ks *Keyspace) indexFields(hash uint64, it *Item, was int64) {
	at := int64(0)
	if h := UnpackedHash(it); h != nil && h.Deadlines != nil {
		at = h.FirstDeadline()
		if h.Deadlines.indexedAt != at { // A copy may be reading a hash that has not changed.
			h.Deadlines.indexedAt = at
		}
	}
	ks.Fields.update(hash, it.Key(), was, at)
}

// unlink removes key from a chain and returns the remaining chain and the removed item, if any. Links that a snapshot
// may share are copied.
func unlink(first *Item, key string, gen uint32) (rest, old *Item) {
	if first == nil {
		return nil, nil
	}
	if first.Key() == key {
		return first.Next(), first
	}
	tail, old := unlink(first.Next(), key, gen)
	if old == nil {
		return first, nil
	}
	if first.Gen != gen {
		first = first.Clone(gen)
	}
	return first.WithNext(tail), old
}

// Remove removes a key if it exists.
func (ks *Keyspace) Remove(hash uint64, key string, gen uint32) {
	first := itemsOf(ks).first(hash)
	rest, old := unlink(first, key, gen)
	if old == nil {
		return
	}
	if old.Kind().InModule() {
		ks.ModuleKeys--
		ks.SeriesKeys -= old.seriesKeys()
		ks.labels.Update(key, old.labels(), nil)
	}
	if ks.Watcher != nil {
		ks.Watcher.Notice(hash, old)
	}
	ks.account(hash, old, Counts{}.minus(old.counted()))
	ks.Deadlines.update(hash, key, old.ExpireAt(), 0)
	ks.Fields.update(hash, key, old.IndexedFieldDeadline(), 0)
	if rest == nil {
		itemsOf(ks).delete(hash)
	} else {
		itemsOf(ks).setObject(hash, rest)
	}
}

// SetDeadline changes an item's deadline and returns the item or the copy that replaced it.
func (ks *Keyspace) SetDeadline(hash uint64, it *Item, at int64, gen uint32) *Item {
	was, held := it.ExpireAt(), it.counted()
	if it.Gen != gen || !it.SetDeadline(at) {
		it, _ = ks.Put(hash, it.CloneWithDeadline(at, gen))
		return it
	}
	ks.recount(hash, it, held)
	ks.Deadlines.update(hash, it.Key(), was, at)
	return it
}

// Ascend visits the items in hash order, starting at hash from. Colliding items are ordered by key.
func (ks *Keyspace) Ascend(from uint64, f func(hash uint64, it *Item) bool) {
	itemsOf(ks).Ascend(from, func(hash uint64, first *Item) bool {
		if first.Next() == nil {
			return f(hash, first)
		}
		for _, it := range AppendChain(nil, first) {
			if !f(hash, it) {
				return false
			}
		}
		return true
	})
}

// randomSkipMax is how many keys RandomKey may skip from a random position. Larger values make the choice more uniform.
const randomSkipMax = 16

// RandomKey returns a random item that filter accepts, or nil. The choice depends only on random and the keys. It is
// uneven: the keys that follow a gap in the hashes, or a run of rejected keys, get all draws that land there. Older
// levels need exactly this choice; all else uses Sample.
func (ks *Keyspace) RandomKey(random uint64, filter func(*Item) bool) (found *Item) {
	left := int(random % uint64(max(min(randomSkipMax, itemsOf(ks).Len()), 1)))
	look := func(_ uint64, first *Item) bool {
		if left--; left >= 0 {
			return true
		}
		for found = first; found != nil && !filter(found); {
			found = found.Next()
		}
		return found == nil
	}
	itemsOf(ks).Ascend(random, look)
	if found == nil {
		itemsOf(ks).Ascend(0, look) // wrap around
	}
	return found
}

// Sample yields each item once, in the order of the hashes and from a random rank, until yield returns false. So every
// hash is equally likely to come first, whatever gaps there are. The order depends only on random and the keys.
func (ks *Keyspace) Sample(random uint64, yield func(*Item) bool) {
	t := itemsOf(ks)
	if t.Len() == 0 {
		return
	}
	start, more := t.seekRank(int(random%uint64(t.Len()))), true
	ks.Ascend(start, func(_ uint64, it *Item) bool {
		more = yield(it)
		return more
	})
	if more {
		ks.Ascend(0, func(hash uint64, it *Item) bool { return hash < start && yield(it) })
	}
}

// Each yields every item, in the order of the key hash.
func (ks *Keyspace) Each(yield func(*Item) bool) {
	ks.Ascend(0, func(_ uint64, it *Item) bool { return yield(it) })
}

// AppendChain appends the items of a collision chain sorted by key, because their order in memory differs by node.
func AppendChain(dst []*Item, first *Item) []*Item {
	from := len(dst)
	for it := first; it != nil; it = it.Next() {
		dst = append(dst, it)
	}
	if len(dst) > from+1 {
		slices.SortFunc(dst[from:], func(a, b *Item) int { return cmp.Compare(a.Key(), b.Key()) })
	}
	return dst
}
