package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

// mutant is one fault. These are made:
//
//	a condition or a comparison     is always false, or always true
//	a term of && or ||              is left out
//	an ordering of two integers     is off by one, in either direction
//	an argument of max or cmp.Or    is zero
//
// Left alone are log lines, conditions that only guard one, the boundaries of durations, and the ends of loops.
type mutant struct {
	id   int // from 1
	file string
	line int
	// name has the function, the expression and what becomes of it. It has no line, so that it outlasts other changes.
	name string

	reached, killed bool // by a test
}

// edit replaces the text from one position up to another.
type edit struct {
	from, to token.Pos
	text     string
}

// mutator finds the mutants of a package, and the edits that put their switches into the source.
type mutator struct {
	*pkg
	mutants  []*mutant
	uses     map[string]int // of each name
	function string         // the one that is being visited
	edits    []edit         // of the current file
}

// mutate returns the mutants of a package, and by their paths its files with the switches. Each line keeps its number.
func mutate(p *pkg) ([]*mutant, map[string][]byte) {
	m := &mutator{pkg: p, uses: make(map[string]int)}
	sources := make(map[string][]byte)
	for _, f := range p.files {
		m.edits = nil
		for _, decl := range f.Decls {
			ast.Inspect(decl, m.visitFunctions)
		}
		file := p.set.File(f.Pos())
		sources[file.Name()] = apply(file, p.text[file.Name()], m.edits)
	}
	return m.mutants, sources
}

// visitFunctions finds the functions of a declaration for ast.Inspect. Those in a variable, such as the conditions in a
// table of rules, go by the variable's name.
func (m *mutator) visitFunctions(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		m.function = functionName(n)
		if n.Body != nil {
			m.visit(n.Body, nil)
		}
		return false
	case *ast.ValueSpec:
		m.function = n.Names[0].Name
	case *ast.FuncLit:
		m.visit(n.Body, nil)
		return false
	}
	return true
}

func functionName(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + fn.Name.Name
}

// apply makes the edits. Those at one position keep their order, so that the wrappers of expressions nest.
func apply(file *token.File, text []byte, edits []edit) (out []byte) {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	done := 0
	for _, e := range edits {
		out = append(out, text[done:file.Offset(e.from)]...)
		out = append(out, e.text...)
		done = file.Offset(e.to)
	}
	return append(out, text[done:]...)
}

// visit mutates a node and all below it. around has the nodes that contain it, the innermost last.
func (m *mutator) visit(n ast.Node, around []ast.Node) {
	if m.onlyLogs(n) {
		return
	}
	if e, ok := n.(ast.Expr); ok && m.info.Types[e].Value == nil {
		closing := m.force(e, around)
		closing = m.zero(e, around[len(around)-1]) + closing
		closing = m.shift(e) + closing
		defer m.insert(e.End(), closing)
	}
	ast.Inspect(n, func(child ast.Node) bool {
		if child != n && child != nil {
			m.visit(child, append(around, n))
		}
		return child == n
	})
}

// onlyLogs reports whether a node is a call of a logger, or an if with nothing else in it.
func (m *mutator) onlyLogs(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.ExprStmt:
		call, ok := n.X.(*ast.CallExpr)
		if !ok {
			return false
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		return ok && fmt.Sprint(m.info.TypeOf(method.X)) == "*log/slog.Logger"
	case *ast.IfStmt:
		return n.Else == nil && len(n.Body.List) == 1 && m.onlyLogs(n.Body.List[0])
	}
	return false
}

func (m *mutator) insert(at token.Pos, text string) { m.edits = append(m.edits, edit{at, at, text}) }

// add records a mutant of e, and returns its id.
func (m *mutator) add(e ast.Expr, becomes string) int {
	name := fmt.Sprintf("%s: %s => %s", m.function, types.ExprString(e), becomes)
	m.uses[name]++
	if n := m.uses[name]; n > 1 {
		name = fmt.Sprintf("%s (%d)", name, n)
	}
	at := m.set.Position(e.Pos())
	id := len(m.mutants) + 1
	m.mutants = append(m.mutants, &mutant{id: id, file: filepath.Base(at.Filename), line: at.Line, name: name})
	return id
}

// force opens the switches that make e true or false. Like zero and shift, it returns the text that closes them.
func (m *mutator) force(e ast.Expr, around []ast.Node) (closing string) {
	for _, value := range forcedValues(e, around) {
		format := "(!mutantOn(%d) && "
		if value {
			format = "(mutantOn(%d) || "
		}
		m.insert(e.Pos(), fmt.Sprintf(format, m.add(e, fmt.Sprint(value))))
		closing += ")"
	}
	return closing
}

// forcedValues returns the constants that are to take the place of e.
func forcedValues(e ast.Expr, around []ast.Node) []bool {
	parent := around[len(around)-1]
	op := operator(e)
	if outer := operator(parent); outer == token.LAND || outer == token.LOR {
		if op == outer { // a part of a longer chain
			return nil
		}
		return []bool{outer == token.LAND}
	}
	if _, loop := parent.(*ast.ForStmt); loop {
		return nil
	}
	switch op {
	case token.LAND: // A test that notices a missing term also notices that all are missing.
		return []bool{false}
	case token.LOR:
		return []bool{true}
	case token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ:
		return []bool{false, true}
	}
	if isCondition(e, around) {
		return []bool{false, true}
	}
	return nil
}

func operator(n ast.Node) token.Token {
	if b, ok := n.(*ast.BinaryExpr); ok {
		return b.Op
	}
	return token.ILLEGAL
}

// isCondition reports whether e decides an if, or a case of a switch without a tag.
func isCondition(e ast.Expr, around []ast.Node) bool {
	switch parent := around[len(around)-1].(type) {
	case *ast.IfStmt:
		return parent.Cond == e
	case *ast.CaseClause:
		s, ok := around[len(around)-3].(*ast.SwitchStmt) // The switch's body lies between.
		return ok && s.Tag == nil
	}
	return false
}

// zero opens the switch that drops one of the values of which max or cmp.Or picks one.
func (m *mutator) zero(e ast.Expr, parent ast.Node) (closing string) {
	call, ok := parent.(*ast.CallExpr)
	if !ok || call.Fun == e {
		return ""
	}
	if picker := types.ExprString(call.Fun); picker != "max" && picker != "cmp.Or" {
		return ""
	}
	m.insert(e.Pos(), fmt.Sprintf("mutantZero(%d, ", m.add(e, "zero")))
	return ")"
}

// shift opens the two switches that move the boundary of an ordering, by adding one to either side.
func (m *mutator) shift(e ast.Expr) (closing string) {
	if !slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, operator(e)) {
		return ""
	}
	b := e.(*ast.BinaryExpr)
	operand := m.info.TypeOf(b.X)
	basic, ok := operand.Underlying().(*types.Basic)
	if !ok || basic.Info()&types.IsInteger == 0 || operand.String() == "time.Duration" {
		return ""
	}
	left := m.add(e, "left+1")
	right := m.add(e, "right+1")
	m.insert(b.Pos(), fmt.Sprintf("(mutantCompare(%d, %d, ", left, right))
	m.edits = append(m.edits, edit{b.OpPos, b.OpPos + token.Pos(len(b.Op.String())), ","})
	return fmt.Sprintf(") %s 0)", b.Op)
}
