package listpack

// indexedDrawsMin is the number of lookups by rank from which listing all offsets is cheaper than a walk for each.
const indexedDrawsMin = 4

// WorthIndexing reports whether a count of SRANDMEMBER or its like, which may be negative, repays a list of offsets.
func WorthIndexing(count int64) bool { return count >= indexedDrawsMin || count <= -indexedDrawsMin }

// Indexed returns a function like At that takes constant time. It is valid until the list changes.
func (l *List[V]) Indexed() func(rank int) (name string, v V) {
	offsets := make([]int32, 0, l.Len())
	for offset := range l.Names() {
		offsets = append(offsets, int32(offset))
	}
	return func(rank int) (string, V) {
		e := l.at(int(offsets[rank]))
		return e.Name, e.Value
	}
}
