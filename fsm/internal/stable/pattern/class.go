package pattern

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// The classes of ASCII characters, each as the first and last characters of its ranges.
var (
	perlClasses  = map[byte]string{'d': "09", 's': "\t\n\f\r  ", 'w': "09AZ__az"}
	posixClasses = map[string]string{
		"alnum": "09AZaz", "alpha": "AZaz", "ascii": "\x00\x7f", "blank": "\t\t  ", "cntrl": "\x00\x1f\x7f\x7f",
		"digit": "09", "graph": "!~", "lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "\t\r  ", "upper": "AZ",
		"word": "09AZ__az", "xdigit": "09AFaf",
	}
)

func (t *translator) asciiClass(bounds string, negated bool) (set unicode15.Set) {
	for ; bounds != ""; bounds = bounds[2:] {
		set = append(set, unicode15.Range{Lo: rune(bounds[0]), Hi: rune(bounds[1])})
	}
	return complementIf(negated, t.withCases(set))
}

func (t *translator) withCases(set unicode15.Set) unicode15.Set {
	if t.ignoreCase {
		return set.Folded()
	}
	return set
}

func complementIf(negated bool, set unicode15.Set) unicode15.Set {
	if negated {
		return set.Complement()
	}
	return set
}

// class takes a class in brackets or an escaped one, if one comes next.
func (t *translator) class() (set unicode15.Set, found bool) {
	if t.take("[") {
		return t.bracketClass(), true
	}
	return t.escapedClass()
}

// escapedClass takes a class such as \d, \W or \p{Greek}, if one comes next.
func (t *translator) escapedClass() (set unicode15.Set, found bool) {
	if len(t.rest) < 2 || t.rest[0] != '\\' {
		return nil, false
	}
	letter := t.rest[1] | 0x20 // in lower case
	negated := letter != t.rest[1]
	if letter != 'p' && perlClasses[letter] == "" {
		return nil, false
	}
	t.rest = t.rest[2:]
	if letter == 'p' {
		return t.unicodeClass(negated), true
	}
	return t.asciiClass(perlClasses[letter], negated), true
}

// unicodeClass takes what follows \p or \P.
func (t *translator) unicodeClass(negated bool) unicode15.Set {
	name, closed := "", true
	if t.take("{") {
		name, t.rest, closed = strings.Cut(t.rest, "}")
	} else {
		name = string(t.takeRune())
	}
	name, inverted := strings.CutPrefix(name, "^")
	set, known := unicode15.Class(name, t.ignoreCase)
	t.failed = t.failed || !closed || !known
	return complementIf(negated != inverted, set)
}

// posixClass takes a class such as [:alpha:], if one comes next.
func (t *translator) posixClass() (set unicode15.Set, found bool) {
	if !strings.HasPrefix(t.rest, "[:") {
		return nil, false
	}
	name, rest, closed := strings.Cut(t.rest[2:], ":]")
	if !closed {
		return nil, false
	}
	name, negated := strings.CutPrefix(name, "^")
	t.rest = rest
	t.failed = t.failed || posixClasses[name] == ""
	return t.asciiClass(posixClasses[name], negated), true
}

// bracketClass takes what follows "[".
func (t *translator) bracketClass() unicode15.Set {
	negated := t.take("^")
	var classes, ranges []unicode15.Range
	for first := true; !t.failed && (first || !t.take("]")); first = false { // A first "]" stands for itself.
		if set, ok := t.posixClass(); ok {
			classes = unicode15.NewSet(append(classes, set...))
		} else if set, ok := t.escapedClass(); ok {
			classes = unicode15.NewSet(append(classes, set...))
		} else {
			ranges = append(ranges, t.characterRange())
		}
	}
	if t.failed {
		return nil
	}
	return complementIf(negated, unicode15.NewSet(append(classes, t.withCases(unicode15.NewSet(ranges))...)))
}

func (t *translator) characterRange() unicode15.Range {
	lo := t.character()
	if strings.HasPrefix(t.rest, "-]") || !t.take("-") {
		return unicode15.Range{Lo: lo, Hi: lo}
	}
	hi := t.character()
	t.failed = t.failed || hi < lo
	return unicode15.Range{Lo: lo, Hi: hi}
}
