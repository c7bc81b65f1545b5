package pitr

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Word is the beginning of a key or an argument. Words can be compared with ==.
type Word struct {
	head  string
	bytes int // of the whole
}

// How much of a word JSON and a terminal show.
const (
	wordBytesMax      = 1 << 10
	shownWordBytesMax = 60
)

func newWord[T string | []byte](word T) Word {
	return Word{string(word[:min(len(word), wordBytesMax+1)]), len(word)}
}

func newWords(args [][]byte, limit int) []Word {
	out := make([]Word, min(len(args), limit))
	for i := range out {
		out[i] = newWord(args[i])
	}
	return out
}

// cut returns whole characters up to a limit, and a remark if there is more.
func (w Word) cut(limit int) (text, more string) {
	if w.bytes <= limit {
		return w.head, ""
	}
	end := limit
	for end > limit-utf8.UTFMax && !utf8.RuneStart(w.head[end]) {
		end--
	}
	return w.head[:end], fmt.Sprintf("...(%d bytes)", w.bytes)
}

// String returns the word for a terminal. It is quoted unless it could be taken for nothing but one word.
func (w Word) String() string {
	text, more := w.cut(shownWordBytesMax)
	if text == "" || !utf8.ValidString(text) ||
		strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(` "#`, r) }) {
		text = strconv.Quote(text)
	}
	return text + more
}

// MarshalText returns the word for JSON. That has no room for bytes that are not UTF-8, so such a word is quoted.
func (w Word) MarshalText() ([]byte, error) {
	text, more := w.cut(wordBytesMax)
	if !utf8.ValidString(text) {
		text = strconv.Quote(text)
	}
	return []byte(text + more), nil
}
