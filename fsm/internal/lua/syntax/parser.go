// Package syntax parses Lua 5.1 into a tree whose names are resolved, with the limits and the error messages of Lua's
// own parser. It keeps no state between calls.
package syntax

import (
	"fmt"
	"slices"
)

// Parse parses source, which messages refer to as chunk, as the body of a function. It panics with an Error.
func Parse(source, chunk string) *FuncBody {
	p := &parser{lexer: lexer{src: source, line: 1, chunk: chunk}}
	return p.chunk()
}

// parser is a recursive descent parser whose depth is limited by levelsMax.
type parser struct {
	lexer
	cur, ahead  token // ahead.kind is "" unless lookahead was called
	lastLine    int   // of the token before cur
	scope       *scope
	levels      int
	declaresArg bool // see ParseWithArg
}

// levelsMax is how deep source may be nested: LUAI_MAXCCALLS.
const levelsMax = 200

func (p *parser) advance() {
	p.lastLine = p.cur.line
	if p.ahead.kind != "" {
		p.cur, p.ahead = p.ahead, token{}
		return
	}
	p.cur = p.lexer.next()
}

func (p *parser) lookahead() string {
	p.ahead = p.lexer.next()
	return p.ahead.kind
}

func (p *parser) accept(kind string) bool {
	if p.cur.kind != kind {
		return false
	}
	p.advance()
	return true
}

// error reports a syntax error near the current token. As in Lua, the line is that of the last token read.
func (p *parser) error(text string) {
	p.lexer.fail(text, p.cur.text)
}

func (p *parser) expect(kind string) {
	if !p.accept(kind) {
		p.error("'" + kind + "' expected")
	}
}

// match consumes the token that closes a construct opened at line.
func (p *parser) match(kind, opened string, line int) {
	if p.accept(kind) {
		return
	}
	if line == p.lexer.line {
		p.error("'" + kind + "' expected")
	}
	p.error(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", kind, opened, line))
}

func (p *parser) limitError(s *scope, what string, limit int) {
	where := "main function"
	if s.f.Line > 0 {
		where = fmt.Sprintf("function at line %d", s.f.Line)
	}
	p.lexer.fail(fmt.Sprintf("%s has more than %d %s", where, limit, what), "")
}

func (p *parser) enter() {
	if p.levels++; p.levels > levelsMax {
		p.lexer.fail("chunk has too many syntax levels", "")
	}
}

func (p *parser) leave() { p.levels-- }

func (p *parser) name() string {
	if p.cur.kind != tokName {
		p.error("'<name>' expected")
	}
	s := p.cur.str
	p.advance()
	return s
}

// chunk reads a whole source as a function.
func (p *parser) chunk() *FuncBody {
	f := &FuncBody{Vararg: true}
	p.scope = &scope{f: f}
	p.advance()
	f.Body = p.block()
	if p.cur.kind != tokEOF {
		p.error("'<eof>' expected")
	}
	f.End = p.cur.line
	return f
}

var blockEnds = []string{tokEOF, "end", "else", "elseif", "until"}

func (p *parser) blockEnd() bool { return slices.Contains(blockEnds, p.cur.kind) }

// block reads statements in a scope of their own.
func (p *parser) block() []any {
	p.scope.open()
	defer p.scope.close()
	return p.statements()
}

func (p *parser) statements() (out []any) {
	p.enter()
	defer p.leave()
	for !p.blockEnd() {
		last := p.cur.kind == "return" || p.cur.kind == "break"
		out = append(out, p.statement())
		p.accept(";")
		if last {
			break
		}
	}
	return out
}

func (p *parser) statement() any {
	line := p.cur.line
	switch p.cur.kind {
	case "if":
		return p.ifStatement()
	case "while":
		p.advance()
		cond := p.expr()
		p.expect("do")
		body := p.loop()
		p.match("end", "while", line)
		return &WhileStmt{cond, body, line}
	case "do":
		p.advance()
		body := p.block()
		p.match("end", "do", line)
		return &DoStmt{body}
	case "for":
		return p.forStatement()
	case "repeat":
		return p.repeatStatement()
	case "function":
		return p.functionStatement()
	case "local":
		p.advance()
		if p.accept("function") {
			return p.localFunction(line)
		}
		return p.localStatement(line)
	case "return":
		p.advance()
		var es []any
		if !p.blockEnd() && p.cur.kind != ";" {
			es = p.exprList()
		}
		return &ReturnStmt{es, line}
	case "break":
		p.advance()
		if p.scope.loops == 0 {
			p.error("no loop to break")
		}
		return &BreakStmt{line}
	}
	return p.exprStatement()
}

// loop reads the body of a loop.
func (p *parser) loop() []any {
	p.scope.loops++
	defer func() { p.scope.loops-- }()
	return p.block()
}

func (p *parser) ifStatement() any {
	s := &IfStmt{line: p.cur.line}
	for {
		p.advance() // if or elseif
		s.Conds = append(s.Conds, p.expr())
		p.expect("then")
		s.Bodies = append(s.Bodies, p.block())
		if p.cur.kind != "elseif" {
			break
		}
	}
	if p.accept("else") {
		s.Bodies = append(s.Bodies, p.block())
	}
	p.match("end", "if", s.line)
	return s
}

// repeatStatement keeps the body's scope open for the condition, which may use its locals.
func (p *parser) repeatStatement() any {
	line := p.cur.line
	p.advance()
	p.scope.open()
	p.scope.loops++
	body := p.statements()
	p.scope.loops--
	p.match("until", "repeat", line)
	cond := p.expr()
	p.scope.close()
	return &RepeatStmt{body, cond}
}

func (p *parser) forStatement() any {
	line := p.cur.line
	p.advance()
	first := p.name()
	switch p.cur.kind {
	case "=":
		return p.numericFor(first, line)
	case ",", "in":
		return p.genericFor(first, line)
	}
	p.error("'=' or 'in' expected")
	return nil
}

func (p *parser) numericFor(name string, line int) any {
	s := &NumForStmt{V: &LocalVar{Name: name}, Line: line}
	p.advance()
	s.Init = p.expr()
	p.expect(",")
	s.Limit = p.expr()
	s.Step = &ConstExpr{1.0}
	if p.accept(",") {
		s.Step = p.expr()
	}
	s.Body = p.forBody([]*LocalVar{s.V}, line)
	return s
}

func (p *parser) genericFor(name string, line int) any {
	s := &GenForStmt{Vars: []*LocalVar{{Name: name}}, Line: line}
	for p.accept(",") {
		s.Vars = append(s.Vars, &LocalVar{Name: p.name()})
	}
	p.expect("in")
	s.Exprs = p.exprList()
	s.Body = p.forBody(s.Vars, line)
	return s
}

// ForHidden is the number of control registers of a for loop. Lua counts them as local variables.
const ForHidden = 3

func (p *parser) forBody(vars []*LocalVar, line int) []any {
	p.expect("do")
	p.scope.active += ForHidden
	p.scope.open()
	for _, v := range vars {
		p.declare(v)
	}
	body := p.loop()
	p.scope.close()
	p.scope.active -= ForHidden
	p.match("end", "for", line)
	return body
}

func (p *parser) functionStatement() any {
	line := p.cur.line
	p.advance()
	target := p.resolve(p.name())
	method := false
	for !method && (p.cur.kind == "." || p.cur.kind == ":") {
		method = p.cur.kind == ":"
		p.advance()
		target = &IndexExpr{target, &ConstExpr{p.name()}, line}
	}
	f := p.funcBody(method, line)
	return &AssignStmt{[]any{target}, []any{&FuncExpr{f}}, line}
}

func (p *parser) localFunction(line int) any {
	v := &LocalVar{Name: p.name()}
	p.declare(v)
	return &LocalFuncStmt{v, p.funcBody(false, line), line}
}

func (p *parser) localStatement(line int) any {
	s := &LocalStmt{Vars: []*LocalVar{{Name: p.name()}}, Line: line}
	for p.accept(",") {
		s.Vars = append(s.Vars, &LocalVar{Name: p.name()})
	}
	if p.accept("=") {
		s.Exprs = p.exprList()
	}
	for _, v := range s.Vars {
		p.declare(v)
	}
	return s
}

func (p *parser) exprStatement() any {
	line := p.cur.line
	e := p.primary()
	switch e.(type) {
	case *CallExpr, *MethodExpr:
		return &CallStmt{e}
	}
	targets := []any{e}
	for p.accept(",") {
		p.checkTarget(targets[len(targets)-1])
		targets = append(targets, p.primary())
		if len(targets) > levelsMax {
			p.limitError(p.scope, "variables in assignment", levelsMax)
		}
	}
	p.checkTarget(targets[len(targets)-1])
	p.expect("=")
	return &AssignStmt{targets, p.exprList(), line}
}

func (p *parser) checkTarget(e any) {
	switch e.(type) {
	case *LocalExpr, *UpvalExpr, *GlobalExpr, *IndexExpr:
		return
	}
	p.error("syntax error")
}
