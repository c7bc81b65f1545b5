package store

// NextGeneration returns the generation after gen. A busy node can wrap around, and must then skip genFrozen.
func NextGeneration(gen uint32) uint32 {
	if gen+1 == genFrozen {
		return 0
	}
	return gen + 1
}

// Bytes estimates the size of a collection in constant time.
func Bytes(c Collection) int { return c.MemUsage() }

// Copy returns a copy that any read command can run on. It has no slot index. The caller must also increment the
// generation.
func (ks *Keyspace) Copy() *Keyspace {
	c := ks.Snapshot()
	c.Bytes, c.Total = ks.Bytes, new(*ks.Total)
	c.labels = ks.labels.Copy()
	c.setIndexes(ks.Deadlines.entries.Copy(), ks.Fields.entries.Copy())
	return c
}

// Borrow makes the keys of another keyspace that have a hash visible to Get, without counting or indexing them. The
// caller must also increment the generation.
func (ks *Keyspace) Borrow(from *Keyspace, hash uint64) {
	if first := itemsOf(from).first(hash); first != nil {
		itemsOf(ks).setObject(hash, first)
	}
}
