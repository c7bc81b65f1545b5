package exthash

// Renew moves the bucket of a hash to new memory, and returns the first hash of the next one, or 0 after the last. A
// walk begins at 0, and passes over the buckets that writes have moved since.
func (t *Table[V]) Renew(hash uint64) (next uint64) {
	if t.count == 0 {
		return 0
	}
	if hash == 0 {
		t.gen++
	}
	b := t.writable(hash).writable(hash, t.gen)
	return (hash | ^uint64(0)>>b.depth) + 1
}
