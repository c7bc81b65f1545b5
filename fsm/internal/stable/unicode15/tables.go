package unicode15

import (
	_ "embed"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// tables has one fact in each line, with characters in hexadecimal. It must never change.
//
//	case CHARACTER UPPER LOWER FOLD   in ascending order; characters that map to themselves are left out
//	class NAME {LO HI}...             a category or a script
//	folded NAME {LO HI}...            the class where case is ignored, if that is another set
//	alias NAME CLASS
//
//go:embed tables.txt
var tables string

// rows yields the other words of the lines that begin with kind.
func rows(kind string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for line := range strings.SplitSeq(tables, "\n") {
			if rest, ok := strings.CutPrefix(line, kind+" "); ok && !yield(strings.Split(rest, " ")) {
				return
			}
		}
	}
}

func parseRune(hex string) rune {
	r, err := strconv.ParseInt(hex, 16, 32)
	if err != nil {
		panic("unicode15: tables.txt is damaged: " + err.Error())
	}
	return rune(r)
}

// caseDeltas has what is added to a character to map it.
type caseDeltas struct{ upper, lower, fold rune }

const pageRunes = 256

type cases struct {
	pages   []*[pageRunes]caseDeltas // nil where no character has a case
	folding []rune                   // those that SimpleFold changes, in ascending order
}

var caseTable = sync.OnceValue(func() *cases {
	var t cases
	for row := range rows("case") {
		r := parseRune(row[0])
		for int(r/pageRunes) >= len(t.pages) {
			t.pages = append(t.pages, nil)
		}
		if t.pages[r/pageRunes] == nil {
			t.pages[r/pageRunes] = new([pageRunes]caseDeltas)
		}
		d := caseDeltas{parseRune(row[1]) - r, parseRune(row[2]) - r, parseRune(row[3]) - r}
		t.pages[r/pageRunes][r%pageRunes] = d
		if d.fold != 0 {
			t.folding = append(t.folding, r)
		}
	}
	return &t
})

func caseOf(r rune) caseDeltas {
	pages := caseTable().pages
	if page := uint32(r) / pageRunes; int(page) < len(pages) && pages[page] != nil {
		return pages[page][r%pageRunes]
	}
	return caseDeltas{}
}

type class struct{ plain, folded Set }

// classTable has the classes by their normal names.
var classTable = sync.OnceValue(func() map[string]class {
	all := map[string]class{}
	for row := range rows("class") {
		set := parseSet(row[1:])
		all[normalName(row[0])] = class{set, set}
	}
	for row := range rows("folded") {
		name := normalName(row[0])
		all[name] = class{all[name].plain, parseSet(row[1:])}
	}
	for row := range rows("alias") {
		all[normalName(row[0])] = all[normalName(row[1])]
	}
	return all
})

func parseSet(bounds []string) (set Set) {
	for pair := range slices.Chunk(bounds, 2) {
		set = append(set, Range{parseRune(pair[0]), parseRune(pair[1])})
	}
	return set
}

// normalName drops what does not count in the name of a class: the case of ASCII letters, blanks, - and _.
func normalName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ', r == '-', r == '_':
			return -1
		case 'A' <= r && r <= 'Z':
			return r + 'a' - 'A'
		}
		return r
	}, name)
}

// Class returns what \p{name} matches in a regular expression, with or without the flag i. As in Go 1.26, there are no
// scripts whose names have several words.
func Class(name string, ignoreCase bool) (set Set, ok bool) {
	c, ok := classTable()[normalName(name)]
	if ignoreCase {
		return c.folded, ok
	}
	return c.plain, ok
}
