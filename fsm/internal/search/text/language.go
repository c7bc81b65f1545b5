package text

import (
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Language says how a text is split into words, and which words are forms of each other. The zero value is English.
type Language uint8

const (
	// English is the language of an index that names none.
	English Language = iota
	// Chinese is split like Japanese.
	Chinese
)

// languages is indexed by Language. FT.CREATE accepts exactly these names, so another one needs a new cluster level.
var languages = []struct {
	name string
	stem func(*snowballstem.Env) bool
	// unspaced is set if the language has no blanks between its words. Latin words in such a text are mostly English.
	unspaced bool
}{
	{name: "english", stem: english.Stem},
	{name: "chinese", stem: english.Stem, unspaced: true},
	{name: "arabic", stem: arabic.Stem},
	{name: "danish", stem: danish.Stem},
	{name: "dutch", stem: dutch.Stem},
	{name: "finnish", stem: finnish.Stem},
	{name: "french", stem: french.Stem},
	{name: "german", stem: german.Stem},
	{name: "hungarian", stem: hungarian.Stem},
	{name: "irish", stem: irish.Stem},
	{name: "italian", stem: italian.Stem},
	{name: "japanese", stem: english.Stem, unspaced: true},
	{name: "norwegian", stem: norwegian.Stem},
	{name: "portuguese", stem: portuguese.Stem},
	{name: "romanian", stem: romanian.Stem},
	{name: "russian", stem: russian.Stem},
	{name: "spanish", stem: spanish.Stem},
	{name: "swedish", stem: swedish.Stem},
	{name: "tamil", stem: tamil.Stem},
	{name: "turkish", stem: turkish.Stem},
}

// LanguageNamed returns the language that has a name, in any case.
func LanguageNamed(name string) (_ Language, found bool) {
	for i := range languages {
		if unicode15.EqualFold(name, languages[i].name) {
			return Language(i), true
		}
	}
	return English, false
}

func (l Language) String() string { return languages[l].name }

// Unspaced reports whether the language has no blanks between its words, as Chinese and Japanese.
func (l Language) Unspaced() bool { return languages[l].unspaced }

// Shorter words are not stemmed, as in Redis. Longer ones are no words of any language.
const (
	stemBytesMin = 4
	stemRunesMax = 64
)

// Stem returns the stem of a word in lower case.
func (l Language) Stem(word string) string {
	if len(word) < stemBytesMin || len(word) > utf8.UTFMax*stemRunesMax {
		return word
	}
	if !utf8.ValidString(word) || utf8.RuneCountInString(word) > stemRunesMax {
		return word
	}
	// Every suffix ends in a letter, and in English in one of ASCII. This spares numbers and identifiers the stemmer.
	last := word[len(word)-1]
	if (last < 'a' || last > 'z') && (last < utf8.RuneSelf || l == English || l.Unspaced()) {
		return word
	}
	env := snowballstem.NewEnv(word)
	languages[l].stem(env)
	if stem := env.Current(); stem != "" { // The empty word stands for an empty field.
		return stem
	}
	return word
}
