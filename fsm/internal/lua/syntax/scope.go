package syntax

import "slices"

// scope tracks the variables of the function being parsed.
type scope struct {
	parent *scope
	f      *FuncBody
	blocks [][]*LocalVar // open blocks, the innermost last
	active int           // local variables in all of them
	// loops is the number of enclosing loops.
	loops int
}

const (
	localsMax = 200 // as in Lua 5.1
	upvalsMax = 60
)

func (s *scope) open() { s.blocks = append(s.blocks, nil) }

func (s *scope) close() {
	last := len(s.blocks) - 1
	s.active -= len(s.blocks[last])
	s.blocks = s.blocks[:last]
}

func (s *scope) local(name string) *LocalVar {
	for _, block := range slices.Backward(s.blocks) {
		for _, v := range slices.Backward(block) {
			if v.Name == name {
				return v
			}
		}
	}
	return nil
}

// upvalue looks for name in the enclosing functions and adds it to the upvalues of s. It returns the index, or -1 for a
// global.
func (p *parser) upvalue(s *scope, name string) int {
	outer := s.parent
	if outer == nil {
		return -1
	}
	v := outer.local(name)
	index := -1
	if v == nil {
		if index = p.upvalue(outer, name); index < 0 {
			return -1
		}
	}
	for i, u := range s.f.Upvals { // Compare variables, not names, since names can be shadowed.
		if u.Local == v && u.Index == index {
			return i
		}
	}
	if len(s.f.Upvals) == upvalsMax {
		p.limitError(s, "upvalues", upvalsMax)
	}
	if v != nil {
		v.Captured = true
	}
	s.f.Upvals = append(s.f.Upvals, UpvalDesc{v, index})
	return len(s.f.Upvals) - 1
}

// declare brings v into scope.
func (p *parser) declare(v *LocalVar) {
	s := p.scope
	if s.active == localsMax {
		p.limitError(s, "local variables", localsMax)
	}
	s.active++
	last := len(s.blocks) - 1
	s.blocks[last] = append(s.blocks[last], v)
}
