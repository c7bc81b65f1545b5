package exthash

// suffixMask has the bits of a hash that follow the first depth bits.
func suffixMask(depth uint8) uint64 { return ^uint64(0) >> depth }

// Count returns how many hashes share their first depth bits with prefix, whose other bits must be zero. The result
// depends only on the hashes, although the shape of the table depends on their history too. Count reads one number for
// each page in that range, or else at most pageSize bytes or one bucket.
func (t *Table[V]) Count(prefix uint64, depth uint8) (n int) {
	if t.count == 0 {
		return 0
	}
	p := t.page(prefix)
	switch {
	case depth <= p.depth:
		var previous *page[V]
		for _, q := range t.top[prefix>>(hashBits-t.depth):][:1<<(t.depth-depth)] {
			if q != previous {
				n += int(q.n)
			}
			previous = q
		}
	case depth <= p.depth+pageBits:
		for _, count := range p.counts[p.slot(prefix):][:1<<(p.depth+pageBits-depth)] {
			n += int(count)
		}
	default:
		n = p.buckets[p.slot(prefix)].count(prefix, depth)
	}
	return n
}

// count is Table.Count for a range that lies within the bucket.
func (b *bucket[V]) count(prefix uint64, depth uint8) int {
	begin, _ := b.find(prefix)
	end, hasLast := b.find(prefix | suffixMask(depth))
	if hasLast {
		end++
	}
	return end - begin
}

// recount fills in the counts of a new page, whose range begins at the hash first.
func (p *page[V]) recount(first uint64) {
	depth := p.depth + pageBits
	for i, b := range p.buckets {
		p.counts[i] = uint8(b.count(first|uint64(i)<<(hashBits-depth), depth))
		p.n += uint32(p.counts[i])
	}
}
