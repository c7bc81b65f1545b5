package expr

import (
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

const (
	// SourceBytesMax and DepthMax bound an expression.
	SourceBytesMax = 16 << 10
	DepthMax       = 64
	// StringBytesMax bounds what format makes, and the parts of split times their overhead.
	StringBytesMax = 1 << 20
)

// WorkingBytes estimates the memory of one evaluation that reads that many bytes, in its columns and its constants, and
// calls split so often. Each function makes a string about as long as its arguments, but a list is much larger.
func WorkingBytes(read, splits int) int {
	const stringFactor, listFactor = 3, 32
	return stringFactor*read + min(listFactor*read, splits*StringBytesMax)
}

// Expr computes a value from a row. It panics with a cmdargs.Error if an operand has the wrong type.
type Expr func(row []Value) Value

// Scope says what an expression may use.
type Scope struct {
	// Column returns the place of a property in a row. It may panic with a cmdargs.Error.
	Column func(name string) int
	// Index marks the FILTER of an index. It has no functions whose results depend on the processor. As in Redis, it
	// fails where it computes with a missing value or orders a number and a word, for which an aggregation has null and
	// false.
	Index bool
	// Former evaluates the FILTER of an index as clusters below release.LevelSearchFilters do.
	Former bool
	// Spend, if not nil, is told the size of the strings that an operation is about to read.
	Spend func(bytes int)
}

// Parse compiles an expression. It panics with a cmdargs.Error.
func Parse(source string, scope Scope) Expr {
	if len(source) > SourceBytesMax {
		panic(cmdargs.Errorf("ERR the expression is longer than %d bytes", SourceBytesMax))
	}
	p := parser{Scope: scope, source: source}
	e := p.binary(0)
	p.skipBlanks()
	if p.at < len(source) {
		p.fail()
	}
	return e
}

type parser struct {
	Scope
	source    string
	at, depth int
}

func (p *parser) fail() {
	panic(cmdargs.Errorf("Syntax error at offset %d near '%.20s'", p.at, p.source[p.at:]))
}

func (p *parser) skipBlanks() {
	for p.at < len(p.source) && p.source[p.at] <= ' ' {
		p.at++
	}
}

func (p *parser) take(token string) bool {
	p.skipBlanks()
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

// operators are listed by rising precedence. Within a level, a token comes before its prefixes.
var operators = [][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}}

const comparisonLevel = 2

func (p *parser) binary(level int) Expr {
	if level == len(operators) {
		return p.unary()
	}
	// A leading "!" takes a whole comparison: "!@a == 1" is "!(@a == 1)".
	negations := 0
	for level == comparisonLevel && !p.Former && p.take("!") {
		negations++
	}
	left := p.binary(level + 1)
	for i := 0; i < len(operators[level]); i++ {
		if op := operators[level][i]; p.take(op) {
			left, i = p.combine(op, left, p.binary(level+1)), -1
		}
	}
	for range negations {
		left = p.negate(left)
	}
	return left
}

func (p *parser) negate(e Expr) Expr {
	e = p.present(e)
	return func(row []Value) Value { return boolean(!e(row).True()) }
}

const errMissing = cmdargs.Error("Could not find the value for a parameter name, consider using EXISTS if applicable")

// strict reports whether the expression fails where that of an aggregation goes on. See Scope.Index.
func (p *parser) strict() bool { return p.Index && !p.Former }

// present makes an operand fail if it is missing and the scope is strict.
func (p *parser) present(e Expr) Expr {
	if !p.strict() {
		return e
	}
	return func(row []Value) Value {
		v := e(row)
		if v.Kind == Missing {
			panic(errMissing)
		}
		return v
	}
}

func (p *parser) unary() Expr {
	if p.depth++; p.depth > DepthMax {
		panic(cmdargs.Errorf("ERR the expression is nested more than %d deep", DepthMax))
	}
	defer func() { p.depth-- }()
	switch {
	case p.take("!"):
		return p.negate(p.unary())
	case p.atNegativeNumber():
	case p.take("-"):
		return p.combine("-", constant(Num(0)), p.unary())
	case p.take("+"):
		return p.unary()
	}
	base := p.operand()
	if !p.take("^") {
		return base
	}
	p.needInexact("^")
	return p.combine("^", base, p.unary())
}

// atNegativeNumber finds a sign that belongs to its number, so that -2^2 is 4 as in Redis. An index has no "^".
func (p *parser) atNegativeNumber() bool {
	rest := p.source[p.at:]
	return !p.Index && len(rest) > 1 && rest[0] == '-' && rest[1] >= '0' && rest[1] <= '9'
}

func (p *parser) needInexact(name string) {
	if p.Index {
		panic(cmdargs.Unsupported(name + " in the FILTER of an index"))
	}
}

func constant(v Value) Expr { return func([]Value) Value { return v } }

func (p *parser) operand() Expr {
	switch {
	case p.take("("):
		e := p.binary(0)
		p.expect(")")
		return e
	case p.take("@"):
		return p.property(text.Unescape(p.word()))
	case p.take(`"`), p.take("'"):
		return constant(Str(p.quoted(p.source[p.at-1])))
	case p.atNegativeNumber():
		p.at++
		return constant(Num(-p.number()))
	case p.at < len(p.source) && strings.IndexByte("0123456789.", p.source[p.at]) >= 0:
		return constant(Num(p.number()))
	}
	switch name := unicode15.ToLower(p.word()); {
	case p.take("("):
		return p.call(name)
	case name == "null":
		return constant(Value{Kind: Null})
	case name == "inf":
		return constant(Num(math.Inf(1)))
	default:
		panic(cmdargs.Errorf("Syntax error: Unknown symbol '%.100s'", name))
	}
}

func (p *parser) property(name string) Expr {
	column, spend := p.Column(name), p.Spend
	if spend == nil {
		return func(row []Value) Value { return row[column] }
	}
	return func(row []Value) Value {
		spend(row[column].Bytes())
		return row[column]
	}
}

func (p *parser) word() string {
	from := p.at
	if p.at = text.WordEnd(p.source, from); p.at == from {
		p.fail()
	}
	return p.source[from:p.at]
}

func (p *parser) quoted(quote byte) string {
	for from := p.at; p.at < len(p.source); p.at++ {
		switch c := p.source[p.at]; {
		case c == quote:
			p.at++
			return text.Unescape(p.source[from : p.at-1])
		case c == '\\' && p.at+1 < len(p.source):
			p.at++
		}
	}
	p.fail()
	return ""
}

func (p *parser) number() float64 {
	from := p.at
	for ; p.at < len(p.source); p.at++ {
		c := p.source[p.at]
		signOfExponent := (c == '+' || c == '-') && p.source[p.at-1]|0x20 == 'e'
		if !signOfExponent && strings.IndexByte("0123456789.eE", c) < 0 {
			break
		}
	}
	f, ok := cmdargs.ParseFloat(p.source[from:p.at])
	if !ok {
		p.at = from
		p.fail()
	}
	return f
}

func (p *parser) call(name string) Expr {
	var args []Expr
	for !p.take(")") {
		if len(args) > 0 {
			p.expect(",")
		}
		args = append(args, p.binary(0))
	}
	f, known := functions[name]
	if former, differs := formerFunctions[name]; differs && p.Former {
		f = former
	}
	switch {
	case name == "matched_terms":
		panic(cmdargs.Unsupported(name))
	case !known:
		panic(cmdargs.Errorf("Unknown function name '%.100s'", name))
	case len(args) < f.least || len(args) > f.most:
		panic(cmdargs.Errorf("Function '%s' expects between %d and %d arguments, but got %d",
			name, f.least, f.most, len(args)))
	case f.inexact:
		p.needInexact(name)
	case name == "case":
		return choose(args[0], args[1], args[2], p.strict())
	}
	for i := 0; i < len(args) && name != "exists"; i++ {
		args[i] = p.present(args[i])
	}
	spend := p.Spend
	return func(row []Value) Value {
		values := make([]Value, len(args))
		for i, arg := range args {
			values[i] = arg(row).Plain()
		}
		v := f.run(values)
		if spend != nil {
			spend(v.Bytes())
		}
		return v
	}
}

// choose is the function case. In a strict scope, a missing condition makes it missing.
func choose(condition, then, otherwise Expr, strict bool) Expr {
	return func(row []Value) Value {
		switch v := condition(row); {
		case strict && v.Kind == Missing:
			return v
		case v.True():
			return then(row)
		}
		return otherwise(row)
	}
}

func (p *parser) combine(op string, left, right Expr) Expr {
	switch op {
	case "||":
		return func(row []Value) Value { return boolean(left(row).True() || right(row).True()) }
	case "&&":
		return func(row []Value) Value { return boolean(left(row).True() && right(row).True()) }
	}
	if comparisons[op] != nil && p.Former {
		return formerComparison(op, left, right)
	}
	if comparisons[op] != nil {
		return comparison(op, left, right, p.strict())
	}
	calculate, strict := arithmetic[op], p.strict()
	return func(row []Value) Value {
		a, b := left(row).Plain(), right(row).Plain()
		if !strict && (a.Absent() || b.Absent()) {
			return Value{Kind: Null}
		}
		x, isX := a.Float()
		y, isY := b.Float()
		if !isX || !isY {
			panic(cmdargs.Errorf("Could not convert value to a number for operator '%s'", op))
		}
		return Num(calculate(x, y))
	}
}

// comparison is false if an operand is missing, whatever the operator. Only an aggregation can test for that with NULL,
// which is otherwise the smallest value.
func comparison(op string, left, right Expr, strict bool) Expr {
	holds, orders := comparisons[op], op != "==" && op != "!="
	return func(row []Value) Value {
		a := left(row).Plain()
		if strict && a.Kind == Missing {
			return boolean(false)
		}
		b := right(row).Plain()
		switch {
		case a.Kind == Missing || b.Kind == Missing:
			return boolean(!strict && max(a.Kind, b.Kind) == Null && holds(0))
		case a.Kind == Null || b.Kind == Null:
			return boolean(holds(Compare(a, b)))
		}
		order, comparable := relate(a, b)
		if !comparable && strict && orders && a.Kind != b.Kind {
			panic(cmdargs.Error("Error converting string"))
		}
		return boolean(comparable && holds(order) || !comparable && op == "!=")
	}
}

var comparisons = map[string]func(order int) bool{
	"==": func(o int) bool { return o == 0 }, "!=": func(o int) bool { return o != 0 },
	"<": func(o int) bool { return o < 0 }, "<=": func(o int) bool { return o <= 0 },
	">": func(o int) bool { return o > 0 }, ">=": func(o int) bool { return o >= 0 },
}

var arithmetic = map[string]func(x, y float64) float64{
	"+": func(x, y float64) float64 { return x + y }, "-": func(x, y float64) float64 { return x - y },
	"*": func(x, y float64) float64 { return x * y }, "/": func(x, y float64) float64 { return x / y },
	"%": math.Mod, "^": math.Pow,
}

// relate compares operands. Beside a number, a string counts as the number that it spells.
func relate(a, b Value) (order int, comparable bool) {
	if a.Kind == Number || b.Kind == Number {
		x, isX := a.Float()
		y, isY := b.Float()
		return Compare(Num(x), Num(y)), isX && isY && !math.IsNaN(x) && !math.IsNaN(y)
	}
	return Compare(a, b), max(a.Kind, Null) == max(b.Kind, Null)
}
