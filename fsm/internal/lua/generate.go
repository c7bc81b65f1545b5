package lua

import "github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"

// generator emits the code of one function. Registers are allocated like a stack, with locals in order of declaration
// and temporaries above them.
type generator struct {
	p      *Proto
	free   int // the first unused register
	line   int
	consts map[valueKey]int32
	breaks [][]int // unpatched break jumps of each enclosing loop
}

func generate(f *syntax.FuncBody, source string) *Proto {
	g := &generator{
		p:      &Proto{upvals: f.Upvals, params: len(f.Params), vararg: f.Vararg, source: source, line: f.Line},
		consts: map[valueKey]int32{},
		line:   f.Line,
	}
	for _, v := range f.Params {
		g.bind(v)
	}
	if f.Arg != nil {
		g.bindArg(f)
	}
	g.block(f.Body)
	g.line = f.End
	g.emit(instr{op: opReturn})
	return g.p
}

const registersMax = 250 // as in Lua 5.1

func (g *generator) reserve(n int) (first int) {
	first = g.free
	g.free += n
	if g.free > registersMax {
		panic(syntax.Error{Text: g.p.source + ": function or expression too complex"})
	}
	g.p.regs = max(g.p.regs, g.free)
	return first
}

// bind assigns v the next register, which already holds its value, and boxes it if it is captured.
func (g *generator) bind(v *syntax.LocalVar) {
	v.Reg = g.reserve(1)
	g.boxIfCaptured(v)
}

func (g *generator) boxIfCaptured(v *syntax.LocalVar) {
	if v.Captured {
		g.emit(instr{op: opNewCell, a: int32(v.Reg)})
	}
}

func (g *generator) emit(i instr) (at int) {
	g.p.code = append(g.p.code, i)
	g.p.lines = append(g.p.lines, int32(g.line))
	return len(g.p.code) - 1
}

func (g *generator) pc() int { return len(g.p.code) }

func (g *generator) patch(jumps []int, to int) {
	for _, j := range jumps {
		g.p.code[j].a = int32(to)
	}
}

func (g *generator) setNames(at int, n operandNames) {
	if n.b.kind == "" && n.c.kind == "" && n.list == nil {
		return
	}
	if g.p.names == nil {
		g.p.names = map[int32]operandNames{}
	}
	g.p.names[int32(at)] = n
}

// constant returns the operand of a constant.
func (g *generator) constant(v Value) int32 {
	if isNaN(v) { // NaN cannot be looked up in a map.
		g.p.consts = append(g.p.consts, v)
		return int32(-len(g.p.consts))
	}
	key := v.key()
	if v.IsNumber() && v.n == 0 && 1/v.n < 0 {
		key = valueKey{boolTag{}, -1} // -0 and 0 must be separate constants.
	}
	i, ok := g.consts[key]
	if !ok {
		g.p.consts = append(g.p.consts, v)
		i = int32(-len(g.p.consts))
		g.consts[key] = i
	}
	return i
}

func (g *generator) loadK(dst int, v Value) {
	if v.IsNil() {
		g.emit(instr{op: opLoadNil, a: int32(dst), b: int32(dst)})
		return
	}
	g.emit(instr{op: opLoadK, a: int32(dst), b: g.constant(v)})
}

// block generates statements and then releases the registers of their locals.
func (g *generator) block(body []any) {
	free := g.free
	for _, s := range body {
		g.statement(s)
	}
	g.free = free
}

func (g *generator) statement(s any) {
	switch s := s.(type) {
	case *syntax.LocalStmt:
		g.localStatement(s)
	case *syntax.AssignStmt:
		g.assign(s)
	case *syntax.CallStmt:
		g.multi(s.Call, g.free, 0)
	case *syntax.DoStmt:
		g.block(s.Body)
	case *syntax.WhileStmt:
		g.whileLoop(s)
	case *syntax.RepeatStmt:
		g.repeatLoop(s)
	case *syntax.IfStmt:
		g.ifStatement(s)
	case *syntax.NumForStmt:
		g.numericFor(s)
	case *syntax.GenForStmt:
		g.genericFor(s)
	case *syntax.LocalFuncStmt:
		g.localFunction(s)
	case *syntax.ReturnStmt:
		g.returnStatement(s)
	case *syntax.BreakStmt:
		g.line = s.Line
		last := len(g.breaks) - 1
		g.breaks[last] = append(g.breaks[last], g.emit(instr{op: opJump}))
	}
}

func (g *generator) localFunction(s *syntax.LocalFuncStmt) {
	g.line = s.Line
	reg := g.reserve(1)
	s.V.Reg = reg
	if !s.V.Captured {
		g.closure(s.F, reg)
		return
	}
	// The function may refer to itself, so its cell must exist before the closure does.
	g.loadK(reg, Nil)
	g.boxIfCaptured(s.V)
	tmp := g.reserve(1)
	g.closure(s.F, tmp)
	g.emit(instr{op: opSetCell, a: int32(reg), b: int32(tmp)})
	g.free--
}

// values evaluates exprs into the next want registers, padding with nil.
func (g *generator) values(exprs []any, want int) {
	for i, e := range exprs {
		last := i == len(exprs)-1
		switch {
		case last && want > i && isMultiValued(e):
			g.multi(e, g.free, want-i)
			g.reserve(want - i)
			return
		case i >= want:
			free := g.free
			g.expr(e, g.reserve(1))
			g.free = free
		default:
			g.expr(e, g.reserve(1))
		}
	}
	if n := want - len(exprs); n > 0 {
		first := g.reserve(n)
		g.emit(instr{op: opLoadNil, a: int32(first), b: int32(first + n - 1)})
	}
}

func (g *generator) localStatement(s *syntax.LocalStmt) {
	g.line = s.Line
	first := g.free
	g.values(s.Exprs, len(s.Vars))
	for i, v := range s.Vars {
		v.Reg = first + i
		g.boxIfCaptured(v)
	}
}

func (g *generator) whileLoop(s *syntax.WhileStmt) {
	start := g.pc()
	g.line = s.Line
	exits := g.cond(s.Cond, false)
	g.loop(s.Body)
	g.emit(instr{op: opJump, a: int32(start)})
	g.endLoop(exits)
}

func (g *generator) loop(body []any) {
	g.breaks = append(g.breaks, nil)
	g.block(body)
}

// endLoop patches the loop's breaks and exits to jump to the next instruction.
func (g *generator) endLoop(exits []int) {
	last := len(g.breaks) - 1
	g.patch(g.breaks[last], g.pc())
	g.patch(exits, g.pc())
	g.breaks = g.breaks[:last]
}

func (g *generator) repeatLoop(s *syntax.RepeatStmt) {
	start, free := g.pc(), g.free
	g.breaks = append(g.breaks, nil)
	for _, st := range s.Body {
		g.statement(st)
	}
	g.patch(g.cond(s.Cond, false), start)
	g.free = free
	g.endLoop(nil)
}

func (g *generator) ifStatement(s *syntax.IfStmt) {
	var ends []int
	for i, body := range s.Bodies {
		var skip []int
		if i < len(s.Conds) {
			skip = g.cond(s.Conds[i], false)
		}
		g.block(body)
		if i < len(s.Bodies)-1 {
			ends = append(ends, g.emit(instr{op: opJump}))
		}
		g.patch(skip, g.pc())
	}
	g.patch(ends, g.pc())
}

func (g *generator) numericFor(s *syntax.NumForStmt) {
	g.line = s.Line
	free := g.free
	base := g.reserve(syntax.ForHidden)
	for i, e := range []any{s.Init, s.Limit, s.Step} {
		g.expr(e, base+i)
	}
	g.line = s.Line
	prep := g.emit(instr{op: opForPrep, a: int32(base)})
	g.bind(s.V)
	g.loop(s.Body)
	g.line = s.Line
	g.p.code[prep].b = int32(g.pc())
	g.emit(instr{op: opForLoop, a: int32(base), b: int32(prep + 1)})
	g.free = free
	g.endLoop(nil)
}

func (g *generator) genericFor(s *syntax.GenForStmt) {
	g.line = s.Line
	free := g.free
	base := g.free
	g.values(s.Exprs, syntax.ForHidden)
	entry := g.emit(instr{op: opJump})
	first := g.reserve(max(len(s.Vars), syntax.ForHidden)) // The iterator call needs three registers.
	g.free = first + len(s.Vars)
	body := g.pc()
	for i, v := range s.Vars {
		v.Reg = first + i
		g.boxIfCaptured(v)
	}
	g.loop(s.Body)
	g.patch([]int{entry}, g.pc())
	g.line = s.Line
	g.emit(instr{op: opForCall, a: int32(base), c: int32(len(s.Vars))})
	g.emit(instr{op: opForTest, a: int32(base), b: int32(body)})
	g.free = free
	g.endLoop(nil)
}

func (g *generator) returnStatement(s *syntax.ReturnStmt) {
	g.line = s.Line
	free := g.free
	defer func() { g.free = free }()
	if len(s.Exprs) == 1 {
		switch e := s.Exprs[0].(type) {
		case *syntax.CallExpr, *syntax.MethodExpr:
			g.call(e, g.free, -1)
			g.p.code[g.pc()-1].op = opTailCall
			g.emit(instr{op: opReturn, a: int32(free), b: -1})
			return
		case *syntax.LocalExpr:
			if !e.V.Captured {
				g.emit(instr{op: opReturn, a: int32(e.V.Reg), b: 1})
				return
			}
		}
	}
	n := len(s.Exprs)
	if g.list(s.Exprs) {
		n = -1
	}
	g.emit(instr{op: opReturn, a: int32(free), b: int32(n)})
}

// list evaluates exprs into the next free registers. It reports whether the last one yields a variable number of
// values, which then end at top.
func (g *generator) list(exprs []any) (open bool) {
	for i, e := range exprs {
		if i == len(exprs)-1 && isMultiValued(e) {
			g.multi(e, g.free, -1)
			return true
		}
		g.expr(e, g.reserve(1))
	}
	return false
}
