package samples

import (
	"math/bits"
	"slices"
	"sync"
)

const (
	// ChunkBytesMax bounds a chunk whatever its Format says, and so the work of any write.
	ChunkBytesMax = 4096
	// ChunkBytesMin has room for any two samples.
	ChunkBytesMin = 48
	// chunkSamplesMax fit if all but the first take two bits.
	chunkSamplesMax = 1 + ChunkBytesMax*8/2
	// plainBytes is the size of a sample that Redis does not compress.
	plainBytes = 16
	// chunkHeaderBytes is the size of a Chunk with its place in the tree.
	chunkHeaderBytes = 112
)

// Format says when a chunk is full.
type Format struct {
	ChunkBytes int
	// Plain is Redis's encoding UNCOMPRESSED. Such samples are counted and exported as Redis has them, although they
	// are compressed here like all others.
	Plain bool
}

func (f Format) holds(samples int, bits uint32) bool {
	bytes := min(f.ChunkBytes, ChunkBytesMax)
	if f.Plain {
		return samples*plainBytes <= bytes
	}
	return int(bits) <= 8*bytes
}

// Chunk is a run of samples. Only the last chunk of a List is ever modified.
type Chunk struct {
	words []uint64
	first Sample
	end   cursor
	count int
}

// Len returns the number of samples.
func (c *Chunk) Len() int { return c.count }

// Span returns the times of the first and the last sample.
func (c *Chunk) Span() Span { return Span{c.first.Time, c.end.time} }

// push appends a later sample, unless the chunk is full.
func (c *Chunk) push(s Sample, f Format) (pushed bool) {
	if c.count == 0 {
		*c = Chunk{first: s, end: cursorAt(s), count: 1}
		return true
	}
	var code code
	end := c.end
	end.encode(s, &code)
	if !f.holds(c.count+1, end.at) {
		return false
	}
	if int(end.at) > 64*len(c.words) {
		c.words = resized(c.words, end.at)
	}
	code.write(c.words, uint(c.end.at))
	c.end = end
	c.count++
	return true
}

// truncate keeps the first count samples, which end at a cursor.
func (c *Chunk) truncate(count int, end cursor) {
	if rest := c.words[end.at/64 : wordsOf(c.end.at)]; len(rest) > 0 {
		rest[0] &= lowBits(uint(end.at % 64))
		clear(rest[1:])
	}
	c.count, c.end = count, end
}

func wordsOf(streamBits uint32) int { return int(streamBits+63) / 64 }

// capacityOf returns the words to allocate for a stream. They grow by a quarter or less, in Go's size classes.
func capacityOf(streamBits uint32) int {
	n := wordsOf(streamBits)
	step := 1 << max(bits.Len(uint(n))-3, 2)
	return (n + step - 1) &^ (step - 1)
}

func resized(words []uint64, streamBits uint32) []uint64 {
	fresh := make([]uint64, capacityOf(streamBits))
	copy(fresh, words)
	return fresh
}

func (c *Chunk) clone() Chunk {
	own := *c
	own.words = resized(c.words, c.end.at)
	return own
}

func (c *Chunk) dataBytes(f Format) int {
	if f.Plain {
		return c.count * plainBytes
	}
	return 8 * capacityOf(c.end.at)
}

// buffer has room for the samples of a chunk and one more.
type buffer [chunkSamplesMax + 1]Sample

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// decode returns the first n samples, and the cursor after them.
func (c *Chunk) decode(n int, buf *buffer) ([]Sample, cursor) {
	end := cursorAt(c.first)
	buf[0] = c.first
	end.decode(c.words, buf[1:n])
	return buf[:n], end
}

// decodeSpan returns the samples within a span that overlaps the chunk's. Their place in buf does not depend on start.
func (c *Chunk) decodeSpan(span Span, start bookmark, buf *buffer) []Sample {
	if span.From == c.end.time {
		return append(buf[:0], c.end.sample())
	}
	const stride = 128
	done, end := start.count, start.cursor
	buf[done-1] = end.sample()
	for done < c.count && end.time < span.To {
		n := min(done+stride, c.count)
		end.decode(c.words, buf[done:n])
		done = n
	}
	all := buf[start.count-1 : done]
	from, to := span.indexes(all)
	return all[from:to]
}

// pack encodes samples. If one chunk cannot hold them it makes halves, which leaves room for more late ones.
func pack(all []Sample, f Format) []*Chunk {
	if len(all) == 0 {
		return nil
	}
	var scratch [ChunkBytesMax / 8]uint64
	c := Chunk{words: scratch[:], first: all[0], end: cursorAt(all[0]), count: 1}
	for _, s := range all[1:] {
		if !c.push(s, f) {
			return slices.Concat(pack(all[:len(all)/2], f), pack(all[len(all)/2:], f))
		}
	}
	return []*Chunk{{words: resized(c.words, c.end.at), first: c.first, end: c.end, count: c.count}}
}
