package syntax

func (p *parser) exprList() []any {
	out := []any{p.expr()}
	for p.accept(",") {
		out = append(out, p.expr())
	}
	return out
}

// priorities holds the left and right precedence of each binary operator. ".." and "^" are right-associative.
var priorities = map[string][2]int{
	"+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7}, "^": {10, 9}, "..": {5, 4},
	"~=": {3, 3}, "==": {3, 3}, "<": {3, 3}, "<=": {3, 3}, ">": {3, 3}, ">=": {3, 3}, "and": {2, 2}, "or": {1, 1},
}

const unaryPriority = 8

func (p *parser) expr() any { return p.subExpr(0) }

// subExpr parses operators that bind more tightly than limit. A chain like 1+1+1... is parsed in a loop but yields a
// deep tree, so its length is limited too.
func (p *parser) subExpr(limit int) any {
	p.enter()
	defer p.leave()
	var e any
	switch op := p.cur.kind; op {
	case "not", "-", "#":
		line := p.cur.line
		p.advance()
		e = foldUnary(op, p.subExpr(unaryPriority), line)
	default:
		e = p.simple()
	}
	for links := 0; ; links++ {
		op, line := p.cur.kind, p.cur.line
		pr, ok := priorities[op]
		if !ok || pr[0] <= limit {
			return e
		}
		if links == chainMax {
			p.limitError(p.scope, "operators in an expression", chainMax)
		}
		p.advance()
		r := p.subExpr(pr[1])
		switch op {
		case "and", "or":
			e = &LogicExpr{op == "and", e, r}
		default:
			e = &BinaryExpr{op, e, r, line}
		}
	}
}

// chainMax bounds a chain of operators, calls or indexes.
const chainMax = 1000

// foldUnary folds a negated numeric literal into a constant.
func foldUnary(op string, e any, line int) any {
	if c, ok := e.(*ConstExpr); ok && op == "-" {
		if n, ok := c.V.(float64); ok {
			return &ConstExpr{-n}
		}
	}
	return &UnaryExpr{op, e, line}
}

func (p *parser) simple() any {
	var e any
	switch p.cur.kind {
	case tokNumber:
		e = &ConstExpr{p.cur.num}
	case tokString:
		e = &ConstExpr{p.cur.str}
	case "nil":
		e = &ConstExpr{}
	case "true", "false":
		e = &ConstExpr{p.cur.kind == "true"}
	case "...":
		if !p.scope.f.Vararg {
			p.error("cannot use '...' outside a vararg function")
		}
		p.scope.f.UsesDots = true
		e = &VarargExpr{}
	case "{":
		return p.table()
	case "function":
		line := p.cur.line
		p.advance()
		return &FuncExpr{p.funcBody(false, line)}
	default:
		return p.primary()
	}
	p.advance()
	return e
}

// primary parses a name or parenthesized expression followed by any indexes and calls.
func (p *parser) primary() any {
	e := p.prefix()
	for links := 0; ; links++ {
		if links == chainMax {
			p.limitError(p.scope, "operators in an expression", chainMax)
		}
		line := p.cur.line
		switch p.cur.kind {
		case ".":
			p.advance()
			e = &IndexExpr{e, &ConstExpr{p.name()}, line}
		case "[":
			p.advance()
			key := p.expr()
			p.expect("]")
			e = &IndexExpr{e, key, line}
		case ":":
			p.advance()
			name := p.name()
			e = &MethodExpr{e, name, p.args(), line}
		case "(", "{", tokString:
			e = &CallExpr{e, p.args(), line}
		default:
			return e
		}
	}
}

func (p *parser) prefix() any {
	switch line := p.cur.line; p.cur.kind {
	case tokName:
		return p.resolve(p.name())
	case "(":
		p.advance()
		e := p.expr()
		p.match(")", "(", line)
		return &ParenExpr{e}
	}
	p.error("unexpected symbol")
	return nil
}

func (p *parser) resolve(name string) any {
	if name == argName {
		p.scope.noteArg()
	}
	if v := p.scope.local(name); v != nil {
		return &LocalExpr{v}
	}
	if i := p.upvalue(p.scope, name); i >= 0 {
		return &UpvalExpr{i, name}
	}
	return &GlobalExpr{name, p.lastLine}
}

func (p *parser) args() []any {
	switch p.cur.kind {
	case tokString:
		s := p.cur.str
		p.advance()
		return []any{&ConstExpr{s}}
	case "{":
		return []any{p.table()}
	case "(":
	default:
		p.error("function arguments expected")
	}
	line := p.cur.line
	if line != p.lastLine {
		p.error("ambiguous syntax (function call x new statement)")
	}
	p.advance()
	if p.accept(")") {
		return nil
	}
	out := p.exprList()
	p.match(")", "(", line)
	return out
}

func (p *parser) table() any {
	t := &TableExpr{Line: p.cur.line}
	p.expect("{")
	for p.cur.kind != "}" {
		t.Items = append(t.Items, p.tableItem())
		if !p.accept(",") && !p.accept(";") {
			break
		}
	}
	p.match("}", "{", t.Line)
	return t
}

func (p *parser) tableItem() tableItem {
	switch {
	case p.cur.kind == tokName && p.lookahead() == "=":
		key := p.name()
		p.expect("=")
		return tableItem{&ConstExpr{key}, p.expr()}
	case p.cur.kind == "[":
		p.advance()
		key := p.expr()
		p.expect("]")
		p.expect("=")
		return tableItem{key, p.expr()}
	}
	return tableItem{nil, p.expr()}
}

// FuncBody reads parameters and body of a function.
func (p *parser) funcBody(method bool, line int) *FuncBody {
	f := &FuncBody{Line: line}
	p.scope = &scope{parent: p.scope, f: f}
	p.scope.open()
	if method {
		f.Params = append(f.Params, &LocalVar{Name: "self"})
	}
	p.expect("(")
	for p.cur.kind != ")" {
		if p.accept("...") {
			f.Vararg = true
			break
		}
		f.Params = append(f.Params, &LocalVar{Name: p.name()})
		if !p.accept(",") {
			break
		}
		if p.cur.kind == ")" {
			p.error("'<name>' expected")
		}
	}
	p.expect(")")
	for _, v := range f.Params {
		p.declare(v)
	}
	if f.Vararg && p.declaresArg {
		f.Arg = &LocalVar{Name: argName}
		p.declare(f.Arg)
	}
	f.Body = p.statements()
	f.End = p.cur.line
	p.match("end", "function", line)
	p.scope.close()
	p.scope = p.scope.parent
	return f
}
