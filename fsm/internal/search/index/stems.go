package index

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// stemIndex finds the words that have a stem. Documents have words as they were written, and a query looks up the other
// forms of its words here. So each word is stemmed once, and not each time that it occurs.
type stemIndex struct {
	// byStem has the words that differ from their stem, by that stem.
	byStem *tree.Tree[termRef]
	// language is that of the index. uses is the writer's, and nil unless each document names its own language. It
	// then counts the documents of each language that have a word, since the word has a stem in each of them.
	language text.Language
	uses     map[wordUse]uint32
	// usesMost is the greatest length of uses, for which the map keeps its memory.
	usesMost int
}

type wordUse struct {
	id       uint32
	language text.Language
}

// The memory of an element of byStem, and of one of uses.
const (
	stemBytes = 56
	useBytes  = 28
)

func newStemIndex(language text.Language, perDocument bool) stemIndex {
	s := stemIndex{language: language, byStem: newTermTree(func(a, b termRef) bool {
		return cmp.Or(strings.Compare(a.text, b.text), cmp.Compare(a.id, b.id), cmp.Compare(a.language, b.language)) < 0
	})}
	if perDocument {
		s.uses = map[wordUse]uint32{}
	}
	return s
}

func (s *stemIndex) copy() stemIndex { return stemIndex{byStem: s.byStem.Copy()} }

func (s *stemIndex) bytes() int64 {
	return stemBytes*int64(s.byStem.Len()) + useBytes*int64(s.usesMost)
}

// add takes the dictionary's own copy of a word, because the stem may share its memory.
func (s *stemIndex) add(word string, id uint32, language text.Language) {
	if stem := language.Stem(word); stem != word {
		s.byStem.Set(termRef{text: stem, id: id, language: language})
	}
}

func (s *stemIndex) remove(word string, id uint32, language text.Language) {
	s.byStem.Delete(termRef{text: language.Stem(word), id: id, language: language})
}

// wordAdded and wordDropped are told when a word enters and leaves the dictionary.
func (s *stemIndex) wordAdded(word string, id uint32) {
	if s.uses == nil {
		s.add(word, id, s.language)
	}
}

func (s *stemIndex) wordDropped(word termRef) {
	if s.uses == nil {
		s.remove(word.text, word.id, s.language)
	}
}

// documentChanged is told while the dictionary has the words of both versions.
func (s *stemIndex) documentChanged(d *dictionary, from, to *docText) {
	if s.uses == nil {
		return
	}
	for _, id := range to.ids() {
		use := wordUse{id, to.language}
		s.uses[use]++
		if s.uses[use] == 1 {
			d.room.take(useBytes + stemBytes)
			s.add(d.terms.At(id).text, id, to.language)
		}
	}
	s.usesMost = max(s.usesMost, len(s.uses))
	for _, id := range from.ids() {
		use := wordUse{id, from.language}
		s.uses[use]--
		if s.uses[use] == 0 {
			delete(s.uses, use)
			s.remove(d.terms.At(id).text, id, from.language)
		}
	}
}

// forms are the words that have one stem, each with the language in which it does. They are in ascending order.
type forms []wordUse

func (s *stemIndex) forms(stem string) (all forms) {
	s.byStem.Ascend(termRef{text: stem}, func(t termRef) bool {
		if t.text == stem {
			all = append(all, wordUse{t.id, t.language})
		}
		return t.text == stem
	})
	return all
}

// excludes reports whether a word is one of the forms in other languages only.
func (f forms) excludes(id uint32, language text.Language) bool {
	at, listed := slices.BinarySearchFunc(f, id, func(u wordUse, id uint32) int { return cmp.Compare(u.id, id) })
	for ; at < len(f) && f[at].id == id; at++ {
		if f[at].language == language {
			return false
		}
	}
	return listed
}
