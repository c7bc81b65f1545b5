package index

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
)

// The amounts of memory are estimates, which a test of package fsm compares with the heap. They are local to a node, so
// they may change without a new level.
const (
	// indexBytes is an empty index with what keeps it current, and fieldBytes each of its fields.
	indexBytes = 2 << 10
	fieldBytes = 200
	// treeBytes is what an empty field of tags, numbers or vectors adds.
	treeBytes = 400
	// docBytes is a document without its key and its place in docs, and idBytes its place in ids alone.
	docBytes = 64
	idBytes  = 44
	// setBytes is an element of a cow.Set.
	setBytes = 6
)

// ErrNoRoom is what Put and Need panic with when the room is used up. The index must then be discarded.
var ErrNoRoom = errors.New("the index has no room to grow")

// room is what an index may still allocate, in bytes.
type room struct{ left int64 }

func (r *room) take(bytes int) {
	if r.left -= int64(bytes); r.left < 0 {
		panic(ErrNoRoom)
	}
}

// SetRoom bounds what the next calls of Put allocate together. One document can take a hundred times its size, so it
// is not enough to look at Stats between them.
func (ix *Index) SetRoom(bytes int64) { ix.room.left = bytes }

// Need checks that there is room for working memory.
func (ix *Index) Need(bytes int) {
	if int64(bytes) > ix.room.left {
		panic(ErrNoRoom)
	}
}

// Stats are the sizes of an index.
type Stats struct {
	Docs, Terms, Records, Unlinked       int64
	DocBytes, InvertedBytes, VectorBytes int64
	// BaseBytes is what the index takes without documents.
	BaseBytes int64
	// SpareBytes is kept for documents and terms that have gone, until new ones take their place. It is not a part of
	// Bytes, because evicting keys cannot free it.
	SpareBytes int64
	// SourceBytes is what the keys of the documents take in the keyspace.
	SourceBytes int64
}

// Share estimates the part of Bytes that belongs to documents whose keys take sourceBytes in the keyspace.
func (s Stats) Share(sourceBytes int64) int64 {
	fraction := min(float64(sourceBytes)/float64(max(s.SourceBytes, 1)), 1)
	return int64(fraction * float64(s.Bytes()-s.BaseBytes))
}

// Fraction estimates which part of Stats.SourceBytes belongs to the documents that pass a test. It looks at one
// document in each of some hundred runs of numbers. It is for the writer.
func (ix *Index) Fraction(test func(*Doc) bool) float64 {
	const runsMax = 256
	span := uint64(ix.numbers.span)
	run := span/runsMax + 1
	var seen, passed int64
	for first := uint64(0); first < span; first += run {
		// The place within a run varies, because an application may write its kinds of keys in turns.
		const scatter = 0x9e3779b97f4a7c15
		id := uint32(min(first+(first*scatter>>32)%run, span-1))
		if !ix.all.Has(id) {
			continue
		}
		doc := ix.docs.At(id)
		bytes := ix.SourceBytes(doc.Key)
		seen += bytes
		if test(doc) {
			passed += bytes
		}
	}
	return float64(passed) / float64(max(seen, 1))
}

// Bytes is the memory that the index needs for its definition and its documents.
func (s Stats) Bytes() int64 { return s.BaseBytes + s.DocBytes + s.InvertedBytes + s.VectorBytes }

// baseBytes returns Stats.BaseBytes.
func baseBytes(def *schema.Definition) int64 {
	n := indexBytes + def.Bytes() + fieldBytes*len(def.Fields)
	for _, f := range def.Fields {
		if !f.NoIndex && f.Type != schema.Text {
			n += treeBytes
		}
	}
	return int64(n)
}

// Stats takes time for each field.
func (ix *Index) Stats() Stats {
	n := ix.all.Len()
	s := Stats{Docs: int64(n), Terms: int64(ix.text.byText.Len()), Records: ix.text.records, BaseBytes: baseBytes(ix.Def)}
	docs, inverted, vectors := ix.docs.Memory(n), ix.text.memory(), cow.Memory{}
	docs.Add(cow.Memory{Bytes: ix.docBytes, Spare: idBytes*(int64(ix.numbers.span)-s.Docs) + ix.numbers.bytes()})
	docs.Add(ix.text.byDoc.Memory(n))
	docs.Bytes += numberBytes * int64(ix.expiring.Len())
	inverted.Bytes += ix.text.stems.bytes()
	for i := range ix.fields {
		f := &ix.fields[i]
		inverted.Bytes += setBytes * int64(f.missing.Len())
		switch {
		case f.tags != nil:
			s.Records += f.tags.records
			inverted.Add(f.tags.memory())
			docs.Add(f.tags.byDoc.Memory(n))
		case f.numbers != nil:
			s.Records += int64(f.numbers.order.Len())
			inverted.Add(f.numbers.memory(n))
		case f.vectors != nil:
			s.Unlinked += int64(f.vectors.Unlinked())
			vectors.Add(f.vectors.Memory(n))
		}
	}
	s.DocBytes, s.InvertedBytes, s.VectorBytes = docs.Bytes, inverted.Bytes, vectors.Bytes
	s.SourceBytes = ix.sourceBytes
	s.SpareBytes = docs.Spare + inverted.Spare + vectors.Spare
	return s
}
