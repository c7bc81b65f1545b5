package index

import (
	"maps"
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
)

// Estimate adds up what indexes would take, in a few megabytes however large they are.
//
// Only the terms need more than a sum, because each counts once however many documents have it. They are counted by a
// sample: those whose hash begins with zeros zero bits, which stand for two to that power as many.
type Estimate struct {
	bytes int64
	terms map[uint64]int32 // the sample, with the memory of each term
	zeros int
	// indexes counts the results of For.
	indexes uint64
	seen    map[uint64]struct{} // the terms of one document
}

const sampleTermsMax = 1 << 15

// Estimator is the part of an Estimate for one index.
type Estimator struct {
	*Estimate
	def  *schema.Definition
	seed uint64
	docs int
	// tables has, by Field.Place, what the field's table by document would take if all documents had the field, as of
	// the last one that has it.
	tables []int64
}

// For adds an index without documents.
func (e *Estimate) For(def *schema.Definition) *Estimator {
	if e.terms == nil {
		e.terms, e.seen = map[uint64]int32{}, map[uint64]struct{}{}
	}
	e.bytes += baseBytes(def)
	e.indexes++
	return &Estimator{Estimate: e, def: def, seed: e.indexes << 32, tables: make([]int64, len(def.Fields))}
}

// Bytes returns the sum of what Stats.Bytes would be.
func (e *Estimate) Bytes() int64 {
	sampled := int64(0)
	for _, bytes := range e.terms {
		sampled += int64(bytes)
	}
	return e.bytes + sampled<<e.zeros
}

func (e *Estimate) addTerm(hash uint64, bytes int) {
	if bits.LeadingZeros64(hash) < e.zeros {
		return
	}
	e.terms[hash] = int32(termBytes + termPlaceBytes + bytes)
	if len(e.terms) > sampleTermsMax {
		e.zeros++
		maps.DeleteFunc(e.terms, func(hash uint64, _ int32) bool { return bits.LeadingZeros64(hash) < e.zeros })
	}
}

// growth returns what the n-th element adds to an array.
func growth[T any](n int) int64 { return cow.MemoryFor[T](n) - cow.MemoryFor[T](n-1) }

// Add adds a document, which must be new.
func (e *Estimator) Add(key string, r *schema.Record) {
	e.docs++
	e.bytes += docBytes + int64(len(key)) + growth[Doc](e.docs)
	for i, f := range e.def.Fields {
		c := &r.Fields[i]
		if f.IndexMissing && !c.Present {
			e.bytes += setBytes
		}
		if f.Type != schema.Text && len(c.Strings)+len(c.Numbers)+len(c.Elements) > 0 {
			e.addField(f, c)
		}
	}
	if len(e.def.TextFields) > 0 {
		e.addText(r)
	}
	if len(e.seen) > sampleTermsMax/8 { // Clearing a map takes time for its greatest size.
		e.seen = map[uint64]struct{}{}
	}
	clear(e.seen)
}

// addPlace adds the current document to the table of a field. That takes a page if it is the first there to have it.
func addPlace[T any](e *Estimator, f *schema.Field) {
	size := cow.MemoryFor[T](e.docs)
	e.bytes += min(size-e.tables[f.Place], cow.MemoryFor[T](1))
	e.tables[f.Place] = size
}

func (e *Estimator) addField(f *schema.Field, c *schema.Content) {
	switch f.Type {
	case schema.Tag:
		if e.tables[f.Place] == 0 { // The first terms take a whole page.
			e.bytes += cow.MemoryFor[term](1)
		}
		addPlace[[]uint32](e, f)
		for _, tag := range c.Strings {
			e.addRecord(xxh3.HashStringSeed(tag, e.seed+1+uint64(f.Place)), recordBytes, len(tag))
		}
	case schema.Vector:
		addPlace[[]uint32](e, f)
		each := f.Vector.VectorBytes(f.Vector.WouldShare(c.Elements, c.Blob))
		e.bytes += int64(each) * int64(len(c.Elements)/f.Vector.Dim)
	default:
		addPlace[uint64](e, f)
		e.bytes += (numberBytes+8)*int64(len(c.Numbers)) - 8
	}
}

func (e *Estimator) addText(r *schema.Record) {
	if e.docs == 1 {
		e.bytes += cow.MemoryFor[term](1)
	}
	e.bytes += growth[docText](e.docs)
	for _, f := range e.def.TextFields {
		for _, s := range r.Fields[f.Place].Strings {
			for word := range r.Language.Words(s) {
				if !e.def.IsStopWord(word) {
					e.addWord(word)
				}
			}
		}
	}
}

func (e *Estimator) addWord(word string) {
	const placeBytes = 4
	e.bytes += placeBytes
	bytes := len(word) + stemBytes/4 // About a quarter of all words differ from their stem.
	if e.def.LanguageField != nil {
		bytes += useBytes
	}
	e.addRecord(xxh3.HashStringSeed(word, e.seed), recordBytes+placeBytes, bytes)
}

// addRecord adds that the current document has a term, unless that is known.
func (e *Estimator) addRecord(hash uint64, bytes int64, textBytes int) {
	if _, again := e.seen[hash]; again {
		return
	}
	if len(e.seen) < sampleTermsMax { // Beyond that, a term counts again each time.
		e.seen[hash] = struct{}{}
	}
	e.bytes += bytes
	e.addTerm(hash, textBytes)
}
