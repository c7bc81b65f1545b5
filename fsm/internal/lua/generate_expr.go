package lua

import "github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"

// isMultiValued reports whether an expression can have several values.
func isMultiValued(e any) bool {
	switch e.(type) {
	case *syntax.CallExpr, *syntax.MethodExpr, *syntax.VarargExpr:
		return true
	}
	return false
}

// multi evaluates a call or "..." into want registers, or all of its values if want is -1. dst must be the first free
// register.
func (g *generator) multi(e any, dst, want int) {
	if _, ok := e.(*syntax.VarargExpr); ok {
		g.emit(instr{op: opVararg, a: int32(dst), b: int32(want)})
		g.p.regs = max(g.p.regs, dst+max(want, 1))
		return
	}
	free := g.free
	g.call(e, dst, want)
	g.free = free
}

// expr evaluates an expression into a register.
func (g *generator) expr(e any, dst int) {
	d := int32(dst)
	switch e := e.(type) {
	case *syntax.ConstExpr:
		g.loadK(dst, literal(e))
	case *syntax.VarargExpr:
		g.emit(instr{op: opVararg, a: d, b: 1})
	case *syntax.LocalExpr:
		op := opMove
		if e.V.Captured {
			op = opGetCell
		}
		if op == opGetCell || dst != e.V.Reg {
			g.emit(instr{op: op, a: d, b: int32(e.V.Reg)})
		}
	case *syntax.UpvalExpr:
		g.emit(instr{op: opGetUp, a: d, b: int32(e.Index)})
	case *syntax.GlobalExpr:
		g.line = e.Line
		g.emit(instr{op: opGetGlobal, a: d, b: g.constant(String(e.Name))})
	case *syntax.ParenExpr:
		g.expr(e.E, dst)
	case *syntax.FuncExpr:
		g.closure(e.F, dst)
	case *syntax.CallExpr, *syntax.MethodExpr:
		at := g.free
		g.multi(e, at, 1)
		if at != dst {
			g.emit(instr{op: opMove, a: d, b: int32(at)})
		}
	case *syntax.IndexExpr, *syntax.BinaryExpr, *syntax.UnaryExpr:
		g.operation(e, d)
	case *syntax.LogicExpr:
		g.logic(e, dst)
	case *syntax.TableExpr:
		g.table(e, dst)
	}
}

// operation evaluates an index, unary or binary expression into register d.
func (g *generator) operation(e any, d int32) {
	free := g.free
	defer func() { g.free = free }()
	switch e := e.(type) {
	case *syntax.IndexExpr:
		b, c := g.operand(e.Obj), g.operand(e.Key)
		g.line = e.Line
		g.setNames(g.emit(instr{op: opGetTable, a: d, b: b, c: c}), operandNames{b: describe(e.Obj)})
	case *syntax.UnaryExpr:
		b := g.operand(e.E)
		g.line = e.Line
		op := map[string]opcode{"-": opUnm, "not": opNot, "#": opLen}[e.Op]
		g.setNames(g.emit(instr{op: op, a: d, b: b}), operandNames{b: describe(e.E)})
	case *syntax.BinaryExpr:
		if op, ok := arithmetic[e.Op]; ok {
			b, c := g.operand(e.L), g.operand(e.R)
			g.line = e.Line
			g.setNames(g.emit(instr{op: op, a: d, b: b, c: c}), operandNames{b: describe(e.L), c: describe(e.R)})
			return
		}
		if e.Op == ".." {
			g.concat(e, d)
			return
		}
		jumps := g.compare(e, true)
		g.emit(instr{op: opLoadK, a: d, b: g.constant(Bool(false))})
		end := g.emit(instr{op: opJump})
		g.patch(jumps, g.pc())
		g.emit(instr{op: opLoadK, a: d, b: g.constant(Bool(true))})
		g.patch([]int{end}, g.pc())
	}
}

var arithmetic = map[string]opcode{"+": opAdd, "-": opSub, "*": opMul, "/": opDiv, "%": opMod, "^": opPow}

// operand evaluates e to an rk operand: a constant, the register of a local, or a new temporary.
func (g *generator) operand(e any) int32 {
	switch e := e.(type) {
	case *syntax.ConstExpr:
		return g.constant(literal(e))
	case *syntax.LocalExpr:
		if !e.V.Captured {
			return int32(e.V.Reg)
		}
	case *syntax.ParenExpr:
		if !isMultiValued(e.E) {
			return g.operand(e.E)
		}
	}
	reg := g.reserve(1)
	g.expr(e, reg)
	return int32(reg)
}

// concat emits one instruction for a whole right-associative chain of "..".
func (g *generator) concat(e *syntax.BinaryExpr, d int32) {
	first := g.free
	var list []operand
	var next any = e
	for {
		b, ok := next.(*syntax.BinaryExpr)
		if !ok || b.Op != ".." {
			break
		}
		g.expr(b.L, g.reserve(1))
		list = append(list, describe(b.L))
		next = b.R
	}
	g.expr(next, g.reserve(1))
	list = append(list, describe(next))
	g.line = e.Line
	g.setNames(g.emit(instr{op: opConcat, a: d, b: int32(first), c: int32(g.free - 1)}), operandNames{list: list})
}

// logic evaluates "and" or "or" to a value. The right side may read the old value of dst, so dst is written last.
func (g *generator) logic(e *syntax.LogicExpr, dst int) {
	free := g.free
	at := dst
	if dst < free-1 || dst >= free {
		at = g.reserve(1)
	}
	g.expr(e.L, at)
	end := g.emit(instr{op: opTest, flag: !e.And, b: int32(at)})
	g.expr(e.R, at)
	g.patch([]int{end}, g.pc())
	if at != dst {
		g.emit(instr{op: opMove, a: int32(dst), b: int32(at)})
	}
	g.free = free
}

// cond returns the jumps that are taken if the truth of e equals sense. Otherwise control falls through.
func (g *generator) cond(e any, sense bool) []int {
	switch e := e.(type) {
	case *syntax.ParenExpr:
		if !isMultiValued(e.E) {
			return g.cond(e.E, sense)
		}
	case *syntax.UnaryExpr:
		if e.Op == "not" {
			return g.cond(e.E, !sense)
		}
	case *syntax.LogicExpr:
		if e.And != sense { // either side decides
			return append(g.cond(e.L, sense), g.cond(e.R, sense)...)
		}
		skip := g.cond(e.L, !sense)
		jumps := g.cond(e.R, sense)
		g.patch(skip, g.pc())
		return jumps
	case *syntax.BinaryExpr:
		if comparisons[e.Op] {
			return g.compare(e, sense)
		}
	case *syntax.ConstExpr:
		if literal(e).Truth() != sense {
			return nil
		}
		return []int{g.emit(instr{op: opJump})}
	}
	free := g.free
	b := g.operand(e)
	g.free = free
	return []int{g.emit(instr{op: opTest, flag: sense, b: b})}
}

var comparisons = map[string]bool{"==": true, "~=": true, "<": true, "<=": true, ">": true, ">=": true}

func (g *generator) compare(e *syntax.BinaryExpr, sense bool) []int {
	free := g.free
	b, c := g.operand(e.L), g.operand(e.R)
	g.free = free
	g.line = e.Line
	i := instr{op: opEq, flag: sense, b: b, c: c}
	switch e.Op {
	case "~=":
		i.flag = !sense
	case "<":
		i.op = opLt
	case "<=":
		i.op = opLe
	case ">":
		i.op, i.b, i.c = opLt, c, b
	case ">=":
		i.op, i.b, i.c = opLe, c, b
	}
	return []int{g.emit(i)}
}

// call generates a call with the function in register at, which must be the first free one.
func (g *generator) call(e any, at, want int) {
	var args []any
	var line int
	var what operand
	switch e := e.(type) {
	case *syntax.CallExpr:
		g.expr(e.Fn, g.reserve(1))
		args, line, what = e.Args, e.Line, describe(e.Fn)
	case *syntax.MethodExpr:
		args, line, what = e.Args, e.Line, operand{"method", e.Name}
		g.reserve(2)
		obj := at + 1
		g.expr(e.Obj, obj)
		g.line = line
		i := g.emit(instr{op: opSelf, a: int32(at), b: int32(obj), c: g.constant(String(e.Name))})
		g.setNames(i, operandNames{b: describe(e.Obj)})
	}
	n := -1
	if !g.list(args) {
		n = g.free - at - 1
	}
	g.line = line
	g.setNames(g.emit(instr{op: opCall, a: int32(at), b: int32(n), c: int32(want)}), operandNames{b: what})
	g.p.regs = max(g.p.regs, at+max(want, 1))
}

func (g *generator) closure(f *syntax.FuncBody, dst int) {
	g.p.protos = append(g.p.protos, generate(f, g.p.source))
	g.emit(instr{op: opClosure, a: int32(dst), b: int32(len(g.p.protos) - 1)})
}

// listBatch is the number of positional items of a table constructor that one opSetList stores.
const listBatch = 50

func (g *generator) table(e *syntax.TableExpr, dst int) {
	free, at := g.free, dst
	if dst != free-1 {
		at = g.reserve(1)
	}
	listed := 0
	for _, it := range e.Items {
		if it.Key == nil {
			listed++
		}
	}
	g.line = e.Line
	g.emit(instr{op: opNewTable, a: int32(at), b: int32(listed), c: int32(len(e.Items) - listed)})
	pending, done := 0, 0
	flush := func(n int) {
		g.emit(instr{op: opSetList, a: int32(at), b: int32(n), c: int32(done)})
		done += pending
		pending, g.free = 0, at+1
	}
	for i, it := range e.Items {
		if it.Key != nil {
			held := g.free
			k, v := g.operand(it.Key), g.operand(it.Val)
			g.emit(instr{op: opSetTable, a: int32(at), b: k, c: v})
			g.free = held
			continue
		}
		if i == len(e.Items)-1 && isMultiValued(it.Val) {
			g.multi(it.Val, g.free, -1)
			flush(-1)
			break
		}
		g.expr(it.Val, g.reserve(1))
		if pending++; pending == listBatch {
			flush(pending)
		}
	}
	if pending > 0 {
		flush(pending)
	}
	if dst != at {
		g.emit(instr{op: opMove, a: int32(dst), b: int32(at)})
	}
	g.free = free
}

// describe names an expression for error messages.
func describe(e any) operand {
	switch e := e.(type) {
	case *syntax.LocalExpr:
		return operand{"local", e.V.Name}
	case *syntax.UpvalExpr:
		return operand{"upvalue", e.Name}
	case *syntax.GlobalExpr:
		return operand{"global", e.Name}
	case *syntax.IndexExpr:
		if c, ok := e.Key.(*syntax.ConstExpr); ok {
			if s, ok := c.V.(string); ok {
				return operand{"field", s}
			}
		}
		return operand{"field", "?"}
	}
	return operand{}
}

// literal returns the value of a constant.
func literal(e *syntax.ConstExpr) Value {
	switch v := e.V.(type) {
	case bool:
		return Bool(v)
	case float64:
		return Number(v)
	case string:
		return String(v)
	}
	return Value{}
}
