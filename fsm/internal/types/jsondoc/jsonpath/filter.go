package jsonpath

import (
	"cmp"
	"errors"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/pattern"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
)

// expression is the condition of a filter.
type expression struct {
	// op is one of comparisons, "||", "&&", "!", or empty to test that left exists.
	op          string
	parts       []*expression // of "||", "&&" and "!"
	left, right operand
}

// operand is a literal, or a path from the current value or from the root.
type operand struct {
	literal  jsonval.Value
	segments []segment
	fromRoot bool
}

var comparisons = []string{"==", "!=", "<=", ">=", "=~", "<", ">"}

var errNesting = errors.New("ERR the filters of the path are nested too deeply")

func (p *parser) or() *expression { return p.chain("||", p.and) }

func (p *parser) and() *expression { return p.chain("&&", p.test) }

func (p *parser) chain(op string, part func() *expression) *expression {
	parts := []*expression{part()}
	for p.take(op) {
		parts = append(parts, part())
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return &expression{op: op, parts: parts}
}

func (p *parser) test() *expression {
	p.nesting++
	defer func() { p.nesting-- }()
	switch {
	case p.nesting > nestingMax:
		p.stop(errNesting)
		return nil
	case p.take("!"):
		return &expression{op: "!", parts: []*expression{p.test()}}
	case p.take("("):
		defer p.expect(")")
		return p.or()
	}
	e := &expression{left: p.operand()}
	for _, op := range comparisons {
		if p.take(op) {
			e.op, e.right = op, p.operand()
			break
		}
	}
	return e
}

func (p *parser) operand() operand {
	switch c := p.peek(); {
	case c == '@' || c == '$':
		p.at++
		return operand{segments: p.segments(nil), fromRoot: c == '$'}
	case isQuote(c):
		return operand{literal: jsonval.NewString(p.quoted())}
	}
	from := p.at
	for p.at < len(p.text) && (inName[p.text[p.at]] || p.text[p.at] == '.') {
		p.at++
	}
	v, err := jsonval.Parse(p.text[from:p.at]) // a number, true, false or null
	if err != nil {
		p.at = from
		p.fail("'@', '$', <string>, <number>, true, false, null")
	}
	return operand{literal: v}
}

func (s *Search) holds(e *expression, current jsonval.Value) bool {
	switch {
	case !s.spend(visitSteps):
		return false
	case e.op == "!":
		return !s.holds(e.parts[0], current)
	case e.parts != nil:
		decides := e.op == "||"
		for _, part := range e.parts {
			if s.holds(part, current) == decides {
				return decides
			}
		}
		return !decides
	case e.op == "":
		return s.any(&e.left, current, func(jsonval.Value) bool { return true })
	}
	// A comparison holds if it does for any of the values that its paths match. So a missing value differs from all.
	found := s.any(&e.left, current, func(a jsonval.Value) bool {
		return s.any(&e.right, current, func(b jsonval.Value) bool { return s.compare(e.op, a, b) })
	})
	return found != (e.op == "!=")
}

// any reports whether accept takes one of the values of an operand.
func (s *Search) any(o *operand, current jsonval.Value, accept func(jsonval.Value) bool) (found bool) {
	if o.literal.Kind() != jsonval.None {
		return accept(o.literal)
	}
	if o.fromRoot {
		current = s.root
	}
	s.walk(o.segments, current, func(v jsonval.Value) bool {
		found = accept(v)
		return !found
	})
	return found
}

// compare takes != for ==.
func (s *Search) compare(op string, a, b jsonval.Value) bool {
	order := 0
	switch kind := a.Kind(); {
	case op == "=~":
		return kind == jsonval.String && b.Kind() == jsonval.String && s.matches(a.Str(), b.Str())
	case a.IsNumber() && b.IsNumber():
		order = compareNumbers(a, b)
	case kind != b.Kind():
		return false
	case a.IsContainer():
		return (op == "==" || op == "!=") && s.spend(equalSteps(a, b)) && jsonval.Equal(a, b)
	case kind == jsonval.String:
		s.spend(min(a.Size(), b.Size()) / stepBytes)
		order = strings.Compare(a.Str(), b.Str())
	case kind == jsonval.Bool && a.Bool() && !b.Bool():
		order = 1
	case kind == jsonval.Bool && !a.Bool() && b.Bool():
		order = -1
	}
	if order == 0 {
		return len(op) == len("==")
	}
	return op[0] == '<' && order < 0 || op[0] == '>' && order > 0
}

// equalSteps is the most work that jsonval.Equal does.
func equalSteps(a, b jsonval.Value) int {
	switch {
	case a.Size() != b.Size():
		return 1
	case a.IsContainer():
		return lookupSteps * a.Size()
	}
	return 1 + a.Size()/stepBytes
}

func compareNumbers(a, b jsonval.Value) int {
	if a.Kind() == jsonval.Float || b.Kind() == jsonval.Float {
		return cmp.Compare(a.Float(), b.Float())
	}
	x, xFits := a.Int()
	y, yFits := b.Int()
	switch {
	case xFits && yFits:
		return cmp.Compare(x, y)
	case xFits:
		return -1
	case yFits:
		return 1
	}
	return cmp.Compare(a.Uint(), b.Uint())
}

const (
	// patternsMax is how many compiled patterns a search keeps.
	patternsMax = 8
	// patternSizeMax limits the patternSize of a regular expression.
	patternSizeMax = 16 << 10
	// compileSteps is the work of compiling, for each unit of patternSize.
	compileSteps = 200
	// repeatsMax is the most repetitions that package regexp allows, nested ones multiplied.
	repeatsMax = 1000
)

var errPattern = errors.New("ERR the regular expression of the path is too large")

// matches reports whether a regular expression matches a part of text. A malformed one matches nothing.
func (s *Search) matches(text, source string) bool {
	if len(source) > patternSizeMax || patternSize(source) > patternSizeMax {
		s.err = cmp.Or(s.err, errPattern)
		return false
	}
	size := patternSize(source)
	re, known := s.patterns[source]
	if !known && s.spend(compileSteps*size) {
		if len(s.patterns) == 0 || len(s.patterns) == patternsMax {
			s.patterns = map[string]pattern.Pattern{}
		}
		re, _ = pattern.Compile(source)
		s.patterns[source] = re
	}
	return s.spend(int(min(int64(1+size/4)*int64(1+len(text)), stepsMax+1))) && re != nil && re.MatchString(text)
}

// patternSize bounds the instructions of a compiled pattern. It looks only at the text, because the real number may
// differ between two builds.
func patternSize(source string) int {
	repeats, n, counting := 1, 0, false
	for _, c := range []byte(source) {
		switch {
		case c == '{', c == ',' && counting && n == 0:
			n, counting = 0, true
		case counting && '0' <= c && c <= '9':
			n = min(10*n+int(c-'0'), repeatsMax)
		case counting:
			repeats, n, counting = min(repeats*max(n, 1), repeatsMax), 0, c == ','
		}
	}
	return len(source) * repeats
}
