package syntax

const argName = "arg"

// ParseWithArg is like Parse, but declares the local variable arg in each function that has the parameter "...". Lua
// 5.1 keeps that variable for programs written for 5.0, and scripts such as those of Qless use it.
func ParseWithArg(source, chunk string) *FuncBody {
	p := &parser{lexer: lexer{src: source, line: 1, chunk: chunk}, declaresArg: true}
	return p.chunk()
}

// noteArg is called for each use of the name arg, and sets the chunk's MayNeedArg.
func (s *scope) noteArg() {
	inVararg := false
	for ; s.parent != nil; s = s.parent {
		inVararg = inVararg || s.f.Vararg
	}
	s.f.MayNeedArg = s.f.MayNeedArg || inVararg
}
