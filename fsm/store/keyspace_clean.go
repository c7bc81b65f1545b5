package store

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/exthash"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
)

// segmentedBytesMin is the size from which a database puts new items into segments. In a smaller one the two heads
// would be too large a share, and a cluster may have thousands. At half of it, the items leave the segments again.
const segmentedBytesMin = 4 << 20

// movedSegmentsMax limits what segment.MoveAll moves at a time. In a larger database the items take turns.
const movedSegmentsMax = 4

// NewSegmentedKeyspace is NewKeyspace for a caller that calls Clean between its writes, and that hashes all keys with
// one HashKey. Its small items take little of the garbage collector's time.
func NewSegmentedKeyspace(all *Usage) *Keyspace {
	ks := NewKeyspace(all)
	ks.segmented = true
	return ks
}

// newRecord allocates an inline item of zeros in a segment. It returns nil if the item is to be an object.
func (ks *Keyspace) newRecord(words int) (*Item, segment.Ref) {
	if large := ks.Bytes >= segmentedBytesMin || segment.MoveAll; !large || !ks.segmented {
		return nil, 0
	}
	return itemsOf(ks).newRecord(words, segment.New)
}

func (t *items) newRecord(words int, from segment.Origin) (*Item, segment.Ref) {
	if ref, ok := t.arena.Alloc(words, from); ok {
		return t.record(ref), ref
	}
	return nil, 0
}

// Clean reclaims the space of replaced items as the policy asks, by moving other items. It changes nothing that a
// command can observe. A pointer from before stays readable, but a change through it would be lost, so the caller must
// hold none that it will modify unless p.OnlyCopied is set. moved is told the bytes that each step has allocated.
func (ks *Keyspace) Clean(key HashKey, p segment.Policy, moved func(bytes int64)) {
	if !p.OnlyCopied && ks.renew() {
		moved(renewedBytes)
	}
	t := itemsOf(ks)
	if t.arena.Empty() {
		return
	}
	switch {
	case segment.MoveAll:
		for v := range t.arena.Oldest(movedSegmentsMax, p.OnlyCopied) {
			t.evacuate(v, key, false)
		}
		t.arena.SealHeads()
	case ks.Bytes < segmentedBytesMin/2 && !p.OnlyCopied:
		for v := range t.arena.Oldest(math.MaxInt, false) {
			moved(t.evacuate(v, key, true))
		}
	}
	for v := range t.arena.Victims(p) {
		moved(t.evacuate(v, key, false))
	}
}

// evacuate moves the live items out of a segment, and returns their bytes. An item is live if the table refers to it.
func (t *items) evacuate(v segment.Victim, key HashKey, toObjects bool) (bytes int64) {
	t.cleanings++
	var hashes [exthash.GroupMax]uint64
	var refs [exthash.GroupMax]segment.Ref
	for offset := 0; offset < v.Words; {
		n := 0
		for ; n < len(hashes) && offset < v.Words; n++ {
			ref, p := v.Record(offset)
			it := (*Item)(p)
			refs[n] = ref
			hashes[n] = key.Sum(UnsafeBytes(it.Key()))
			offset += it.words()
		}
		t.records.Prefetch(hashes[:n])
		for i, hash := range hashes[:n] {
			if ref, ok := t.records.Get(hash); ok && ref == refs[i] {
				bytes += int64(t.move(hash, ref, toObjects)) * segment.WordBytes
			}
			if t.arena.Emptied(v) { // Its number may be given to another segment now.
				return bytes
			}
		}
	}
	return bytes
}

// move returns the size of the item in words.
func (t *items) move(hash uint64, from segment.Ref, toObject bool) (words int) {
	it := t.record(from)
	words = it.words()
	var moved *Item
	var to segment.Ref
	if !toObject {
		moved, to = t.newRecord(words, segment.Moved)
	}
	if moved == nil {
		t.setObject(hash, it.Detached())
		return words
	}
	it.copyTo(moved)
	t.records.Set(hash, to)
	t.arena.FreeMoved(from, words)
	return words
}
