package definitions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// The commands with which FT._DUMP lists synonyms and dictionaries.
const (
	updateSynonyms  = "FT.SYNUPDATE"
	addToDictionary = "FT.DICTADD"
)

// IsVocabulary reports whether a command of FT._DUMP has synonyms or the words of a dictionary.
func IsVocabulary(name string) bool { return name == updateSynonyms || name == addToDictionary }

// ForOneShard returns a command of FT._DUMP in the form that changes only the shard that gets it.
func ForOneShard(words []string) []string {
	if len(words) == 0 || !IsVocabulary(words[0]) {
		return words
	}
	return append([]string{"FT._" + words[0][len("FT."):]}, words[1:]...)
}

// word is a word of a group of synonyms, or of a dictionary, where the group is empty.
type word struct{ group, text string }

type wordSet map[word]bool

// without returns the words that another set lacks, in ascending order.
func (s wordSet) without(other wordSet) []word {
	return slices.SortedFunc(func(yield func(word) bool) {
		for w := range s {
			if !other[w] && !yield(w) {
				return
			}
		}
	}, func(a, b word) int { return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.text, b.text)) })
}

// String is equal for equal sets.
func (s wordSet) String() string { return fmt.Sprintf("%q", s.without(nil)) }

// Vocabulary has the synonyms of a shard by the names of their indexes, and its dictionaries by their own names.
type Vocabulary struct{ synonyms, dictionaries map[string]wordSet }

// ParseVocabulary returns the vocabulary that the commands of FT._DUMP define.
func ParseVocabulary(commands [][]string) Vocabulary {
	v := Vocabulary{map[string]wordSet{}, map[string]wordSet{}}
	add := func(sets map[string]wordSet, name, group string, texts []string) {
		if sets[name] == nil {
			sets[name] = wordSet{}
		}
		for _, text := range texts {
			sets[name][word{group, text}] = true
		}
	}
	for _, words := range commands {
		switch {
		case len(words) < 3:
		case words[0] == updateSynonyms:
			add(v.synonyms, words[1], words[2], words[3:])
		case words[0] == addToDictionary:
			add(v.dictionaries, words[1], "", words[2:])
		}
	}
	return v
}

// Dictionaries returns comparable forms of the dictionaries, by name.
func (v Vocabulary) Dictionaries() map[string]string {
	all := map[string]string{}
	for name, words := range v.dictionaries {
		all[name] = words.String()
	}
	return all
}

// HasMoreSynonyms reports whether an index has synonyms that it lacks in want. No command removes synonyms, so only
// dropping the index helps then.
func (v Vocabulary) HasMoreSynonyms(index string, want Vocabulary) bool {
	return len(v.synonyms[index].without(want.synonyms[index])) > 0
}

// ForgetSynonyms notes that an index has been dropped.
func (v Vocabulary) ForgetSynonyms(index string) { delete(v.synonyms, index) }

// commandWordsMax keeps the commands for a long list short.
const commandWordsMax = 1024

// AddSynonyms returns the commands for one shard that add what the indexes concerned lack of want's synonyms.
func (v Vocabulary) AddSynonyms(want Vocabulary, concerns func(index string) bool) (all [][]string) {
	for _, index := range slices.Sorted(maps.Keys(want.synonyms)) {
		if concerns(index) {
			all = appendCommands(all, want.synonyms[index].without(v.synonyms[index]), func(group string) []string {
				return []string{"FT._SYNUPDATE", index, group}
			})
		}
	}
	return all
}

// EqualDictionaries returns the commands for one shard that make the dictionaries concerned equal to those of want.
func (v Vocabulary) EqualDictionaries(want Vocabulary, concerns func(name string) bool) (all [][]string) {
	differences := func(command string, from, to Vocabulary) {
		for _, name := range slices.Sorted(maps.Keys(from.dictionaries)) {
			if concerns(name) {
				head := func(string) []string { return []string{command, name} }
				all = appendCommands(all, from.dictionaries[name].without(to.dictionaries[name]), head)
			}
		}
	}
	differences("FT._DICTDEL", v, want)
	differences("FT._DICTADD", want, v)
	return all
}

func appendCommands(all [][]string, words []word, head func(group string) []string) [][]string {
	for i, w := range words {
		if i%commandWordsMax == 0 || w.group != words[i-1].group {
			all = append(all, head(w.group))
		}
		all[len(all)-1] = append(all[len(all)-1], w.text)
	}
	return all
}
