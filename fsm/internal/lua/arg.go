package lua

import "github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"

// bindArg initializes the implicit variable arg. As in Lua 5.1, it is nil in a function that uses "...".
func (g *generator) bindArg(f *syntax.FuncBody) {
	reg := int32(g.free)
	if f.UsesDots {
		g.emit(instr{op: opLoadNil, a: reg, b: reg})
	} else {
		g.emit(instr{op: opArgTable, a: reg})
	}
	g.bind(f.Arg)
}

// argTable returns an array of a call's extra arguments, with their number in the field n.
func (st *State) argTable(varargs []Value) *Table {
	st.Spend(len(varargs))
	t := st.NewTable()
	for _, v := range varargs {
		st.Charge(t.extend(v, &st.arena))
	}
	st.Put(t, String("n"), Int(len(varargs)))
	return t
}
