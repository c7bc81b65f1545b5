// Package exthash is a copy-on-write table that is keyed and ordered by 64-bit hashes. Keyspaces are built on it.
//
// It uses extendible hashing (Fagin, Nievergelt, Pippenger and Strong, 1979) on the leading bits, with two directory
// levels so that the table is never rehashed all at once: buckets and pages split one at a time.
//
//	top    maps the first bits of a hash to a page
//	page   maps the next pageBits bits to a bucket; a bucket of lower depth fills several slots
//	bucket holds up to bucketMax sorted hashes and their values
//
// Clients must not be able to choose the leading bits, because memory grows with the longest prefix that more than
// bucketMax hashes share.
package exthash

import (
	"encoding/binary"
	"slices"
)

const (
	// bucketMax makes a bucket of 32-bit values 1 KiB. With smaller ones the garbage collector would have many more
	// objects to mark, and with larger ones the first writes after a copy would have more to clone.
	bucketMax = 84
	// mergeMax is the combined size at which sibling buckets merge. It is low enough to avoid an immediate split.
	mergeMax = bucketMax / 2
	pageBits = 9
	pageSize = 1 << pageBits
	hashBits = 64
)

// Table maps hashes to values. The zero Table is empty. It allows one writer or several readers.
type Table[V any] struct {
	top   []*page[V] // has 1 << depth slots
	depth uint8
	gen   uint32 // Pages and buckets of an older generation may be shared with a copy.
	count int
}

type page[V any] struct {
	gen     uint32
	depth   uint8 // leading bits that all its hashes share
	n       uint32
	buckets [pageSize]*bucket[V]
	counts  [pageSize]uint8 // the hashes in each slot, which add up to n
}

type bucket[V any] struct {
	gen     uint32
	depth   uint8 // leading bits that all its hashes share
	n       uint8
	entries [bucketMax]entry[V]
}

type entry[V any] struct {
	bytes [8]byte // the hash; as a uint64 it would pad a 32-bit value
	value V
}

func (e *entry[V]) hash() uint64 { return binary.LittleEndian.Uint64(e.bytes[:]) }

// Len returns the number of values.
func (t *Table[V]) Len() int { return t.count }

// Copy returns a read-only snapshot that other goroutines may read while t is modified. It copies one pointer for about
// every 30,000 values.
func (t *Table[V]) Copy() *Table[V] {
	c := *t
	c.top = slices.Clone(t.top)
	t.gen++
	return &c
}

// slot returns the index in p.buckets for hash.
func (p *page[V]) slot(hash uint64) uint64 { return hash << p.depth >> (hashBits - pageBits) }

func (t *Table[V]) page(hash uint64) *page[V] { return t.top[hash>>(hashBits-t.depth)] }

// guess returns where hash would be if the bucket's hashes were evenly spaced. It is off by three on average.
func (b *bucket[V]) guess(hash uint64) int { return int(hash << b.depth >> 32 * uint64(b.n) >> 32) }

// find returns the index of hash, or the index at which to insert it.
func (b *bucket[V]) find(hash uint64) (i int, found bool) {
	n := int(b.n)
	i = b.guess(hash)
	for i > 0 && b.entries[i-1].hash() >= hash {
		i--
	}
	for i < n && b.entries[i].hash() < hash {
		i++
	}
	return i, i < n && b.entries[i].hash() == hash
}

// Get returns the value of a hash.
func (t *Table[V]) Get(hash uint64) (v V, ok bool) {
	if t.count == 0 {
		return v, false
	}
	p := t.page(hash)
	b := p.buckets[p.slot(hash)]
	if i, found := b.find(hash); found {
		return b.entries[i].value, true
	}
	return v, false
}

// Set stores v under hash and returns the previous value.
func (t *Table[V]) Set(hash uint64, v V) (old V, replaced bool) {
	if t.top == nil {
		t.init()
	}
	for {
		p := t.writable(hash)
		b := p.writable(hash, t.gen)
		i, found := b.find(hash)
		if found {
			old = b.entries[i].value
			b.entries[i].value = v
			return old, true
		}
		if b.n < bucketMax {
			copy(b.entries[i+1:], b.entries[i:b.n])
			binary.LittleEndian.PutUint64(b.entries[i].bytes[:], hash)
			b.entries[i].value = v
			b.n++
			p.counts[p.slot(hash)]++
			p.n++
			t.count++
			return old, false
		}
		if b.depth == p.depth+pageBits {
			t.split(p, hash)
			continue
		}
		p.split(b, hash, t.gen)
	}
}

func (t *Table[V]) init() {
	p, b := &page[V]{gen: t.gen}, &bucket[V]{gen: t.gen}
	for i := range p.buckets {
		p.buckets[i] = b
	}
	t.top, t.depth = []*page[V]{p}, 0
}

// writable returns the page for hash, after cloning it if a copy may share it.
func (t *Table[V]) writable(hash uint64) *page[V] {
	p := t.page(hash)
	if p.gen != t.gen {
		clone := *p
		clone.gen = t.gen
		p = &clone
		t.link(p, hash)
	}
	return p
}

// link points all directory slots that p covers at p.
func (t *Table[V]) link(p *page[V], hash uint64) {
	first, n := slotRange(hash>>(hashBits-t.depth), t.depth-p.depth)
	for i := first; i < first+n; i++ {
		t.top[i] = p
	}
}

// slotRange returns the range of slots that differ from one only in the given number of low bits.
func slotRange(one uint64, bits uint8) (first, n uint64) {
	return one >> bits << bits, 1 << bits
}

func (p *page[V]) writable(hash uint64, gen uint32) *bucket[V] {
	b := p.buckets[p.slot(hash)]
	if b.gen != gen {
		clone := *b
		clone.gen = gen
		b = &clone
		p.link(b, hash)
	}
	return b
}

func (p *page[V]) link(b *bucket[V], hash uint64) {
	first, n := slotRange(p.slot(hash), p.depth+pageBits-b.depth)
	for i := first; i < first+n; i++ {
		p.buckets[i] = b
	}
}

// split divides a full bucket on the next bit of its hashes.
func (p *page[V]) split(b *bucket[V], hash uint64, gen uint32) {
	bit := uint64(1) << (hashBits - 1 - b.depth)
	at := 0
	for at < int(b.n) && b.entries[at].hash()&bit == 0 {
		at++
	}
	b.depth++
	right := &bucket[V]{gen: gen, depth: b.depth, n: b.n - uint8(at)}
	copy(right.entries[:], b.entries[at:b.n])
	clear(b.entries[at:b.n])
	b.n = uint8(at)
	p.link(b, hash&^bit)
	p.link(right, hash|bit)
}

// split divides a page on the next bit, doubling the top directory if necessary.
func (t *Table[V]) split(p *page[V], hash uint64) {
	if p.depth == t.depth {
		top := make([]*page[V], 2*len(t.top))
		for i, p := range t.top {
			top[2*i], top[2*i+1] = p, p
		}
		t.top, t.depth = top, t.depth+1
	}
	for half := range uint64(2) {
		q := &page[V]{gen: t.gen, depth: p.depth + 1}
		for i := range q.buckets {
			q.buckets[i] = p.buckets[half<<(pageBits-1)+uint64(i)/2]
		}
		bit := uint64(1) << (hashBits - 1 - p.depth)
		first := hash&^suffixMask(p.depth) | half*bit
		q.recount(first)
		t.link(q, first)
	}
}

// Delete removes a hash and returns the value that it had.
func (t *Table[V]) Delete(hash uint64) (old V, ok bool) {
	if old, ok = t.Get(hash); !ok {
		return old, false
	}
	if t.count--; t.count == 0 {
		*t = Table[V]{gen: t.gen}
		return old, true
	}
	p := t.writable(hash)
	b := p.writable(hash, t.gen)
	i, _ := b.find(hash)
	p.counts[p.slot(hash)]--
	p.n--
	b.n--
	copy(b.entries[i:], b.entries[i+1:b.n+1])
	clear(b.entries[b.n : b.n+1])
	for b.depth > p.depth && p.merge(b, hash, t.gen) {
	}
	return old, true
}

// merge merges b with its sibling if both are small, and reports whether it did.
func (p *page[V]) merge(b *bucket[V], hash uint64, gen uint32) bool {
	bit := uint64(1) << (hashBits - b.depth)
	other := p.buckets[p.slot(hash^bit)]
	if other.depth != b.depth || b.n+other.n > mergeMax {
		return false
	}
	left, right := b, other
	if hash&bit != 0 {
		left, right = other, b
	}
	both := bucket[V]{gen: gen, depth: b.depth - 1, n: left.n + right.n}
	copy(both.entries[:], left.entries[:left.n])
	copy(both.entries[left.n:], right.entries[:right.n])
	*b = both
	p.link(b, hash)
	return true
}

// Cursor is a position in a table, which must not change while it is in use.
type Cursor[V any] struct {
	table *Table[V]
	rest  []entry[V] // the entry at the position, and those behind it in its bucket
	next  uint64     // the first hash of the next bucket, or 0 in the last one
}

// Seek returns a cursor at the first hash that is not less than from.
func (t *Table[V]) Seek(from uint64) Cursor[V] {
	c := Cursor[V]{table: t}
	if t.count > 0 {
		c.seek(from)
	}
	return c
}

func (c *Cursor[V]) seek(from uint64) {
	for {
		p := c.table.page(from)
		b := p.buckets[p.slot(from)]
		i, _ := b.find(from)
		c.rest = b.entries[i:b.n]
		c.next = (from | ^uint64(0)>>b.depth) + 1
		if len(c.rest) > 0 || c.next == 0 {
			return
		}
		from = c.next
	}
}

// Valid reports whether the cursor is at an entry. Only then may the other methods be called.
func (c *Cursor[V]) Valid() bool { return len(c.rest) > 0 }

// Hash returns the hash at the cursor.
func (c *Cursor[V]) Hash() uint64 { return c.rest[0].hash() }

// Value returns the value at the cursor.
func (c *Cursor[V]) Value() V { return c.rest[0].value }

// Next moves to the next hash.
func (c *Cursor[V]) Next() {
	if c.rest = c.rest[1:]; len(c.rest) == 0 && c.next != 0 {
		c.seek(c.next)
	}
}
