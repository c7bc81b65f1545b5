// Package pattern compiles regular expressions that match the same texts on every build (docs/adr/0057).
//
// They have the syntax and the meaning of package regexp in Go 1.26. That package still parses them, but it is given a
// translation that needs none of its Unicode tables: classes become lists of ranges from package unicode15, and the
// flag i is replaced by the characters that it stands for.
//
//	(?i)k\d    becomes    (?-i)[\x{4b}\x{6b}\x{212a}][\x{30}-\x{39}]
//
// Escapes and kinds of groups that Go 1.26 lacks are refused here, since a later release might accept them. A class of
// many ranges is not spelled out; see program.
package pattern

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// ErrSyntax is the only error of Compile. It has no details, because the words of package regexp may change.
var ErrSyntax = errors.New("the regular expression is malformed")

// Pattern is a compiled regular expression. It belongs to one goroutine.
type Pattern interface {
	// MatchString reports whether the pattern matches a part of text.
	MatchString(text string) bool
}

// Compile parses a regular expression.
func Compile(source string) (p Pattern, err error) {
	t := translate(source)
	switch {
	case t.failed:
		return nil, ErrSyntax
	case len(t.large) > 0:
		p, err = compileProgram(t.out.String(), t.large)
	default:
		p, err = regexp.Compile(t.out.String())
	}
	if err != nil {
		return nil, ErrSyntax
	}
	return p, nil
}

func translate(source string) *translator {
	t := &translator{rest: source, failed: !utf8.ValidString(source), large: map[int][]rune{}, bounds: map[classKey][]rune{}}
	for t.rest != "" && !t.failed {
		t.next()
	}
	return t
}

// translator copies operators, and rewrites what stands for characters. It leaves the grammar to package regexp.
type translator struct {
	rest   string
	out    strings.Builder
	failed bool
	// ignoreCase is the flag i, and outer has its values outside of the open groups.
	ignoreCase bool
	outer      []bool
	// captures counts the capturing groups of out. large has the bounds of the classes that some of them stand for.
	captures int
	large    map[int][]rune
	bounds   map[classKey][]rune // shared by the equal classes in large
}

// classKey identifies a class by the way it was written.
type classKey struct {
	source     string
	ignoreCase bool
}

func (t *translator) take(prefix string) (found bool) {
	t.rest, found = strings.CutPrefix(t.rest, prefix)
	return found
}

// takeMatch takes what an anchored expression matches, and returns its groups or nil.
func (t *translator) takeMatch(re *regexp.Regexp) []string {
	m := re.FindStringSubmatch(t.rest)
	if m != nil {
		t.rest = t.rest[len(m[0]):]
	}
	return m
}

func (t *translator) takeRune() rune {
	r, size := utf8.DecodeRuneInString(t.rest)
	t.rest = t.rest[size:]
	t.failed = t.failed || size == 0
	return r
}

// next translates one token.
func (t *translator) next() {
	from := t.rest
	if set, ok := t.class(); ok {
		t.writeClass(set, from[:len(from)-len(t.rest)])
		return
	}
	switch {
	case t.take("(?"):
		t.specialGroup()
	case t.take("("):
		t.openCapture()
	case t.take(")"):
		if last := len(t.outer) - 1; last >= 0 {
			t.ignoreCase, t.outer = t.outer[last], t.outer[:last]
		}
		t.out.WriteByte(')')
	case t.take(`\Q`):
		t.quoted()
	case t.rest[0] == '\\':
		t.escape()
	default:
		r := t.takeRune()
		if t.ignoreCase && unicode15.SimpleFold(r) != r {
			t.writeLiteral(r)
		} else {
			t.out.WriteRune(r)
		}
	}
}

func (t *translator) openCapture() {
	t.outer = append(t.outer, t.ignoreCase)
	t.captures++
	t.out.WriteByte('(')
}

var (
	groupName  = regexp.MustCompile(`^P?<\w+>`)
	groupFlags = regexp.MustCompile(`^([imsU]*)(?:-([imsU]+))?([:)])`)
)

// specialGroup translates what follows "(?".
func (t *translator) specialGroup() {
	if name := t.takeMatch(groupName); name != nil {
		t.openCapture()
		t.out.WriteString("?" + name[0])
		return
	}
	m := t.takeMatch(groupFlags)
	if m == nil {
		t.failed = true
		return
	}
	on, off, end := m[1], m[2], m[3]
	if end == ":" {
		t.outer = append(t.outer, t.ignoreCase)
	}
	t.ignoreCase = (t.ignoreCase || strings.Contains(on, "i")) && !strings.Contains(off, "i")
	t.out.WriteString("(?" + on + "-" + off + "i" + end)
}

// quoted translates what follows \Q.
func (t *translator) quoted() {
	var text string
	text, t.rest, _ = strings.Cut(t.rest, `\E`)
	t.out.WriteString(`\Q\E`) // Even an empty quotation separates two operators.
	for _, r := range text {
		t.writeLiteral(r)
	}
}

// escape translates an escape other than a class, outside of brackets.
func (t *translator) escape() {
	for _, assertion := range [...]string{`\A`, `\b`, `\B`, `\z`} {
		if t.take(assertion) {
			t.out.WriteString(assertion)
			return
		}
	}
	t.writeLiteral(t.character())
}

var numericEscape = regexp.MustCompile(`^(?:(0[0-7]{0,2}|[1-7][0-7]{1,2})|x([[:xdigit:]]{2})|x\{([[:xdigit:]]+)\})`)

// character takes a character, which may be escaped.
func (t *translator) character() rune {
	if !t.take(`\`) {
		return t.takeRune()
	}
	if m := t.takeMatch(numericEscape); m != nil {
		digits, base := m[1], 8
		if digits == "" {
			digits, base = m[2]+m[3], 16
		}
		n, err := strconv.ParseInt(digits, base, 32)
		t.failed = t.failed || err != nil || n > utf8.MaxRune
		return rune(min(n, utf8.MaxRune))
	}
	r := t.takeRune()
	if i := strings.IndexRune("afnrtv", r); i >= 0 {
		return rune("\a\f\n\r\t\v"[i])
	}
	t.failed = t.failed || r >= utf8.RuneSelf || isAlphanumeric(r)
	return r
}

func isAlphanumeric(r rune) bool {
	return '0' <= r && r <= '9' || 'A' <= r && r <= 'Z' || 'a' <= r && r <= 'z'
}

func (t *translator) writeLiteral(r rune) {
	if t.ignoreCase && unicode15.SimpleFold(r) != r {
		t.writeSet(unicode15.Set{{Lo: r, Hi: r}}.Folded())
	} else {
		t.writeEscaped(r)
	}
}

func (t *translator) writeEscaped(r rune) {
	t.out.WriteString(`\x{` + strconv.FormatInt(int64(r), 16) + "}")
}

// spelledRangesMax is the size up to which a class is written out.
const spelledRangesMax = 16

func (t *translator) writeClass(set unicode15.Set, source string) {
	if len(set) <= spelledRangesMax {
		t.writeSet(set)
		return
	}
	key := classKey{source, t.ignoreCase}
	if t.bounds[key] == nil {
		bounds := make([]rune, 0, 2*len(set))
		for _, r := range set {
			bounds = append(bounds, r.Lo, r.Hi)
		}
		t.bounds[key] = bounds
	}
	t.captures++
	t.large[t.captures] = t.bounds[key]
	t.out.WriteString("(.)")
}

func (t *translator) writeSet(set unicode15.Set) {
	if len(set) == 0 {
		t.out.WriteString(`[^\x00-\x{10ffff}]`)
		return
	}
	t.out.WriteByte('[')
	for _, r := range set {
		t.writeEscaped(r.Lo)
		if r.Hi != r.Lo {
			t.out.WriteByte('-')
			t.writeEscaped(r.Hi)
		}
	}
	t.out.WriteByte(']')
}
