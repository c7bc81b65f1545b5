// Package text splits natural language into the words that are indexed and searched for, finds their stems, and
// compares them. Only searches use it, so no result of a write depends on a stemmer.
package text

import (
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// DefaultStopWords are those of Redis.
var DefaultStopWords = unicode15.Fields(`a is the an and are as at be but by for if in into it no not of on or such that
	their then there these they this to was will with`)

// Separates reports whether a byte ends a word: blanks, control characters, and ASCII punctuation other than the
// underscore and the backslash.
func Separates(c byte) bool {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		return false
	}
	return c < utf8.RuneSelf && c != '_' && c != '\\'
}

// WordEnd returns the end of the word that begins at from. A backslash takes the next byte into the word.
func WordEnd(s string, from int) int {
	for from < len(s) && !Separates(s[from]) {
		if s[from] == '\\' {
			from++
		}
		from++
	}
	return min(from, len(s))
}

// Unescape removes the backslashes in front of separators and backslashes.
func Unescape(s string) string {
	if strings.IndexByte(s, '\\') < 0 {
		return s
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) && (Separates(s[i+1]) || s[i+1] == '\\' || s[i+1] == '_') {
			i++
		}
		out = append(out, s[i])
	}
	return string(out)
}

// Fold returns s as it is indexed: in lower case, and without the dot that Python, Java and others leave above the i
// when they make "İ" small.
func Fold(s string) string { return strings.ReplaceAll(Lower(s), "i\u0307", "i") }

var variants = strings.NewReplacer("ß", "ss", "ς", "σ", "ſ", "s")

// FoldForSorting is Fold for a SORTABLE field, in which Redis also makes one of the variants of a letter.
func FoldForSorting(s string) string { return variants.Replace(Fold(s)) }

// Lower returns s in lower case. In what is not UTF-8 it changes only ASCII letters, so that no two bytes become one.
func Lower(s string) string {
	if utf8.ValidString(s) {
		return unicode15.ToLower(s)
	}
	out := []byte(s)
	for i, c := range out {
		if c >= 'A' && c <= 'Z' {
			out[i] = c + 'a' - 'A'
		}
	}
	return string(out)
}

// Near reports whether at most limit insertions, deletions and replacements of characters turn a into b.
func Near(a []rune, b string, limit int) bool {
	if n := utf8.RuneCountInString(b); n > len(a)+limit || n < len(a)-limit {
		return false
	}
	row := make([]int, 0, 32)
	for i := range len(a) + 1 {
		row = append(row, i)
	}
	for _, c := range b {
		diagonal := row[0]
		row[0]++
		least := row[0]
		for i, want := range a {
			if want != c {
				diagonal++
			}
			diagonal, row[i+1] = row[i+1], min(diagonal, row[i]+1, row[i+1]+1)
			least = min(least, row[i+1])
		}
		if least > limit {
			return false
		}
	}
	return row[len(a)] <= limit
}
