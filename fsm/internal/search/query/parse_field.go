package query

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// fieldRef is a field as a query names it.
type fieldRef struct {
	name string
	at   int
}

func (p *parser) fieldRef() fieldRef {
	p.expect("@")
	at := p.at - 1
	return fieldRef{p.name(), at}
}

// resolve returns nil if the field can have no matches.
func (p *parser) resolve(ref fieldRef, want schema.Type) *schema.Field {
	switch f := p.def.Field(ref.name); {
	case f != nil && f.Type == want && !f.NoIndex:
		return f
	case f == nil && (p.Dialect > 1 || want == schema.Vector):
		p.failAt(ref.at, "Unknown field")
	case f != nil && f.Type != want && (p.Dialect > 1 || want == schema.Vector):
		p.failAt(ref.at, "Syntax error: Expected a "+schema.TypeNames[want]+" field")
	}
	return nil
}

func (p *parser) field() *Node {
	ref := p.fieldRef()
	if n := p.comparison(ref); n != nil {
		return n
	}
	refs := []fieldRef{ref}
	for p.take("|") {
		p.count()
		p.take("@")
		refs = append(refs, fieldRef{at: p.at})
		refs[len(refs)-1].name = p.name()
	}
	p.expect(":")
	switch {
	case len(refs) == 1 && p.take("{"):
		return p.tags(p.resolve(ref, schema.Tag))
	case len(refs) == 1 && p.take("["):
		return p.brackets(ref)
	}
	n := p.inFields(refs)
	if n != nil {
		n.scoped = true
	}
	return n
}

// inFields reads the operand that follows some TEXT fields.
func (p *parser) inFields(refs []fieldRef) *Node {
	var in FieldSet
	for _, ref := range refs {
		if f := p.resolve(ref, schema.Text); f != nil {
			in.Add(f.TextPlace)
		}
	}
	outer := p.In
	defer func() { p.In = outer }()
	p.In = outer.And(in)
	if p.Dialect > 1 {
		return p.operand()
	}
	all := []*Node{p.operand()}
	for p.peek() == '|' && !strings.HasPrefix(strings.TrimLeft(p.source[p.at+1:], " (-"), "@") {
		p.at++
		all = append(all, p.operand())
	}
	return join(Or, all)
}

// comparison reads what follows the field in "@price >= 5", or returns nil.
func (p *parser) comparison(ref fieldRef) *Node {
	p.skipBlanks()
	for _, op := range [...]string{"==", "!=", ">=", "<=", ">", "<"} {
		if !p.takeHere(op) {
			continue
		}
		p.skipBlanks()
		f, x, inf := p.resolve(ref, schema.Numeric), p.number(p.token()), math.Inf(1)
		switch op[0] {
		case '>':
			return between(f, x, inf, op == ">", false)
		case '<':
			return between(f, -inf, x, false, op == "<")
		case '!':
			return wrap(Not, between(f, x, x, false, false))
		}
		return between(f, x, x, false, false)
	}
	return nil
}

// token reads a number, a keyword or the name of a parameter, with its sign or "$".
func (p *parser) token() string {
	sign := ""
	if strings.HasPrefix(p.source[p.at:], "- ") || strings.HasPrefix(p.source[p.at:], "+ ") {
		sign = p.source[p.at : p.at+1]
		p.at++
		p.skipBlanks()
	}
	from := p.at
	for p.at < len(p.source) && (!text.Separates(p.source[p.at]) || strings.IndexByte("+-.$", p.source[p.at]) >= 0) {
		p.at++
	}
	if p.at == from {
		p.fail()
	}
	return sign + p.source[from:p.at]
}

// value replaces a parameter by its value.
func (p *parser) value(token string) string {
	if name, isParam := strings.CutPrefix(token, "$"); isParam {
		return p.param(name)
	}
	return token
}

func (p *parser) number(token string) float64 {
	if strings.HasPrefix(token, "-$") {
		return -p.number(token[1:])
	}
	if strings.HasPrefix(token, "+$") {
		token = token[1:]
	}
	x, ok := cmdargs.ParseFloat(p.value(token))
	if !ok {
		panic(cmdargs.Errorf("Syntax error: Invalid numeric value (%.100s)", p.value(token)))
	}
	return x
}

// bracketTokensMax is more than any form has between its brackets.
const bracketTokensMax = 24

// tokens reads up to the closing bracket. A "(" stays in front of its token.
func (p *parser) tokens(all []string) []string {
	for p.skipBlanks(); !p.takeHere("]"); p.skipBlanks() {
		if from := p.at; len(all) == bracketTokensMax {
			p.fail()
		} else if p.takeHere("@") {
			p.name()
			all = append(all, p.source[from:p.at])
		} else if p.takeHere("(") {
			p.skipBlanks()
			all = append(all, "("+p.token())
		} else if !p.takeHere(",") {
			all = append(all, p.token())
		}
	}
	return all
}

func (p *parser) brackets(ref fieldRef) *Node {
	from := p.at
	t := p.tokens(make([]string, 0, 4))
	switch {
	case len(t) == 3 && unicode15.EqualFold(t[0], "VECTOR_RANGE"):
		n := leaf(Similar)
		n.Vector = p.vector(ref, t[2])
		n.Field, n.Vector.Radius = n.Vector.Field, p.number(t[1])
		if n.Vector.Radius < 0 {
			panic(cmdargs.Errorf("Error parsing vector similarity query: negative radius (%s) given in a range query",
				p.value(t[1])))
		}
		return n
	case len(t) == 4:
		return NewRadius(p.resolve(ref, schema.Geo), p.number(t[0]), p.number(t[1]), p.number(t[2]), p.value(t[3]))
	case len(t) == 1 && strings.Contains(t[0], ".."): // Redis skips the dots of "[0..inf]".
		t = strings.SplitN(t[0], "..", 2)
	case len(t) == 1 && t[0][0] != '(':
		t = append(t, t[0])
	case len(t) != 2:
		p.failAt(from, "Syntax error")
	}
	switch word := unicode15.ToUpper(t[0]); word {
	case "WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT":
		panic(cmdargs.Unsupported("GEOSHAPE"))
	}
	least, fromOpen := p.bound(t[0])
	most, toOpen := p.bound(t[1])
	return between(p.resolve(ref, schema.Numeric), least, most, fromOpen, toOpen)
}

func (p *parser) bound(token string) (x float64, open bool) {
	if value := p.value(token); strings.HasPrefix(value, "(") {
		return p.number(value[1:]), true
	}
	return p.number(token), false
}

func (p *parser) tags(f *schema.Field) *Node {
	n := leaf(Tags)
	for n.Field = f; ; {
		p.count()
		p.skipBlanks()
		isParam := strings.HasPrefix(p.source[p.at:], "$")
		tag := p.tag()
		if f != nil {
			tag.Text = f.NormalizeTag(tag.Text)
			if tag == (Pattern{}) && !f.IndexEmpty && !isParam {
				panic(errNoEmpty)
			}
		}
		n.Patterns = append(n.Patterns, tag)
		p.skipBlanks()
		if !p.takeHere("|") {
			break
		}
	}
	if !p.takeHere("}") {
		p.fail()
	}
	if f == nil {
		return leaf(None)
	}
	return n
}

func (p *parser) tag() Pattern {
	if p.atWildcard() {
		return p.wildcard()
	}
	starBefore, tag := p.takeHere("*"), ""
	switch rest := p.source[p.at:]; {
	case strings.HasPrefix(rest, `"`), strings.HasPrefix(rest, "'"):
		tag = text.Unescape(p.quoted())
	case strings.HasPrefix(rest, "$"):
		tag = p.paramTag()
	default:
		tag = p.plainTag()
	}
	return Pattern{Shape: shapeOf(starBefore, p.takeHere("*")), Text: tag}
}

// paramTag reads a tag that begins with a parameter, and may go on with words and other parameters.
func (p *parser) paramTag() string {
	var parts []string
	for p.at < len(p.source) && (p.source[p.at] == '$' || !text.Separates(p.source[p.at])) {
		p.count()
		parts = append(parts, p.term())
		p.skipBlanks()
	}
	return strings.Join(parts, " ")
}

// plainTag takes blanks and most punctuation as they are, where Redis wants them escaped.
func (p *parser) plainTag() string {
	from, end := p.at, p.at
	for p.at < len(p.source) && strings.IndexByte("|{}*", p.source[p.at]) < 0 {
		c := p.source[p.at]
		if c == '$' && end < p.at && p.atParam() {
			return text.Unescape(p.source[from:end]) + " " + p.paramTag()
		}
		p.at++
		if c == '\\' && p.at < len(p.source) {
			p.at++
		}
		if c > ' ' {
			end = p.at
		}
	}
	if end == from {
		p.fail()
	}
	return text.Unescape(p.source[from:end])
}

// atParam reports whether the "$" at the current position begins the name of a parameter that the command has.
func (p *parser) atParam() bool {
	p.count()
	name := p.source[p.at+1 : text.WordEnd(p.source, p.at+1)]
	for i := 0; i < len(p.Params); i += 2 {
		if p.Params[i] == name {
			return true
		}
	}
	return false
}

func (p *parser) missing() *Node {
	p.at += len("ismissing(")
	ref := p.fieldRef()
	p.expect(")")
	n := leaf(Missing)
	if n.Field = p.def.Field(ref.name); n.Field == nil {
		p.failAt(ref.at, "Unknown field")
	}
	if !n.Field.IndexMissing {
		panic(cmdargs.Errorf("'ismissing' requires field '%.100s' to be defined with 'INDEXMISSING'", ref.name))
	}
	return n
}

func (p *parser) vector(ref fieldRef, param string) *Vector {
	f := p.resolve(ref, schema.Vector)
	if !strings.HasPrefix(param, "$") {
		panic(cmdargs.Errorf("Syntax error: Expected a parameter with the vector, not `%.100s`", param))
	}
	if len(p.query.Vectors) == vectorsMax {
		panic(cmdargs.Errorf("ERR the query has more than %d vectors", vectorsMax))
	}
	v := vectorOf(f, p.value(param))
	p.query.Vectors = append(p.query.Vectors, v)
	return v
}

const vectorsMax = 64

// knn reads "[KNN k @field $vector option value ... AS name]" and its attributes.
func (p *parser) knn() {
	p.expect("[")
	from := p.at
	t := p.tokens(make([]string, 0, 8))
	if len(t) < 4 || len(t)%2 != 0 || !unicode15.EqualFold(t[0], "KNN") || t[2][0] != '@' {
		p.failAt(from, "Syntax error")
	}
	v := p.vector(fieldRef{text.Unescape(t[2][1:]), from}, t[3])
	v.K, v.As = (&cmdargs.Reader{p.value(t[1])}).Int("KNN", 0, KMax), "__"+v.Field.Name+"_score"
	for t = t[4:]; len(t) > 0; t = t[2:] {
		v.set(unicode15.ToUpper(t[0]), p.value(t[1]), true)
	}
	if p.take("=>") {
		p.attributes(func(name, value string) { v.set(name, value, true) })
	}
	p.query.KNN = v
}

func (v *Vector) set(name, value string, knn bool) {
	r, hnsw := cmdargs.Reader{value}, v.Field.Vector.HNSW
	switch {
	case name == "AS", name == "YIELD_DISTANCE_AS":
		v.As = value
	case name == "EF_RUNTIME" && knn && hnsw:
		v.EF = r.Int(name, 1, schema.EFRuntimeMax)
	case name == "SEARCH_WINDOW_SIZE" && v.Field.Vamana != nil:
		v.EF = r.Int(name, 1, schema.EFRuntimeMax)
	case name == "SEARCH_BUFFER_CAPACITY" && v.Field.Vamana != nil: // This and the next tune only Redis's graph.
		r.Int(name, 1, math.MaxInt)
	case name == "USE_SEARCH_HISTORY" && v.Field.Vamana != nil && slices.Contains([]string{"ON", "OFF", "AUTO"}, r.Peek()):
	case name == "EPSILON" && !knn && hnsw:
		v.Epsilon = r.Float(name, 0, math.MaxFloat32)
	case name == "HYBRID_POLICY" && knn && (r.Peek() == "ADHOC_BF" || r.Peek() == "BATCHES"):
		v.Exact = r.Peek() == "ADHOC_BF"
	case name == "BATCH_SIZE" && knn: // The filter is applied within one search, so there are no batches.
		r.Int(name, 1, math.MaxInt)
	default:
		panic(cmdargs.Errorf("Error parsing vector similarity parameters: Invalid option %.100s", name))
	}
}

// attributes reads "{$name: value; ...}".
func (p *parser) attributes(set func(name, value string)) {
	for p.expect("{"); !p.take("}"); p.take(";") {
		p.expect("$")
		name := unicode15.ToUpper(p.name())
		p.expect(":")
		p.skipBlanks()
		set(name, p.value(p.token()))
	}
}

func setAttribute(n *Node, name, value string) {
	if n == nil {
		n = leaf(None)
	}
	r := cmdargs.Reader{value}
	switch {
	case name == "WEIGHT":
		n.Weight = r.Float("$weight", 0, 1e9)
	case name == "SLOP":
		n.Slop = r.Int("$slop", -1, math.MaxInt32)
	case name == "INORDER" && (r.Peek() == "TRUE" || r.Peek() == "FALSE"):
		n.InOrder = r.Peek() == "TRUE"
	case name == "PHONETIC":
		if r.Peek() != "FALSE" {
			panic(cmdargs.Unsupported("$phonetic"))
		}
	case n.Op == Similar:
		n.Vector.set(name, value, false)
	default:
		panic(cmdargs.Errorf("Invalid attribute %.100s", unicode15.ToLower(name)))
	}
}
