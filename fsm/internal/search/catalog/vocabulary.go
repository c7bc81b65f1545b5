package catalog

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The vocabulary of a catalog is the synonyms of its indexes, and the dictionaries of FT.SPELLCHECK. Both are looked up
// when a query runs, so changing them rebuilds no index. They are copy-on-write trees, because applications add many
// thousands of words one by one. A change marks the tree that it copies, so only one goroutine may change a catalog.

// The limits of the vocabulary.
const (
	WordBytesMax       = 1024
	DictionariesMax    = 1024
	VocabularyBytesMax = 16 << 20
)

// The memory of an entry without its strings, and of a tree without entries. They decide what is refused, so changing
// them needs a new cluster level.
const (
	entryBytes = 80
	treeBytes  = 512
)

type entry struct {
	key, value string
	since      uint64
}

//go:noinline
func newEntries() *tree.Tree[entry] {
	return tree.New(func(a, b entry) bool { return a.key < b.key || a.key == b.key && a.value < b.value })
}

// valuesOf yields the values that a key has, with their entry.since.
func valuesOf(t *tree.Tree[entry], key string) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		t.Ascend(entry{key: key}, func(e entry) bool { return e.key == key && yield(e.value, e.since) })
	}
}

// Synonyms are the groups of synonyms of one index. They are immutable.
type Synonyms struct {
	byWord, byGroup *tree.Tree[entry]
	bytes           int
}

// GroupsOf returns the groups that have a word, in ascending order.
func (s *Synonyms) GroupsOf(word string) (groups []string) {
	for group := range valuesOf(s.byWord, word) {
		groups = append(groups, group)
	}
	return groups
}

// Words yields the words of a group in ascending order. Each comes with a version as in Definition.Since: it stands for
// the others only in keys that have been written later.
func (s *Synonyms) Words(group string) iter.Seq2[string, uint64] { return valuesOf(s.byGroup, group) }

// AllWords returns the words of all groups, each once and in ascending order. s may be nil.
func (s *Synonyms) AllWords() (words []string) {
	if s == nil {
		return nil
	}
	for e := range s.byWord.Scan {
		words = append(words, e.key)
	}
	return slices.Compact(words)
}

// Bytes estimates the memory of the synonyms, which may be nil.
func (s *Synonyms) Bytes() int {
	if s == nil {
		return 0
	}
	return s.bytes
}

// Dictionary is an immutable set of words. Nil is the empty one.
type Dictionary struct {
	words *tree.Tree[entry]
	bytes int
}

// Len returns the number of words.
func (d *Dictionary) Len() int {
	if d == nil {
		return 0
	}
	return d.words.Len()
}

// Bytes estimates the memory of the dictionary.
func (d *Dictionary) Bytes() int {
	if d == nil {
		return 0
	}
	return d.bytes
}

// Words yields the words in ascending order.
func (d *Dictionary) Words(yield func(string) bool) {
	if d != nil {
		d.words.Scan(func(e entry) bool { return yield(e.key) })
	}
}

// vocabulary is immutable, so catalogs share its maps until they change them.
type vocabulary struct {
	synonyms     map[string]*Synonyms // by the name of the index
	dictionaries map[string]*Dictionary
	bytes        int
}

// replaced returns a copy of a map in which a name has another value, or none if that is nil.
func replaced[T any](m map[string]*T, name string, value *T) map[string]*T {
	next := make(map[string]*T, len(m)+1)
	maps.Copy(next, m)
	next[name] = value
	if value == nil {
		delete(next, name)
	}
	return next
}

func (v *vocabulary) setSynonyms(index string, s *Synonyms) {
	v.bytes += s.Bytes() - v.synonyms[index].Bytes()
	v.synonyms = replaced(v.synonyms, index, s)
}

func (v *vocabulary) setDictionary(name string, d *Dictionary) {
	v.bytes += d.Bytes() - v.dictionaries[name].Bytes()
	v.dictionaries = replaced(v.dictionaries, name, d)
}

func (c *Catalog) words() vocabulary {
	if c == nil {
		return vocabulary{}
	}
	return c.vocabulary
}

// shallowCopy shares the definitions and the aliases.
func (c *Catalog) shallowCopy() *Catalog { return &Catalog{c.Definitions(), c.Aliases(), c.words()} }

// Synonyms returns those of the index that has a name, or nil.
func (c *Catalog) Synonyms(index string) *Synonyms { return c.words().synonyms[index] }

// Dictionary returns the one that has a name, or nil.
func (c *Catalog) Dictionary(name string) *Dictionary { return c.words().dictionaries[name] }

// VocabularyBytes estimates the memory of all synonyms and dictionaries.
func (c *Catalog) VocabularyBytes() int { return c.words().bytes }

// VocabularyFits reports whether the vocabulary is within its limits.
func (c *Catalog) VocabularyFits() bool {
	return c.VocabularyBytes() <= VocabularyBytesMax && len(c.words().dictionaries) <= DictionariesMax
}

// List is some words of a dictionary, or of a group of synonyms.
type List struct {
	IsDictionary bool
	// Name is that of the dictionary or the index. Group and Since are for synonyms; see Synonyms.Words.
	Name, Group string
	Since       uint64
	Words       []string
}

// Bytes is the most that the list can add to VocabularyBytes.
func (l List) Bytes() int {
	bytes := 2*treeBytes + len(l.Name)
	for _, word := range l.Words {
		bytes += l.wordBytes(word)
	}
	return bytes
}

func (l List) wordBytes(word string) int {
	if l.IsDictionary {
		return entryBytes + len(word)
	}
	return 2*entryBytes + len(word) + len(l.Group)
}

// WithWords adds the words of a list, and keeps their strings.
func (c *Catalog) WithWords(l List) *Catalog {
	switch {
	case len(l.Words) == 0:
		return c
	case l.IsDictionary:
		return c.withDictionaryWords(l)
	}
	s := &Synonyms{newEntries(), newEntries(), 2*treeBytes + len(l.Name)}
	if old := c.Synonyms(l.Name); old != nil {
		s = &Synonyms{old.byWord.Copy(), old.byGroup.Copy(), old.bytes}
	}
	for _, word := range l.Words {
		e, known := s.byGroup.Get(entry{key: l.Group, value: word})
		if !known {
			e = entry{l.Group, word, l.Since}
			s.byWord.Set(entry{key: word, value: l.Group})
			s.bytes += l.wordBytes(word)
		}
		e.since = min(e.since, l.Since)
		s.byGroup.Set(e)
	}
	next := c.shallowCopy()
	next.setSynonyms(l.Name, s)
	return next
}

func (c *Catalog) withDictionaryWords(l List) *Catalog {
	d := &Dictionary{newEntries(), treeBytes + len(l.Name)}
	if old := c.Dictionary(l.Name); old != nil {
		d = &Dictionary{old.words.Copy(), old.bytes}
	}
	for _, word := range l.Words {
		if _, known := d.words.Set(entry{key: word}); !known {
			d.bytes += l.wordBytes(word)
		}
	}
	next := c.shallowCopy()
	next.setDictionary(l.Name, d)
	return next
}

// WithoutWords removes words from a dictionary, and the dictionary with its last word.
func (c *Catalog) WithoutWords(dictionary string, words [][]byte) *Catalog {
	old := c.Dictionary(dictionary)
	if old == nil {
		return c
	}
	d := &Dictionary{old.words.Copy(), old.bytes}
	for _, word := range words {
		if _, had := d.words.Delete(entry{key: store.UnsafeString(word)}); had {
			d.bytes -= entryBytes + len(word)
		}
	}
	if d.Len() == 0 {
		d = nil
	}
	next := c.shallowCopy()
	next.setDictionary(dictionary, d)
	return next.orNil()
}

// listWordsMax keeps a record or a command that has a List small.
const listWordsMax = 1024

// Lists returns the whole vocabulary, in an order that depends only on its contents.
func (c *Catalog) Lists() []List { return c.lists(true) }

// lists leaves out List.Since unless versions is set.
func (c *Catalog) lists(versions bool) (all []List) {
	add := func(l List, word string) {
		last := len(all) - 1
		if last < 0 || len(all[last].Words) == listWordsMax || !all[last].continuedBy(l) {
			all, last = append(all, l), last+1
		}
		all[last].Words = append(all[last].Words, word)
	}
	v := c.words()
	for _, index := range slices.Sorted(maps.Keys(v.synonyms)) {
		for e := range v.synonyms[index].byGroup.Scan {
			if !versions {
				e.since = 0
			}
			add(List{Name: index, Group: e.key, Since: e.since}, e.value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.dictionaries)) {
		for word := range v.dictionaries[name].Words {
			add(List{IsDictionary: true, Name: name}, word)
		}
	}
	return all
}

func (l List) continuedBy(next List) bool {
	return l.IsDictionary == next.IsDictionary && l.Name == next.Name && l.Group == next.Group && l.Since == next.Since
}

// Command returns the command that adds the list, here or in Redis.
func (l List) Command() []string {
	if l.IsDictionary {
		return append([]string{"FT.DICTADD", l.Name}, l.Words...)
	}
	return append([]string{"FT.SYNUPDATE", l.Name, l.Group}, l.Words...)
}

// VocabularyField is the name of the vocabulary in a snapshot, where it follows Field. Its value is one record for each
// List:
//
//	dictionary u8  name  group  since uvarint  words
//
// where words are a uvarint count and strings.
const VocabularyField = "redoubt-vocabulary"

// AppendRecord appends the record of the list.
func (l List) AppendRecord(dst []byte) []byte {
	kind := byte(0)
	if l.IsDictionary {
		kind = 1
	}
	dst = store.AppendString(store.AppendString(append(dst, kind), l.Name), l.Group)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, l.Since), uint64(len(l.Words)))
	for _, word := range l.Words {
		dst = store.AppendString(dst, word)
	}
	return dst
}

// LoadVocabulary adds the lists of some records.
func (c *Catalog) LoadVocabulary(records []byte) (_ *Catalog, ok bool) {
	in := &store.Decoder{Rest: records}
	for len(in.Rest) > 0 {
		kind := in.Byte()
		l := List{IsDictionary: kind == 1, Name: string(in.Bytes()), Group: string(in.Bytes()), Since: in.Uvarint()}
		for range in.Count() {
			l.Words = append(l.Words, string(in.Bytes()))
		}
		if in.Bad || kind > 1 || !l.IsDictionary && c.Named(l.Name) == nil {
			return c, false
		}
		c = c.WithWords(l)
	}
	return c, true
}
