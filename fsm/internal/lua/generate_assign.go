package lua

import "slices"

import "github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"

// assign evaluates everything first, then assigns from the right to the left.
func (g *generator) assign(s *syntax.AssignStmt) {
	g.line = s.Line
	free := g.free
	defer func() { g.free = free }()
	if len(s.Targets) == 1 && len(s.Exprs) == 1 {
		g.assignOne(s.Targets[0], s.Exprs[0])
		return
	}
	type place struct{ obj, key int32 }
	places := make([]place, len(s.Targets))
	for i, t := range s.Targets {
		if ix, ok := t.(*syntax.IndexExpr); ok { // Copy table and key, since another assignment here may change them.
			places[i].obj = int32(g.reserve(1))
			g.expr(ix.Obj, int(places[i].obj))
			if c, ok := ix.Key.(*syntax.ConstExpr); ok {
				places[i].key = g.constant(literal(c))
				continue
			}
			places[i].key = int32(g.reserve(1))
			g.expr(ix.Key, int(places[i].key))
		}
	}
	first := g.free
	g.values(s.Exprs, len(s.Targets))
	for i, v := range slices.Backward(s.Targets) {
		src := int32(first + i)
		if ix, ok := v.(*syntax.IndexExpr); ok {
			g.line = ix.Line
			at := g.emit(instr{op: opSetTable, a: places[i].obj, b: places[i].key, c: src})
			g.setNames(at, operandNames{b: describe(ix.Obj)})
			continue
		}
		g.store(v, src)
	}
}

func (g *generator) assignOne(target, e any) {
	switch t := target.(type) {
	case *syntax.IndexExpr:
		obj, key := g.register(t.Obj), g.operand(t.Key)
		val := g.operand(e)
		g.line = t.Line
		g.setNames(g.emit(instr{op: opSetTable, a: obj, b: key, c: val}), operandNames{b: describe(t.Obj)})
	case *syntax.LocalExpr:
		if !t.V.Captured {
			switch e.(type) {
			case *syntax.ConstExpr, *syntax.IndexExpr, *syntax.UnaryExpr, *syntax.BinaryExpr,
				*syntax.UpvalExpr, *syntax.GlobalExpr, *syntax.LocalExpr:
				g.expr(e, t.V.Reg) // Safe, because these write the register only after reading operands.
				return
			}
		}
		g.store(target, g.operand(e))
	default:
		g.store(target, g.operand(e))
	}
}

// register evaluates e into a register, even if it is a constant.
func (g *generator) register(e any) int32 {
	if k := g.operand(e); k >= 0 {
		return k
	}
	reg := g.reserve(1)
	g.expr(e, reg)
	return int32(reg)
}

// store assigns an rk operand to a variable.
func (g *generator) store(target any, src int32) {
	switch t := target.(type) {
	case *syntax.LocalExpr:
		switch {
		case t.V.Captured:
			g.emit(instr{op: opSetCell, a: int32(t.V.Reg), b: src})
		case src < 0:
			g.emit(instr{op: opLoadK, a: int32(t.V.Reg), b: src})
		default:
			g.emit(instr{op: opMove, a: int32(t.V.Reg), b: src})
		}
	case *syntax.UpvalExpr:
		g.emit(instr{op: opSetUp, a: int32(t.Index), b: src})
	case *syntax.GlobalExpr:
		g.line = t.Line
		g.emit(instr{op: opSetGlobal, a: g.constant(String(t.Name)), b: src})
	}
}
