package pattern

import (
	"regexp/syntax"
	"unicode/utf8"
)

// program runs an expression with large classes. Package regexp could only take those as text, with some kilobytes for
// each \pL, so that a pattern of 16 KiB would take 60 MiB. Here equal classes share their ranges.
type program struct {
	*syntax.Prog
	// reachedAt has for each instruction the last step that has reached it.
	reachedAt []int
	step      int
	// entered has the instructions that the last character has led to, and waiting those that need the next one.
	entered, waiting []uint32
}

// compileProgram compiles an expression in which some capturing groups, by their numbers, stand for classes.
func compileProgram(source string, classes map[int][]rune) (*program, error) {
	re, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	insertClasses(re, classes)
	prog, err := syntax.Compile(re.Simplify())
	if err != nil {
		return nil, err
	}
	return &program{Prog: prog, reachedAt: make([]int, len(prog.Inst))}, nil
}

func insertClasses(re *syntax.Regexp, classes map[int][]rune) {
	if re.Op == syntax.OpCapture && classes[re.Cap] != nil {
		*re = syntax.Regexp{Op: syntax.OpCharClass, Rune: classes[re.Cap]}
	}
	for _, sub := range re.Sub {
		insertClasses(sub, classes)
	}
}

// MatchString follows all paths through the program at once (Thompson, 1968), so it visits each instruction at most
// once for each character.
func (p *program) MatchString(text string) bool {
	const none = -1 // before the first character and after the last
	p.entered = p.entered[:0]
	for previous := rune(none); ; {
		next, size := utf8.DecodeRuneInString(text)
		if size == 0 {
			next = none
		}
		p.entered = append(p.entered, uint32(p.Start)) // A match may begin anywhere.
		if p.advance(syntax.EmptyOpContext(previous, next)) {
			return true
		}
		if next == none {
			return false
		}
		for _, pc := range p.waiting {
			if inst := &p.Inst[pc]; inst.MatchRune(next) {
				p.entered = append(p.entered, inst.Out)
			}
		}
		previous, text = next, text[size:]
	}
}

// advance takes the entered instructions as far as they go without a character, and reports whether one is a match.
func (p *program) advance(holds syntax.EmptyOp) bool {
	p.step++
	p.waiting = p.waiting[:0]
	for len(p.entered) > 0 {
		pc := p.entered[len(p.entered)-1]
		p.entered = p.entered[:len(p.entered)-1]
		if p.reachedAt[pc] == p.step {
			continue
		}
		p.reachedAt[pc] = p.step
		switch inst := &p.Inst[pc]; inst.Op {
		case syntax.InstMatch:
			return true
		case syntax.InstAlt, syntax.InstAltMatch:
			p.entered = append(p.entered, inst.Out, inst.Arg)
		case syntax.InstNop, syntax.InstCapture:
			p.entered = append(p.entered, inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^holds == 0 {
				p.entered = append(p.entered, inst.Out)
			}
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			p.waiting = append(p.waiting, pc)
		}
	}
	return false
}
