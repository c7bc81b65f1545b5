package store

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/exthash"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/base/vecmath"
)

// items maps each hash to the first item of its chain. An item is either a record in a segment or an object of its own,
// and each kind has a table, so that the table of records needs no pointers. No hash is in both.
//
// Objects are the items that have pointers or are long, those of small databases, and those in collision chains.
type items struct {
	records exthash.Table[segment.Ref]
	objects exthash.Table[*Item]
	arena   segment.Arena
	// cleanings counts the segments that have been emptied, after which a walk must find its place again.
	cleanings uint64
	turnover  int64 // see TakeTurnover
	renewal   renewal
}

func (t *items) record(ref segment.Ref) *Item { return (*Item)(t.arena.At(ref)) }

// Len returns the number of hashes.
func (t *items) Len() int { return t.records.Len() + t.objects.Len() }

// Prefetch is exthash.Table.Prefetch.
func (t *items) Prefetch(hashes []uint64) (sum byte) {
	return t.records.Prefetch(hashes) + t.objects.Prefetch(hashes)
}

// first returns the first item of a chain, or nil.
func (t *items) first(hash uint64) *Item {
	if ref, ok := t.records.Get(hash); ok {
		return t.record(ref)
	}
	it, _ := t.objects.Get(hash)
	return it
}

// setRecord makes a new record the first item of its hash. Like setObject and delete it returns the former one, which
// stays readable.
func (t *items) setRecord(hash uint64, ref segment.Ref) (was *Item) {
	if old, replaced := t.records.Set(hash, ref); replaced {
		return t.free(old)
	}
	return t.deleteObject(hash)
}

func (t *items) setObject(hash uint64, it *Item) (was *Item) {
	t.noteTurnover(it)
	if was, replaced := t.objects.Set(hash, it); replaced {
		t.noteTurnover(was)
		return was
	}
	return t.deleteRecord(hash)
}

func (t *items) delete(hash uint64) (was *Item) {
	if was = t.deleteRecord(hash); was == nil {
		was = t.deleteObject(hash)
	}
	return was
}

func (t *items) deleteObject(hash uint64) (was *Item) {
	was, _ = t.objects.Delete(hash)
	t.noteTurnover(was)
	return was
}

func (t *items) deleteRecord(hash uint64) (was *Item) {
	if ref, ok := t.records.Delete(hash); ok {
		return t.free(ref)
	}
	return nil
}

func (t *items) free(ref segment.Ref) *Item {
	it := t.record(ref)
	t.arena.Free(ref, it.words())
	return it
}

// Ascend merges the two tables. f must not modify them, but the cleaner may run within it.
func (t *items) Ascend(from uint64, f func(hash uint64, first *Item) bool) {
	records, objects, cleanings := t.records.Seek(from), t.objects.Seek(from), t.cleanings
	for visited := 1; records.Valid() || objects.Valid(); visited++ {
		if visited%touchedRecords == 0 {
			t.touch(records)
		}
		var hash uint64
		var it *Item
		if !objects.Valid() || (records.Valid() && records.Hash() < objects.Hash()) {
			hash = records.Hash()
			it = t.record(records.Value())
			records.Next()
		} else {
			hash = objects.Hash()
			it = objects.Value()
			objects.Next()
		}
		if !f(hash, it) || hash == math.MaxUint64 {
			return
		}
		if cleanings != t.cleanings {
			cleanings = t.cleanings
			records = t.records.Seek(hash + 1)
			objects = t.objects.Seek(hash + 1)
		}
	}
}

// seekRank returns a position from which ascend visits the hash of a rank first. The rank must be less than Len.
// seekRank halves the range of hashes until one hash is left, by the counts of both tables together. So the result does
// not depend on which table has which hash.
func (t *items) seekRank(rank int) (hash uint64) {
	for depth, inRange := uint8(1), t.Len(); inRange > 1; depth++ {
		lower := t.records.Count(hash, depth) + t.objects.Count(hash, depth)
		if rank < lower {
			inRange = lower
			continue
		}
		hash |= 1 << (64 - depth)
		rank -= lower
		inRange -= lower
	}
	return hash
}

// touchedRecords is how many records a walk loads ahead, once it has visited as many. A short walk loads none in vain.
const touchedRecords = 32

// touch loads the next records of a walk into the processor's cache. They lie all over the segments, so each is a cache
// miss, and only in a loop as tight as these do the misses overlap. The result keeps the compiler from removing them.
//
//go:noinline
func (t *items) touch(ahead exthash.Cursor[segment.Ref]) (sum byte) {
	next := make([]*Item, 0, touchedRecords)
	for ; ahead.Valid() && len(next) < touchedRecords; ahead.Next() {
		next = append(next, t.record(ahead.Value()))
	}
	for _, it := range next {
		sum += byte(it.form)
	}
	for _, it := range next {
		if value := it.valueText(); len(value) > 0 {
			sum += value[len(value)/2] + value[len(value)-1]
		}
	}
	return sum
}

func (t *items) copy() *items {
	return &items{records: *t.records.Copy(), objects: *t.objects.Copy(), arena: t.arena.Copy()}
}

// itemTable is always an *items. The package comment says why a Keyspace must not name that type.
type itemTable interface {
	Len() int
	Ascend(from uint64, f func(hash uint64, first *Item) bool)
}

func itemsOf(ks *Keyspace) *items { return ks.Items.(*items) }

const (
	cacheLineBytes = 64
	// prefetchedBytesMax is how much of an item is loaded ahead. The processor foresees the rest.
	prefetchedBytesMax = 512
)

// Prefetch loads the buckets and items of up to exthash.GroupMax hashes into the processor's cache. The result only
// keeps the compiler from removing the loads.
//
//go:noinline
func (ks *Keyspace) Prefetch(hashes []uint64) (sum uint64) {
	t := itemsOf(ks)
	t.Prefetch(hashes)
	var found [exthash.GroupMax]*Item
	for i, hash := range hashes {
		found[i] = t.first(hash)
		vecmath.Prefetch(found[i], 2*cacheLineBytes) // Unlike a load, this takes nil, and does not hold up the next search.
	}
	for _, it := range found[:len(hashes)] {
		if it != nil {
			sum += it.Version
			// A record begins anywhere in a cache line, so its end may lie in one more.
			vecmath.Prefetch(it, min((it.words()-1)*segment.WordBytes+cacheLineBytes, prefetchedBytesMax))
		}
	}
	for _, it := range found[:len(hashes)] {
		if it != nil {
			sum += uint64(it.ExpireAt()) // It lies at the far end of the item.
		}
	}
	return sum
}
