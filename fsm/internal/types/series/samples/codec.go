package samples

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// streamBytesMax is several times the largest chunk of Redis, and keeps a position within 32 bits.
const streamBytesMax = 4 << 20

// WriteRDB writes the number of chunks, and the chunks.
func (l *List) WriteRDB(w *rdb.Writer) {
	write := (*Chunk).writeCompressed
	if l.Plain {
		write = (*Chunk).writePlain
	}
	w.ModuleUnsigned(uint64(l.ChunkCount()))
	if l.Len() == 0 {
		write(&Chunk{end: cursorAt(Sample{})}, w, nil)
	}
	var scratch []byte
	for c := range l.Chunks(Always, Ascending) {
		scratch = write(c, w, scratch[:0])
	}
}

func (c *Chunk) writeCompressed(w *rdb.Writer, data []byte) []byte {
	data = padded(c.appendStream(data))
	for _, n := range [...]uint64{
		uint64(len(data)), uint64(c.count), uint64(c.end.at), math.Float64bits(c.first.Value), uint64(c.first.Time),
		uint64(c.end.time), uint64(c.end.interval), c.end.value, uint64(64 - c.end.below - c.end.width), uint64(c.end.below),
	} {
		w.ModuleUnsigned(n)
	}
	w.ModuleText(store.UnsafeString(data))
	return data
}

func (c *Chunk) writePlain(w *rdb.Writer, data []byte) []byte {
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	all, _ := c.decode(max(c.count, 1), buf)
	for _, s := range all {
		data = binary.LittleEndian.AppendUint64(data, uint64(s.Time))
		data = binary.LittleEndian.AppendUint64(data, math.Float64bits(s.Value))
	}
	data = padded(data)
	w.ModuleUnsigned(uint64(c.first.Time))
	w.ModuleUnsigned(uint64(c.count))
	w.ModuleUnsigned(uint64(len(data)))
	w.ModuleText(store.UnsafeString(data))
	return data
}

// padded gives a chunk the least size that Redis would.
func padded(data []byte) []byte {
	return append(data, make([]byte, max(ChunkBytesMin-len(data), 0))...)
}

func (c *Chunk) appendStream(dst []byte) []byte {
	for _, word := range c.words[:wordsOf(c.end.at)] {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}

// ReadRDB reads what WriteRDB or Redis has written, and reports whether that is valid.
func (l *List) ReadRDB(r *rdb.Reader) bool {
	read := l.readCompressed
	if l.Plain {
		read = l.readPlain
	}
	for n := r.ModuleUnsigned(); n > 0 && r.Err() == nil; n-- {
		if !read(r) {
			return false
		}
		r.CheckValueBytes(l.Bytes())
	}
	return true
}

func (l *List) readCompressed(r *rdb.Reader) bool {
	var header [10]uint64 // Most of it follows from the stream, and so is not trusted.
	for i := range header {
		header[i] = r.ModuleUnsigned()
	}
	count, first := header[1], Sample{int64(header[4]), math.Float64frombits(header[3])}
	stream := r.ModuleText()
	switch {
	case count == 0:
		return true
	case header[2] > 8*ChunkBytesMax:
		return l.loadLarge(count, first, stream)
	}
	return l.loadChunk(count, first, stream)
}

func (l *List) readPlain(r *rdb.Reader) bool {
	_, count, _ := r.ModuleUnsigned(), r.ModuleUnsigned(), r.ModuleUnsigned()
	data := r.ModuleText()
	if count > uint64(len(data)/plainBytes) {
		return false
	}
	return l.loadSamples(count, func() Sample {
		s := Sample{int64(binary.LittleEndian.Uint64(data)), math.Float64frombits(binary.LittleEndian.Uint64(data[8:]))}
		data = data[plainBytes:]
		return s
	})
}

// loadLarge cuts a chunk of Redis into several.
func (l *List) loadLarge(count uint64, first Sample, stream []byte) bool {
	if len(stream) > streamBytesMax {
		return false
	}
	words, end, ahead := wordsFrom(stream), cursorAt(first), [1]Sample{first}
	return l.loadSamples(count, func() Sample {
		if int(end.at) > 64*len(words) {
			return Sample{Time: -1}
		}
		s := ahead[0]
		end.decode(words, ahead[:])
		return s
	})
}

// loadSamples appends samples as a new chunk, or as few as possible. It stops at one that is out of order.
func (l *List) loadSamples(count uint64, next func() Sample) bool {
	for i := range count {
		s := next()
		if !l.precedes(s) {
			return false
		}
		if i == 0 || !l.tail.push(s, l.widest()) {
			l.sealTail()
			l.tail.push(s, l.widest())
		}
	}
	return true
}

// widest is the format of loaded chunks, which may have been made before the size of chunks was lowered.
func (l *List) widest() Format { return Format{ChunkBytes: ChunkBytesMax, Plain: l.Plain} }

func (l *List) precedes(s Sample) bool {
	return s.Time >= 0 && (l.Len() == 0 || l.Last().Time < s.Time)
}

// loadChunk checks a stream and appends it as it is.
func (l *List) loadChunk(count uint64, first Sample, stream []byte) bool {
	if count == 0 || count > chunkSamplesMax || !l.precedes(first) {
		return false
	}
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	c := Chunk{words: wordsFrom(stream[:min(len(stream), 2*ChunkBytesMax)]), first: first}
	all, end := c.decode(int(count), buf)
	for i := 1; i < len(all); i++ {
		if all[i].Time <= all[i-1].Time {
			return false
		}
	}
	if int(end.at) > 64*len(c.words) || int(end.below)+int(end.width) > 64 || !l.widest().holds(len(all), end.at) {
		return false
	}
	c.end.at = uint32(64 * len(c.words))
	c.truncate(len(all), end)
	if len(c.words) != capacityOf(end.at) {
		c = c.clone()
	}
	l.sealTail()
	l.tail = c
	return true
}

func wordsFrom(stream []byte) []uint64 {
	words := make([]uint64, len(stream)/8)
	for i := range words {
		words[i] = binary.LittleEndian.Uint64(stream[8*i:])
	}
	return words
}

// AppendTo appends the short form of the chunk.
func (c *Chunk) AppendTo(dst []byte) []byte {
	dst = store.AppendNumbers(dst, uint64(c.count), uint64(c.first.Time), math.Float64bits(c.first.Value))
	return c.appendStream(store.AppendNumbers(dst, uint64(8*wordsOf(c.end.at))))
}

// ReadChunk appends a chunk in its short form, or marks the input as malformed.
func (l *List) ReadChunk(d *store.Decoder) {
	count, first := d.Uvarint(), Sample{int64(d.Uvarint()), math.Float64frombits(d.Uvarint())}
	stream := d.Bytes()
	if !d.Bad {
		d.Bad = !l.loadChunk(count, first, stream)
	}
}
