package query

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// The dialects differ in precedence. From dialect 2 on, "-", "~" and "@field:" take one operand, and "|" binds less
// than juxtaposition. In dialect 1 a run of plain words is one operand, "|" binds more than juxtaposition and
// "@field:", and "-" and "~" take what follows. Dialect 1 also finds nothing in a field that is unknown, where the
// others report it.

type parser struct {
	Options
	def              *schema.Definition
	source           string
	at, depth, terms int
	paramBytes       int
	query            Query
}

// Parse parses a query. It panics with a cmdargs.Error.
func Parse(source string, def *schema.Definition, o Options) Query {
	if len(source) > BytesMax {
		panic(cmdargs.Errorf("ERR the query is longer than %d bytes", BytesMax))
	}
	p := parser{Options: o, def: def, source: source}
	var root *Node
	if p.peek() != 0 {
		root = p.expression()
	}
	if p.take("=>") {
		p.knn()
	}
	if p.peek() != 0 {
		p.fail()
	}
	if root == nil {
		root = leaf(None)
	}
	root.inherit(o.Slop, o.InOrder)
	p.query.Root = root
	return p.query
}

func (p *parser) fail() { p.failAt(p.at, "Syntax error") }

func (p *parser) failAt(at int, what string) {
	near := p.source[at:]
	if end := text.WordEnd(near, min(1, len(near))); end > 0 {
		near = strings.TrimPrefix(near[:end], "@")
	}
	panic(cmdargs.Errorf("%s at offset %d near %.100s", what, at, near))
}

// peek skips what means nothing, which as in Redis includes stray punctuation. It returns the next byte, or 0 at the
// end.
func (p *parser) peek() byte {
	for ; p.at < len(p.source); p.at++ {
		c := p.source[p.at]
		switch {
		case !text.Separates(c), strings.IndexByte(`"|(){}[]:;-~*%@$`, c) >= 0:
			return c
		case c == '=' && strings.HasPrefix(p.source[p.at:], "=>"):
			return c
		case c == '\'' && p.opensQuote():
			return c
		}
	}
	return 0
}

// opensQuote tells a single quote from an apostrophe.
func (p *parser) opensQuote() bool {
	return p.Dialect > 1 && (p.at == 0 || text.Separates(p.source[p.at-1])) &&
		strings.IndexByte(p.source[p.at+1:], '\'') >= 0
}

func (p *parser) take(token string) bool {
	p.peek()
	return p.takeHere(token)
}

func (p *parser) takeHere(token string) bool {
	if !strings.HasPrefix(p.source[p.at:], token) {
		return false
	}
	p.at += len(token)
	return true
}

func (p *parser) expect(token string) {
	if !p.take(token) {
		p.fail()
	}
}

func (p *parser) skipBlanks() {
	for p.at < len(p.source) && p.source[p.at] <= ' ' {
		p.at++
	}
}

func (p *parser) count() {
	if p.terms++; p.terms > TermsMax {
		panic(cmdargs.Errorf("ERR the query has more than %d terms", TermsMax))
	}
}

func (p *parser) expression() *Node {
	if p.Dialect == 1 {
		return p.intersection(p.unionOfOperands, "")
	}
	return p.union(func() *Node { return p.intersection(p.operand, "") })
}

func (p *parser) unionOfOperands() *Node { return p.union(p.operand) }

func (p *parser) union(part func() *Node) *Node {
	first := part()
	if p.peek() != '|' {
		return first
	}
	all := []*Node{first}
	for p.take("|") {
		all = append(all, part())
	}
	return join(Or, all)
}

// intersection reads parts up to the end of the expression, or up to one that begins with a byte of stops.
func (p *parser) intersection(part func() *Node, stops string) *Node {
	more := func() bool {
		c := p.peek()
		return c != 0 && c != ')' && c != '|' && c != '=' && strings.IndexByte(stops, c) < 0
	}
	first := part()
	if !more() {
		return first
	}
	all := append(make([]*Node, 0, 4), first)
	for more() {
		all = append(all, part())
	}
	return intersect(all)
}

func (p *parser) operand() *Node {
	if p.depth++; p.depth > DepthMax {
		panic(cmdargs.Errorf("ERR the query is nested more than %d deep", DepthMax))
	}
	p.count()
	n := p.bareOperand()
	for p.peek() == '=' && strings.HasPrefix(strings.TrimLeft(p.source[p.at+2:], " \t\r\n"), "{") {
		p.at += 2
		p.attributes(func(name, value string) { setAttribute(n, name, value) })
	}
	p.depth--
	return n
}

func (p *parser) bareOperand() *Node {
	switch c := p.peek(); {
	case p.takeHere("("):
		n := p.expression()
		p.expect(")")
		return n
	case p.takeHere("-"):
		return wrap(Not, p.prefixed(`-~"`))
	case p.takeHere("~"):
		return wrap(Optional, p.prefixed("~"))
	case c == '@':
		return p.field()
	case c == '%':
		return p.fuzzy()
	case c == '"' || c == '\'':
		return p.phrase()
	case c == '*' && text.WordEnd(p.source, p.at+1) == p.at+1 && !strings.HasPrefix(p.source[p.at:], "*$"):
		p.at++
		return leaf(All)
	case len(p.source)-p.at > 10 && unicode15.EqualFold(p.source[p.at:p.at+10], "ismissing("):
		return p.missing()
	}
	n := p.word()
	if p.Dialect > 1 {
		return n
	}
	all := []*Node{n}
	for (n == nil || n.Op != Word || n.Patterns[0].Shape == Exact) && p.atPlainWord() {
		p.count()
		all = append(all, p.word())
	}
	return join(And, all)
}

func (p *parser) atPlainWord() bool {
	return !text.Separates(p.peek()) && !strings.HasPrefix(p.source[text.WordEnd(p.source, p.at):], "*")
}

func (p *parser) prefixed(stops string) *Node {
	if p.Dialect > 1 {
		return p.operand()
	}
	return p.intersection(p.unionOfOperands, stops)
}

// name reads the word at the current position.
func (p *parser) name() string {
	from := p.at
	if p.at = text.WordEnd(p.source, from); p.at == from {
		p.fail()
	}
	return text.Unescape(p.source[from:p.at])
}

// term reads a word or a parameter.
func (p *parser) term() string {
	if p.takeHere("$") {
		return text.Unescape(p.param(p.name()))
	}
	return p.name()
}

func (p *parser) param(name string) string {
	for i := 0; i+1 < len(p.Params); i += 2 {
		if p.Params[i] != name {
			continue
		}
		if p.paramBytes += len(p.Params[i+1]); p.paramBytes > ParamBytesMax {
			panic(cmdargs.Errorf("ERR the parameters add more than %d bytes to the query", ParamBytesMax))
		}
		return p.Params[i+1]
	}
	panic(cmdargs.Errorf("No such parameter `%.100s`", name))
}

// quoted reads a string in quotes, and leaves its escapes as they are.
func (p *parser) quoted() string {
	from := p.at
	for p.at++; p.at < len(p.source); p.at++ {
		if p.source[p.at] == '\\' {
			p.at++
		} else if p.source[p.at] == p.source[from] {
			p.at++
			return p.source[from+1 : p.at-1]
		}
	}
	p.failAt(from, "Syntax error")
	return ""
}

func (p *parser) atWildcard() bool {
	rest := p.source[p.at:]
	return strings.HasPrefix(rest, "w'") || strings.HasPrefix(rest, `w"`)
}

func (p *parser) wildcard() Pattern {
	p.at++
	pattern := p.quoted()
	if name, isParam := strings.CutPrefix(pattern, "$"); isParam {
		pattern = p.param(name)
	}
	checkPatternSize(pattern)
	return Pattern{Shape: Wildcard, Text: pattern}
}

func checkPatternSize(s string) {
	if len(s) > PatternBytesMax {
		panic(cmdargs.Errorf("ERR a wildcard or fuzzy term is longer than %d bytes", PatternBytesMax))
	}
}

func shapeOf(starBefore, starAfter bool) Shape {
	switch {
	case starBefore && starAfter:
		return Infix
	case starBefore:
		return Suffix
	case starAfter:
		return Prefix
	}
	return Exact
}

func (p *parser) word() *Node {
	if p.Dialect > 1 && p.atWildcard() {
		return p.wordNode(p.wildcard(), false)
	}
	starBefore, word := p.takeHere("*"), p.term()
	return p.writtenWord(Pattern{Shape: shapeOf(starBefore, p.takeHere("*")), Text: word}, !p.Verbatim)
}

func (p *parser) wordNode(pattern Pattern, stem bool) *Node {
	pattern.Text = text.Fold(pattern.Text)
	if pattern.Shape == Exact && !p.NoStopWords && p.def.IsStopWord(pattern.Text) {
		return nil
	}
	n := leaf(Word)
	n.Patterns, n.In, n.Stem = []Pattern{pattern}, p.In, stem && pattern.Shape == Exact
	n.Language = p.Language
	return n
}

func (p *parser) fuzzy() *Node {
	edits := 0
	for edits < 3 && p.takeHere("%") {
		edits++
	}
	word := p.term()
	checkPatternSize(word)
	p.expect("%%%"[:edits])
	return p.wordNode(Pattern{Fuzzy, word, edits}, false)
}

func (p *parser) phrase() *Node {
	from := p.at + 1
	source := p.quoted()
	if p.Dialect == 1 && !p.NoStopWords {
		p.refuseLeadingStopWords(from, from+len(source))
	}
	if source == "" {
		p.checkIndexesEmpty()
		return p.wordNode(Pattern{}, false)
	}
	var all []*Node
	for word := range p.tokenizer(source).Words(source) {
		p.count()
		all = append(all, p.wordNode(Pattern{Text: word}, false))
	}
	n := join(And, all)
	if n != nil && n.Op == And {
		n.Slop, n.InOrder = 0, true
	}
	return n
}

// refuseLeadingStopWords follows the grammar of dialect 1, in which neither of the first two words of a phrase may be a
// stop word. Redis OM explains this error to its users.
func (p *parser) refuseLeadingStopWords(at, to int) {
	for seen := 0; seen < 2 && at < to; at++ {
		end := text.WordEnd(p.source[:to], at)
		if end == at {
			continue
		}
		if p.def.IsStopWord(text.Fold(p.source[at:end])) {
			p.failAt(at, "Syntax error")
		}
		at, seen = end, seen+1
	}
}

var errNoEmpty = cmdargs.Error("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")

// checkIndexesEmpty refuses the empty string in fields that the query names and that cannot have it.
func (p *parser) checkIndexesEmpty() {
	if p.In == AllFields {
		return
	}
	for _, f := range p.def.TextFields {
		if f.IndexEmpty && p.In.Has(f.TextPlace) {
			return
		}
	}
	panic(errNoEmpty)
}
