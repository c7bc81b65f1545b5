// Package intargs finds the arguments of a call that its command reads as integers. It follows the command's syntax
// from left to right, in time that is linear in the call. Its functions are pure.
//
// The results of scripts depend on the answer, so a test of package fsm pins the integers of each command.
package intargs

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/command/syntax"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// alsoIntegers are the names of arguments that COMMAND DOCS calls strings, mostly because they take words such as "*"
// besides integers. None of them is stored as text.
var alsoIntegers = unicode15.Fields(`start stop end threshold min-idle-time id last-id timestamp from to`)

// IsInteger reports whether a number that is given for an argument of the named command must be an integer.
func IsInteger(command string, a *syntax.Argument) bool {
	switch { // COMMAND DOCS gives these the wrong type.
	case a.Name == "weight", command == "zincrby":
		return false
	case a.Name == "index" && strings.HasPrefix(command, "ft."):
		return false
	case command == "zrangestore" && a.Type == syntax.String:
		return true
	}
	if a.Type == syntax.String {
		return slices.Contains(alsoIntegers, a.Name)
	}
	return a.Type == syntax.Integer || a.Type == syntax.UnixTime
}

// Find returns the indexes of the integers among args, which begin with the command's name.
func Find(spec *command.Spec, args [][]byte) []int {
	m := matcher{command: spec.Name, args: args, next: 1 + strings.Count(spec.Name, "|")}
	m.sequence(syntax.Arguments(spec.Syntax))
	return m.found
}

type matcher struct {
	command string
	args    [][]byte
	next    int
	found   []int
}

func (m *matcher) sequence(list []syntax.Argument) {
	for len(list) > 0 {
		options := 0
		for options < len(list) && hasKeyword(&list[options]) {
			options++
		}
		if options == 0 {
			m.positional(&list[0], list[1:])
			list = list[1:]
			continue
		}
		// Neighbouring options may come in any order.
		for a := m.named(list[:options]); a != nil; a = m.named(list[:options]) {
			m.option(a, list)
		}
		list = list[options:]
	}
}

// option takes an argument with a keyword. Values that repeat go on up to the keyword of another option. Pairs such as
// labels go on to the end, because their names are the user's.
func (m *matcher) option(a *syntax.Argument, others []syntax.Argument) {
	if a.Token == "" || !a.Multiple || a.MultipleToken {
		m.one(a)
		return
	}
	if a.Type == syntax.Block {
		others = nil
	}
	m.next++
	values := *a
	values.Token = ""
	m.positional(&values, others)
}

// positional takes an argument without a keyword, as often as it occurs before the keyword of a later one.
func (m *matcher) positional(a *syntax.Argument, later []syntax.Argument) {
	if a.Optional && m.named(later) != nil {
		return
	}
	for {
		before := m.next
		m.one(a)
		if !a.Multiple || m.next == before || m.named(later) != nil {
			return
		}
	}
}

func (m *matcher) one(a *syntax.Argument) {
	if a.Token != "" {
		m.next++
	}
	if m.next >= len(m.args) {
		return
	}
	switch a.Type {
	case syntax.PureToken:
	case syntax.Block:
		m.sequence(a.Arguments)
	case syntax.OneOf:
		m.choice(a.Arguments)
	default:
		if IsInteger(m.command, a) {
			m.found = append(m.found, m.next)
		}
		m.next++
	}
}

func (m *matcher) choice(choices []syntax.Argument) {
	if a := m.named(choices); a != nil {
		m.one(a)
		return
	}
	for i := range choices {
		if !hasKeyword(&choices[i]) {
			m.one(&choices[i])
			return
		}
	}
}

// named returns the argument of list whose keyword comes next, or nil.
func (m *matcher) named(list []syntax.Argument) *syntax.Argument {
	if m.next >= len(m.args) {
		return nil
	}
	for i := range list {
		if m.begins(&list[i]) {
			return &list[i]
		}
	}
	return nil
}

func (m *matcher) begins(a *syntax.Argument) bool {
	switch word := m.args[m.next]; {
	case a.Token != "":
		return len(word) == len(a.Token) && unicode15.EqualFold(string(word), a.Token)
	case a.Type == syntax.Block:
		return m.begins(&a.Arguments[0])
	}
	return m.named(a.Arguments) != nil
}

// hasKeyword reports whether a always begins with a keyword.
func hasKeyword(a *syntax.Argument) bool {
	switch {
	case a.Token != "":
		return true
	case a.Type == syntax.Block:
		return !a.Arguments[0].Optional && hasKeyword(&a.Arguments[0])
	}
	for i := range a.Arguments {
		if !hasKeyword(&a.Arguments[i]) {
			return false
		}
	}
	return a.Type == syntax.OneOf
}
