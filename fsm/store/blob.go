package store

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/pagelog"
)

const (
	// ChunkBytes is the unit of copy-on-write in a blob.
	ChunkBytes = 16 << 10
	// BlobBytesMin is the length above which a partially modified string becomes a blob. Shorter ones are copied whole.
	BlobBytesMin = 32 << 10
	// genFrozen marks a chunk that two values share, so that neither modifies it in place.
	genFrozen = ^uint32(0)
)

// Blob is a long string in copy-on-write chunks, which APPEND, SETRANGE and similar commands modify in place. It is
// longer than BlobBytesMin and never shrinks. Replies and replicated state must not reveal whether a string is a blob.
type Blob struct {
	// Gen is the generation of the Chunks slice, which is copied before a change in any other generation.
	Gen    uint32
	Size   int // bytes
	Chunks []chunk
	// log saves what is overwritten in the first loggedChunks, which a fork has in common with its original.
	log          *pagelog.Log
	loggedChunks int
}

// chunk holds ChunkBytes of a blob. Nil Data means all zeros, which makes SETRANGE at a large offset cheap. Bytes past
// the end of the blob are zero.
type chunk struct {
	Data *[ChunkBytes]byte
	gen  uint32
}

var zeros [ChunkBytes]byte

func (b *Blob) Kind() Kind { return KindString }

// NewBlob returns a blob of the bytes of s.
func NewBlob(s string, gen uint32) *Blob {
	b := &Blob{Gen: gen}
	b.Grow(len(s))
	b.WriteAt(0, s, gen)
	return b
}

// BuildBlob returns a blob of n bytes. For each chunk, fill either overwrites all of piece, which begins at offset at,
// or returns false for a hole.
//
// discarded may be nil. Otherwise it is a blob that nobody will read again, not even fill. Its unshared chunks are used
// again, because allocating a chunk takes longer than filling it.
func BuildBlob(n int, gen uint32, discarded *Blob, fill func(piece []byte, at int) bool) *Blob {
	b := &Blob{Gen: gen}
	b.Grow(n)
	var data *[ChunkBytes]byte // After a hole, it serves for the next chunk.
	for i := range b.Chunks {
		if discarded != nil && i < len(discarded.Chunks) && data == nil && discarded.Chunks[i].gen == gen {
			data = discarded.Chunks[i].Data
		}
		if data == nil {
			data = new([ChunkBytes]byte)
		}
		at := i * ChunkBytes
		if length := min(ChunkBytes, n-at); fill(data[:length], at) {
			clear(data[length:])
			b.Chunks[i], data = chunk{data, gen}, nil
		}
	}
	return b
}

// writable returns b in a form that may be changed in generation gen.
func (b *Blob) writable(gen uint32) *Blob {
	if b.Gen == gen {
		return b
	}
	return &Blob{Gen: gen, Size: b.Size, Chunks: slices.Clone(b.Chunks)}
}

// Share returns a copy of b. Both blobs share their chunks and copy them on write.
func (b *Blob) Share(gen uint32) *Blob {
	if b.Gen == gen { // otherwise a snapshot may be reading the slice, and all its chunks are already old
		if b.log.IsOpen() { // The original of a fork must keep the very chunks that the log restores.
			b.Chunks, b.log = slices.Clone(b.Chunks), nil
		}
		for i := range b.Chunks {
			b.Chunks[i].gen = genFrozen
		}
	}
	return &Blob{Gen: gen, Size: b.Size, Chunks: slices.Clone(b.Chunks)}
}

// Fork returns a blob that writes to the chunks of b in place, and saves their old bytes in log. b must be of the
// current generation. After such a write its bytes are valid again only when the log has been rolled back.
func (b *Blob) Fork(log *pagelog.Log) *Blob {
	// With spare capacity, b would keep the fork's new chunks alive.
	return &Blob{Gen: b.Gen, Size: b.Size, Chunks: slices.Clip(b.Chunks), log: log, loggedChunks: len(b.Chunks)}
}

// Grow pads b with zeros to at least n bytes.
func (b *Blob) Grow(n int) {
	if n <= b.Size {
		return
	}
	b.Size = n
	if want := (n + ChunkBytes - 1) / ChunkBytes; want > len(b.Chunks) {
		b.Chunks = append(b.Chunks, make([]chunk, want-len(b.Chunks))...)
	}
}

// WriteAt copies s to offset off. b must be writable and long enough.
func (b *Blob) WriteAt(off int, s string, gen uint32) {
	for len(s) > 0 {
		c := &b.Chunks[off/ChunkBytes]
		c.makeWritable(gen)
		at := off % ChunkBytes
		n := min(len(s), ChunkBytes-at)
		if off/ChunkBytes < b.loggedChunks {
			b.log.Save(c.Data[:], at, n)
		}
		copy(c.Data[at:], s)
		s, off = s[n:], off+n
	}
}

// makeWritable allocates or copies the chunk as needed to make it writable in generation gen.
func (c *chunk) makeWritable(gen uint32) {
	switch {
	case c.Data == nil:
		c.Data = new([ChunkBytes]byte)
	case c.gen != gen:
		d := *c.Data
		c.Data = &d
	}
	c.gen = gen
}

// Each calls f with consecutive slices of bytes [from, to). f must not modify or retain them.
func (b *Blob) Each(from, to int, f func(piece []byte)) {
	for from < to {
		data := b.Chunks[from/ChunkBytes].Data
		if data == nil {
			data = &zeros
		}
		at := from % ChunkBytes
		n := min(ChunkBytes-at, to-from)
		f(data[at : at+n])
		from += n
	}
}

func (b *Blob) slice(from, to int) string {
	var s strings.Builder
	s.Grow(to - from)
	b.Each(from, to, func(p []byte) { s.Write(p) })
	return s.String()
}
