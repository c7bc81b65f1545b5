package quicklist

// Set replaces element i, 0 <= i < Len, with a copy of s.
func (l *List) Set(i int, s []byte) {
	k, j := l.find(i)
	c := &l.chunks.live()[k]
	off := c.offset(j)
	_, old := first(c.packed.live()[off:])
	l.bytes -= old
	if c.n == 1 {
		*c = l.chunkOf(s)
		l.bytes += packedBytes(s)
		return
	}
	c.makeWritable(l.owner)
	if c.packed.len()-old+packedBytes(s) <= chunkBytesMax {
		c.splice(off, old, packed(s))
		l.bytes += packedBytes(s)
		return
	}
	c.splice(off, old, nil)
	c.n--
	l.n--
	l.Insert(i, s)
}

// Insert inserts a copy of s at index i, 0 <= i <= Len.
func (l *List) Insert(i int, s []byte) {
	if i == 0 {
		l.Push(Front, s)
		return
	}
	if i == l.n {
		l.Push(Back, s)
		return
	}
	k, j := l.find(i)
	l.n++
	chunks := l.chunks.live()
	c, size := &chunks[k], packedBytes(s)
	l.bytes += size
	switch {
	case c.fits(1, size):
		c.makeWritable(l.owner)
		c.splice(c.offset(j), 0, packed(s))
		c.n++
	case j > 0:
		l.insertSplit(k, j, s)
	case chunks[k-1].fits(1, size):
		chunks[k-1].makeWritable(l.owner)
		chunks[k-1].push(Back, s)
	default:
		l.chunks.replace(k, k, l.chunkOf(s))
	}
}

// insertSplit splits the full chunk k at element j, j > 0, and inserts s there.
func (l *List) insertSplit(k, j int, s []byte) {
	left, right := l.chunks.live()[k].split(j, l.owner)
	switch size := packedBytes(s); {
	case left.fits(1, size):
		left.push(Back, s)
	case right.fits(1, size):
		right.push(Front, s)
	default:
		l.chunks.replace(k, k+1, left, l.chunkOf(s), right)
		return
	}
	l.chunks.replace(k, k+1, left, right)
}

func (l *List) chunkOf(s []byte) chunk {
	c := chunk{owner: l.owner}
	c.push(Back, s)
	return c
}

func packed(s []byte) []byte {
	p := make([]byte, packedBytes(s))
	pack(p, s)
	return p
}

// Remove removes up to limit occurrences of s, starting from end e, and returns the number removed.
func (l *List) Remove(e End, limit int, s []byte) int {
	removed, visited := 0, 0
	chunks := l.chunks.live()
	for ; visited < len(chunks) && removed < limit; visited++ {
		c := &chunks[visited]
		if e == Back {
			c = &chunks[len(chunks)-1-visited]
		}
		removed += c.remove(e, limit-removed, s, l.owner)
	}
	if removed > 0 {
		l.n -= removed
		l.bytes -= removed * packedBytes(s)
		l.mergeChunks(e, min(visited+1, len(chunks)))
	}
	return removed
}

// mergeChunks removes empty chunks and merges small neighbors, among the n chunks at end e.
func (l *List) mergeChunks(e End, n int) {
	from := 0
	if e == Back {
		from = l.chunks.len() - n
	}
	chunks := l.chunks.live()[from : from+n]
	kept := chunks[:0]
	for _, c := range chunks {
		var before *chunk
		if len(kept) > 0 {
			before = &kept[len(kept)-1]
		}
		switch {
		case c.n == 0:
		case before != nil && before.n+c.n <= chunkElementsMax/2 && before.packed.len()+c.packed.len() <= chunkBytesMax/2:
			before.makeWritable(l.owner)
			copy(before.packed.grow(Back, c.packed.len()), c.packed.live())
			before.n += c.n
		default:
			kept = append(kept, c)
		}
	}
	l.chunks.replace(from+len(kept), from+n)
}
