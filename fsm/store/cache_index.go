package store

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// cacheIndex finds and counts the visible keys that a rule names, however rare they are. It follows this node's
// settings, so it is not part of snapshots and must not influence how an entry is applied.
type cacheIndex struct {
	rule   *cachekeys.Rule
	db     int
	hashes prefixSet // It is never shared, so its generation stays 0.
	bytes  int64
	// partial is set while the index has only the keys whose hash is less than next.
	partial bool
	next    uint64
}

func (x *cacheIndex) isFor(rule *cachekeys.Rule, db int) bool {
	return x != nil && x.rule == rule && x.db == db
}

// inCache decides whether a key may be evicted.
func (ks *Keyspace) inCache(key string, hasTTL bool) bool {
	return ks.cache.rule.Covers(ks.cache.db, key, hasTTL) && (ks.owned == nil || ks.owned.Has(slotOf(key)))
}

// TrackCache returns the size of the cache in this keyspace, whose number is db. If that number or the rule has
// changed, it begins a new index, which IndexCache must fill.
func (ks *Keyspace) TrackCache(rule *cachekeys.Rule, db int) cachekeys.Size {
	if !rule.Reaches(db) {
		ks.cache = nil
		return cachekeys.Size{}
	}
	if !ks.cache.isFor(rule, db) {
		ks.cache = &cacheIndex{rule: rule, db: db, partial: ks.Keys > 0}
	}
	return cachekeys.Size{Bytes: ks.cache.bytes, Counting: ks.cache.partial}
}

// IndexCache looks at about limit of the keys that are older than the index, and returns their number.
func (ks *Keyspace) IndexCache(limit int) (keys int) {
	x := ks.cache
	if x == nil || !x.partial {
		return 0
	}
	x.partial = false
	itemsOf(ks).Ascend(x.next, func(hash uint64, it *Item) bool {
		if keys >= limit {
			x.partial, x.next = true, hash
			return false
		}
		for ; it != nil; it = it.Next() {
			keys++
			ks.indexCacheKey(hash, it, it.counted())
		}
		return true
	})
	return keys
}

// indexCacheKey records the change of one key. it is the item that the key has now, or the one that was deleted.
func (ks *Keyspace) indexCacheKey(hash uint64, it *Item, change Counts) {
	if change.Keys != 0 || change.Volatile == 0 {
		ks.changeCache(hash, it.Key(), it.ExpireAt() != 0, change)
		return
	}
	// The key has got a TTL or lost it, which may take it into the cache or out of it.
	now := it.counted()
	was := now.minus(change)
	ks.changeCache(hash, it.Key(), was.Volatile != 0, Counts{}.minus(was))
	ks.changeCache(hash, it.Key(), now.Volatile != 0, now)
}

func (ks *Keyspace) changeCache(hash uint64, key string, hasTTL bool, change Counts) {
	if !ks.inCache(key, hasTTL) {
		return
	}
	ks.cache.bytes += change.Bytes
	switch {
	case change.Keys > 0:
		ks.cache.hashes.Add(prefixOf(hash), 0)
	case change.Keys < 0:
		ks.cache.hashes.Remove(prefixOf(hash), 0)
	}
}

// SampleCache yields each indexed key of the cache once, from a random rank, until yield returns false. The keys
// are in the order of their hashes, so any run of them is a random sample. It yields nothing unless TrackCache was last
// called with the same rule and number.
func (ks *Keyspace) SampleCache(rule *cachekeys.Rule, db int, random uint64, yield func(*Item) bool) {
	if !ks.cache.isFor(rule, db) || ks.cache.hashes.Empty() {
		return
	}
	visit := func(half uint32) bool {
		more := true
		ks.Ascend(uint64(half)<<Bits, func(hash uint64, it *Item) bool {
			if prefixOf(hash) != half {
				return false
			}
			// The index has only half of each hash, which any other key may share.
			if ks.inCache(it.Key(), it.ExpireAt() != 0) {
				more = yield(it)
			}
			return more
		})
		return more
	}
	start := ks.cache.hashes.At(int(random % uint64(ks.cache.hashes.Len())))
	if ks.cache.hashes.Ascend(start, visit) {
		ks.cache.hashes.Ascend(0, func(half uint32) bool { return half < start && visit(half) })
	}
}
