package index

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// dictionary numbers the words or tags that some document has, and knows the documents of each.
type dictionary struct {
	byText  *tree.Tree[termRef]
	terms   cow.Array[term]
	numbers numbering
	// records counts the pairs of a term and a document.
	records, bytes int64
	room           *room // the writer's
}

type termRef struct {
	text string
	id   uint32
	// language is that in which a word has the text as its stem. Only a stemIndex sets it.
	language text.Language
}

type term struct {
	text string
	docs cow.Set
}

// The memory of a term without its text and its place in terms, and of one of its documents, with the way back.
const (
	termBytes   = 100
	recordBytes = 12
	// termPlaceBytes is the size of a term.
	termPlaceBytes = 56
)

//go:noinline
func newTermTree(less func(a, b termRef) bool) *tree.Tree[termRef] { return tree.New(less) }

func newDictionary(r *room) dictionary {
	return dictionary{byText: newTermTree(func(a, b termRef) bool { return a.text < b.text }), room: r}
}

func (d *dictionary) copy() dictionary {
	return dictionary{byText: d.byText.Copy(), terms: d.terms, records: d.records, bytes: d.bytes}
}

func (d *dictionary) memory() cow.Memory {
	m := d.terms.Memory(d.byText.Len())
	m.Add(cow.Memory{Bytes: d.bytes, Spare: d.numbers.bytes()})
	return m
}

func (d *dictionary) find(text string) (id uint32, found bool) {
	ref, found := d.byText.Get(termRef{text: text})
	return ref.id, found
}

func (d *dictionary) docs(id uint32) *cow.Set { return &d.terms.At(id).docs }

// intern returns the number of a term. A new one must be given a document.
func (d *dictionary) intern(gen cow.Gen, text string) (id uint32, isNew bool) {
	if id, found := d.find(text); found {
		return id, false
	}
	d.room.take(termBytes + termPlaceBytes + len(text))
	id, text = d.numbers.take(), strings.Clone(text)
	d.byText.Set(termRef{text: text, id: id})
	d.terms.Edit(gen, id).text = text
	d.bytes += termBytes + int64(len(text))
	return id, true
}

// move changes the terms of a document from one ascending list to another. It reports the terms that are gone, if
// dropped is not nil.
func (d *dictionary) move(gen cow.Gen, doc uint32, from, to []uint32, dropped func(termRef)) {
	d.records += int64(len(to) - len(from))
	d.bytes += int64(len(to)-len(from)) * recordBytes
	for _, id := range to {
		if _, had := slices.BinarySearch(from, id); !had {
			d.terms.Edit(gen, id).docs.Add(gen, doc)
		}
	}
	for _, id := range from {
		if _, stays := slices.BinarySearch(to, id); stays {
			continue
		}
		t := d.terms.Edit(gen, id)
		t.docs.Remove(gen, doc)
		if t.docs.Len() > 0 {
			continue
		}
		if dropped != nil {
			dropped(termRef{text: t.text, id: id})
		}
		d.byText.Delete(termRef{text: t.text})
		d.bytes -= termBytes + int64(len(t.text))
		d.numbers.release(id)
		*t = term{}
	}
}

type tagField struct {
	dictionary
	byDoc cow.Array[[]uint32] // ascending and immutable
}

func (f *tagField) set(gen cow.Gen, doc uint32, tags []string) {
	old := f.byDoc.Get(doc)
	if len(old) == 1 && len(tags) == 1 && f.terms.At(old[0]).text == tags[0] {
		return
	}
	f.room.take(recordBytes * max(len(tags)-len(old), 0))
	ids := make([]uint32, len(tags))
	for i, tag := range tags {
		ids[i], _ = f.intern(gen, tag)
	}
	slices.Sort(ids)
	if ids = slices.Compact(ids); !slices.Equal(old, ids) {
		if len(ids) < len(tags) { // A tag may have been repeated thousands of times.
			ids = slices.Clone(ids)
		}
		f.move(gen, doc, old, ids, nil)
		*f.byDoc.Edit(gen, doc) = ids
	}
}
