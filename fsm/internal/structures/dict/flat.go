package dict

import (
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
)

// One long value makes a hash big, and most such hashes are records of a few fields, such as the jobs of a queue. As a
// tree each would be ten objects for the garbage collector. So a big Dict stays flat, which means in its listpack,
// until it outgrows the limits below. The entries stay in insertion order, so that adding one is an append, and readers
// sort them by hash.

const (
	flatEntriesMax = 32 // bounds the cost of sorting
	// FlatBytesMax is the longest buffer of a flat Dict. It bounds what a change copies.
	FlatBytesMax = 1536
)

func fitsFlat(entries, bytes int) bool { return entries <= flatEntriesMax && bytes <= FlatBytesMax }

// mayBeFlat is false for names with a number. An index by that number holds them too, and a tree shares them with it.
func mayBeFlat[V listpack.Value]() bool {
	switch any(*new(V)).(type) {
	case string, struct{}:
		return true
	}
	return false
}

// staysFlat reports whether a flat Dict has room for an entry, which may replace one with the value old.
func (d *Dict[V]) staysFlat(name string, v, old V, replaces bool) bool {
	if s, isString := any(v).(string); isString && looksLikeVector(s) {
		return false
	}
	bytes := d.small.Bytes() + listpack.EncodedBytes(name, v)
	if replaces {
		return fitsFlat(d.small.Len(), bytes-listpack.EncodedBytes(name, old))
	}
	return fitsFlat(d.small.Len()+1, bytes)
}

// vectorBytesMin is the size of the shortest vector that a search index shares with its hash, 64 times a float32.
const vectorBytesMin = 256

// looksLikeVector guesses from its first elements whether a value is an array of float32. A tree gives such a value an
// aligned allocation of its own, which an index can share without keeping the other fields alive. A wrong guess only
// costs memory.
func looksLikeVector(s string) bool {
	if len(s) < vectorBytesMin || len(s)%4 != 0 {
		return false
	}
	sample := s[:64]
	for i := 3; i < len(sample); i += 4 {
		const tiny, huge = 0x20, 0x60 // the last bytes of about 1e-19 and 1e19
		exponent := sample[i] & 0x7f
		usual := exponent == 0 || (exponent >= tiny && exponent < huge)
		if !usual {
			return false
		}
	}
	return strings.ContainsFunc(sample, func(r rune) bool { return r < '\t' || r == utf8.RuneError })
}

// place locates an entry of a flat Dict.
type place struct {
	hash   uint64
	offset int
}

func (d *Dict[V]) entryAt(p place) (name string, v V) {
	e := listpack.Decode[V](d.small.Buffer(), p.offset)
	return e.Name, e.Value
}

// flatOrder returns the places of the entries in key order. It sorts by insertion, which is fastest for so few, and
// linear for a Dict that was loaded in order.
func (d *Dict[V]) flatOrder(room *[flatEntriesMax]place) []place {
	n := 0
	for offset, name := range d.small.Names() {
		k, i := keyOf(name), n
		for ; i > 0 && k.hash <= room[i-1].hash; i-- {
			if k.hash == room[i-1].hash {
				if other, _ := d.entryAt(room[i-1]); other < name {
					break
				}
			}
			room[i] = room[i-1]
		}
		room[i] = place{k.hash, offset}
		n++
	}
	return room[:n]
}

func (d *Dict[V]) flatAt(rank int) (name string, v V) {
	var room [flatEntriesMax]place
	return d.entryAt(d.flatOrder(&room)[rank])
}

func (d *Dict[V]) flatAscend(from uint64, yield func(string, V) bool) {
	var room [flatEntriesMax]place
	for _, p := range d.flatOrder(&room) {
		if p.hash >= from && !yield(d.entryAt(p)) {
			return
		}
	}
}
