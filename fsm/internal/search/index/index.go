// Package index holds what one search index knows of its documents, and finds those that match a query.
//
// An Index has one writer. Copy returns a frozen one that any number of goroutines may search meanwhile. Document
// numbers are local to a node and are reused, so no result depends on them.
package index

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// Doc is what the index knows of a key besides its fields.
type Doc struct {
	Key string
	// Version orders documents by their last change, which is how Redis orders equal hits.
	Version  uint64
	ExpireAt int64
	Score    float32
	Slot     uint16
	// Work is the writer's estimate of what it takes to remove the document, in a unit of its choice.
	Work uint16
}

// Compare is the order of documents that nothing else tells apart.
func Compare(a, b *Doc) int {
	if a.Version != b.Version {
		return cmp.Compare(a.Version, b.Version)
	}
	return strings.Compare(a.Key, b.Key)
}

// Index is the inverted index of some documents.
type Index struct {
	Def    *schema.Definition
	docs   cow.Array[Doc]
	all    cow.Set
	fields []field // by schema.Field.Place
	text   textIndex
	// expiring has the documents that have a deadline, in the order of those.
	expiring *tree.Tree[number]

	// The rest is the writer's.
	gen      cow.Gen
	ids      map[string]member
	numbers  numbering
	docBytes int64
	room     *room
	// sourceBytes is the sum over ids.
	sourceBytes int64
}

// member is the number of a document, and the memory that its key took in the keyspace when it was indexed.
type member struct{ id, sourceBytes uint32 }

// field has the part that suits its type. The words of all TEXT fields are in one textIndex.
type field struct {
	missing cow.Set
	tags    *tagField
	numbers *numberField
	vectors *vector.Field
}

// numbering hands out small numbers.
type numbering struct {
	span uint32
	free []uint32
}

func (n *numbering) take() (id uint32) {
	if last := len(n.free) - 1; last >= 0 {
		id, n.free = n.free[last], n.free[:last]
		return id
	}
	n.span++
	return n.span - 1
}

func (n *numbering) release(id uint32) { n.free = append(n.free, id) }

func (n *numbering) bytes() int64 { return 4 * int64(cap(n.free)) }

// New returns an empty index.
func New(def *schema.Definition) *Index {
	ix := &Index{Def: def, gen: 1, ids: map[string]member{}, fields: make([]field, len(def.Fields))}
	ix.room, ix.expiring = &room{left: math.MaxInt64}, newNumberOrder()
	ix.text = newTextIndex(def, ix.room)
	for i, f := range def.Fields {
		switch {
		case f.NoIndex:
		case f.Type == schema.Tag:
			ix.fields[i].tags = &tagField{dictionary: newDictionary(ix.room)}
		case f.Type == schema.Numeric, f.Type == schema.Geo:
			ix.fields[i].numbers = newNumberField()
		case f.Type == schema.Vector:
			ix.fields[i].vectors = vector.NewField(&f.Vector)
		}
	}
	return ix
}

// Copy returns the index as it is, in time that depends only on the number of fields. It may run beside searches, but
// not beside another Copy.
func (ix *Index) Copy() *Index {
	c := &Index{
		Def: ix.Def, docs: ix.docs, all: ix.all, fields: slices.Clone(ix.fields), text: ix.text.copy(),
		numbers: numbering{span: ix.numbers.span}, docBytes: ix.docBytes, expiring: ix.expiring.Copy(),
	}
	ix.gen++
	for i := range c.fields {
		switch f := &c.fields[i]; {
		case f.tags != nil:
			f.tags = &tagField{f.tags.dictionary.copy(), f.tags.byDoc}
		case f.numbers != nil:
			f.numbers = f.numbers.copy()
		case f.vectors != nil:
			f.vectors = new(*f.vectors)
		}
	}
	return c
}

// Has reports whether a key is in the index. It is for the writer.
func (ix *Index) Has(key string) bool {
	_, has := ix.ids[key]
	return has
}

// Work returns Doc.Work of a key, or 0. It is for the writer.
func (ix *Index) Work(key string) uint16 {
	if m, has := ix.ids[key]; has {
		return ix.docs.At(m.id).Work
	}
	return 0
}

// SourceBytes returns what Put was told of a key's memory, or 0. It is for the writer.
func (ix *Index) SourceBytes(key string) int64 { return int64(ix.ids[key].sourceBytes) }

// Doc returns a document for reading.
func (ix *Index) Doc(id uint32) *Doc { return ix.docs.At(id) }

// Put adds or replaces a document. Fields that have not changed cost only their comparison. sourceBytes is the
// memory that the key takes in the keyspace.
func (ix *Index) Put(doc Doc, r *schema.Record, sourceBytes int64) {
	was, known := ix.ids[doc.Key]
	id := was.id
	if known {
		doc.Key = ix.docs.At(id).Key
	} else {
		id, doc.Key = ix.numbers.take(), strings.Clone(doc.Key)
		ix.all.Add(ix.gen, id)
		ix.docBytes += docBytes + int64(len(doc.Key))
	}
	sourceBytes = min(sourceBytes, math.MaxUint32)
	ix.ids[doc.Key] = member{id, uint32(sourceBytes)}
	ix.sourceBytes += sourceBytes - int64(was.sourceBytes)
	ix.setDoc(id, doc)
	for i, f := range ix.Def.Fields {
		ix.setField(id, f, &r.Fields[i])
	}
	if len(ix.Def.TextFields) > 0 {
		ix.text.set(ix.gen, id, ix.Def, r)
	}
}

// Remove removes a document if it is in the index.
func (ix *Index) Remove(key string) {
	m, known := ix.ids[key]
	if !known {
		return
	}
	id := m.id
	ix.sourceBytes -= int64(m.sourceBytes)
	for _, f := range ix.Def.Fields {
		ix.setField(id, f, &schema.Content{Present: true})
	}
	ix.text.remove(ix.gen, id)
	ix.setDoc(id, Doc{})
	ix.all.Remove(ix.gen, id)
	delete(ix.ids, key)
	ix.numbers.release(id)
	ix.docBytes -= docBytes + int64(len(key))
}

func (ix *Index) setDoc(id uint32, doc Doc) {
	d := ix.docs.Edit(ix.gen, id)
	if d.ExpireAt != doc.ExpireAt {
		if d.ExpireAt != 0 {
			ix.expiring.Delete(number{float64(d.ExpireAt), id})
		}
		if doc.ExpireAt != 0 {
			ix.expiring.Set(number{float64(doc.ExpireAt), id})
		}
	}
	*d = doc
}

func (ix *Index) setField(id uint32, def *schema.Field, c *schema.Content) {
	f := &ix.fields[def.Place]
	if def.IndexMissing && !c.Present {
		f.missing.Add(ix.gen, id)
	} else {
		f.missing.Remove(ix.gen, id)
	}
	switch {
	case f.tags != nil:
		f.tags.set(ix.gen, id, c.Strings)
	case f.numbers != nil:
		ix.room.take(numberBytes * len(c.Numbers))
		f.numbers.set(ix.gen, id, c.Numbers)
	case f.vectors != nil:
		var vectors []*vector.Vector
		for elements := range slices.Chunk(c.Elements, def.Vector.Dim) {
			v := def.Vector.NewSharing(elements, c.Blob)
			ix.room.take(def.Vector.VectorBytes(v.Shared()))
			vectors = append(vectors, v)
		}
		f.vectors.Set(ix.gen, id, vectors)
	}
}
