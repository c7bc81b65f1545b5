package deadlines

// Renew moves the nodes above the entry of a rank to new memory, and returns the first rank of the next leaf. It
// returns 0 if there is no such entry. A walk begins at 0, and passes over the nodes that writes have moved since.
func (x *Index) Renew(rank uint64) (next uint64) {
	t := x.settled()
	if rank >= uint64(t.count) {
		return 0
	}
	if rank == 0 {
		x.gen++
	}
	within := int(rank)
	for t.unshare(x.gen); t.inner != nil; t.unshare(x.gen) {
		i := 0
		for ; within >= t.inner.children[i].count; i++ {
			within -= t.inner.children[i].count
		}
		t = &t.inner.children[i]
	}
	return rank + uint64(t.count-within)
}
