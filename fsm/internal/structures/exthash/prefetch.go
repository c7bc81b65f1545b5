package exthash

// GroupMax is the most hashes that Prefetch takes.
const GroupMax = 32

// guessMargin is how many entries on each side of a guess are loaded.
const guessMargin = 4

// Prefetch loads the buckets of some hashes into the processor's cache. In a large table a lookup misses the cache at
// each level, and must wait for one miss before it knows the next address. Here each loop takes all hashes down one
// level, so their misses overlap (Chen, Ailamaki, Gibbons and Mowry, 2004: group prefetching).
//
// Plain loads are as fast for this as prefetch instructions. The result only keeps the compiler from removing them.
//
//go:noinline
func (t *Table[V]) Prefetch(hashes []uint64) (sum byte) {
	if t.count == 0 {
		return 0
	}
	var slots [GroupMax]**bucket[V]
	for i, hash := range hashes {
		p := t.page(hash)
		slots[i] = &p.buckets[p.slot(hash)]
	}
	var buckets [GroupMax]*bucket[V]
	for i := range hashes {
		buckets[i] = *slots[i]
	}
	var guesses [GroupMax]int
	for i, hash := range hashes {
		guesses[i] = min(max(buckets[i].guess(hash), guessMargin), bucketMax-1-guessMargin)
	}
	for i, b := range buckets[:len(hashes)] {
		at := guesses[i]
		sum += b.entries[at-guessMargin].bytes[0] + b.entries[at].bytes[0] + b.entries[at+guessMargin].bytes[0]
	}
	return sum
}
