package keyusage

import (
	"strings"
	"unicode/utf8"
)

// DefaultSeparators end the levels of a name.
const DefaultSeparators = ":/|"

const (
	wildcard      = "*"
	levelsMax     = 8
	levelBytesMax = 64
	// A word that mixes letters and digits is an id from mixedBytesMin on, so that "i18n" is none. From tokenBytesMin on
	// it is one even if its digits are all at its end.
	mixedBytesMin = 6
	tokenBytesMin = 16
	uuidShape     = "00000000-0000-0000-0000-000000000000"
	digits        = "0123456789"
)

// level is one part of a name. Its separator is empty at the end of the name.
type level struct{ text, separator string }

// remainder stands for the whole rest of a name.
var remainder = level{text: wildcard}

func (l level) String() string { return l.text + l.separator }

// split cuts a name into levels and folds their ids. The levels do not keep the name in memory.
func split(name, separators string) (levels []level) {
	for len(levels) < levelsMax {
		at := strings.IndexAny(name, separators)
		if at < 0 {
			return append(levels, level{text: foldIDs(name)})
		}
		_, size := utf8.DecodeRuneInString(name[at:])
		levels = append(levels, level{foldIDs(name[:at]), strings.Clone(name[at : at+size])})
		name = name[at+size:]
	}
	return append(levels, remainder)
}

// foldIDs replaces what looks like an id with a wildcard. Ids with only punctuation between them, as in a date or an
// IP address, become one.
func foldIDs(text string) string {
	isEmail := strings.Index(text, "@") > 0
	if isEmail || !utf8.ValidString(text) {
		return wildcard
	}
	var folded []byte
	idEnd := -1 // in folded, if the last word was an id
	for text != "" {
		word := firstWord(text)
		switch stem := withoutID(word); {
		case word == "":
			word = text[:1]
			folded = append(folded, word...)
		case stem == word:
			folded, idEnd = append(folded, word...), -1
		case stem == "" && idEnd >= 0:
			folded = folded[:idEnd]
		default:
			folded = append(folded, stem+wildcard...)
			idEnd = len(folded)
		}
		if len(folded) > levelBytesMax {
			return strings.ToValidUTF8(string(folded[:levelBytesMax]), "") + wildcard
		}
		text = text[len(word):]
	}
	return string(folded)
}

// firstWord returns the UUID, or else the letters and digits, with which a text begins.
func firstWord(text string) string {
	if beginsWithUUID(text) {
		return text[:len(uuidShape)]
	}
	for i, c := range []byte(text) {
		if !isDigit(c) && !isLetter(c) {
			return text[:i]
		}
	}
	return text
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
func isLetter(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || c >= utf8.RuneSelf
}
func isHex(s string) bool { return strings.TrimLeft(s, digits+"abcdefABCDEF") == "" }

func beginsWithUUID(text string) bool {
	if len(text) < len(uuidShape) || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return false
	}
	return isHex(strings.ReplaceAll(text[:len(uuidShape)], "-", ""))
}

// withoutID returns nothing for a word that is an id, "user" for "user17", and any other word as it is.
func withoutID(word string) string {
	stem := strings.TrimRight(word, digits)
	hasInnerDigits := strings.ContainsAny(stem, digits)
	isVersion := stem == "v" && len(word) <= len("v99")
	switch {
	case beginsWithUUID(word), len(word) >= mixedBytesMin && (hasInnerDigits || isHex(word)):
		return ""
	case hasInnerDigits, isVersion, stem == word:
		return word
	case len(stem) >= tokenBytesMin:
		return ""
	}
	return stem
}
