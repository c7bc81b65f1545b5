package syntax

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// defaultTypes has the types of common argument names.
var defaultTypes = map[string]Type{}

func init() {
	add := func(t Type, names string) {
		for _, name := range unicode15.Fields(names) {
			defaultTypes[name] = t
		}
	}
	add(Key, "key key1 key2 newkey source sourcekey src destination destkey dst")
	add(Integer, `bit bits client-id cluster_bus_port config-epoch count current-epoch cursor db decrement
		destination-db end-slot entries_added entries_read frequency index index1 index2 len limit maxage milliseconds
		ms num-matches numfields numids numkeys numreplicas offset port protover quorum rank seconds slot start-slot
		ttl version weight`)
	add(Double, "height latitude longitude radius score width")
	add(Pattern, "pattern")
	add(UnixTime, "unix-time-seconds unix-time-milliseconds")
	add(String, "ip:port")
}

// Arguments parses what follows the command's name. The text is a constant of the program, so a mistake panics.
func Arguments(syntax string) []Argument {
	var p parser
	_, p.rest, _ = strings.Cut(syntax, " ")
	args := p.list()
	if p.rest != "" {
		p.fail("unmatched bracket")
	}
	return args
}

func typeNamed(name string) Type {
	switch t := Type(name); t {
	case String, Integer, Double, Key, Pattern, UnixTime:
		return t
	}
	panic(fmt.Sprintf("syntax: there is no type %q", name))
}

// parser reads the arguments of one command.
type parser struct {
	rest string // unread input
	keys int    // number of key arguments so far
}

func (p *parser) fail(what string) { panic(fmt.Sprintf("syntax: %s, before %q", what, p.rest)) }

// accept consumes mark if it comes next.
func (p *parser) accept(mark string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, mark)
	return ok
}

func (p *parser) nextIn(marks string) bool {
	return p.rest != "" && strings.Contains(marks, p.rest[:1])
}

// word reads up to the next space or punctuation. It returns "" if a bracket comes next.
func (p *parser) word() string {
	end := strings.IndexAny(p.rest, " ()[]|@")
	if dots := strings.Index(p.rest, "..."); dots >= 0 && (end < 0 || dots < end) {
		end = dots
	}
	if end < 0 {
		end = len(p.rest)
	}
	word := p.rest[:end]
	p.rest = p.rest[end:]
	return word
}

// list reads arguments up to the end of an alternative, of brackets or of the line.
func (p *parser) list() (args []Argument) {
	for {
		p.rest = strings.TrimLeft(p.rest, " ")
		if p.rest == "" || p.nextIn("|)]") {
			return args
		}
		args = append(args, p.argument())
	}
}

func (p *parser) argument() (a Argument) {
	switch word := p.word(); {
	case p.nextIn("(["):
		a = p.brackets(word)
		if p.accept("...") {
			a.Multiple, a.MultipleToken = true, a.Token != ""
		}
	case word == "":
		p.fail("no argument")
	case isToken(word):
		a = p.afterToken(strings.Trim(word, `"`))
	default:
		a = p.plain(word)
	}
	if p.accept("@-") {
		a.Deprecated = p.word()
	} else if p.accept("@") {
		a.Since = p.word()
	}
	return a
}

// isToken reports whether word has no lower-case letters.
func isToken(word string) bool { return word == unicode15.ToUpper(word) }

// plain parses a named argument and its optional "...".
func (p *parser) plain(word string) Argument {
	word, spec, ofSpec := strings.Cut(word, "#")
	a := Argument{Name: word, Type: defaultTypes[word]}
	if a.Type == "" {
		name, typ, typed := strings.Cut(word, ":")
		a.Name, a.Type = name, String
		if typed {
			a.Type = typeNamed(typ)
		}
	}
	if a.Type == Key {
		p.keys++
		a.keySpec = p.keys
	}
	if ofSpec {
		n, err := strconv.Atoi(spec)
		if err != nil {
			p.fail("no number of a key specification: " + spec)
		}
		a.keySpec = n + 1
	}
	a.Multiple = p.accept("...")
	return a
}

// afterToken parses the operands of a token: a parenthesized group, or the words up to the next token or bracket.
func (p *parser) afterToken(token string) Argument {
	var words []Argument
	for !p.nextIn("@") {
		before := p.rest
		p.rest = strings.TrimLeft(p.rest, " ")
		word := p.word()
		if len(words) == 0 && p.nextIn("(") {
			a := p.brackets(word)
			a.Token, a.Multiple = token, p.accept("...")
			return a
		}
		if word == "" || isToken(word) || p.nextIn("([") {
			p.rest = before
			break
		}
		words = append(words, p.plain(word))
	}
	if len(words) == 0 {
		return Argument{Name: unicode15.ToLower(token), Type: PureToken, Token: token}
	}
	a := group("", words)
	a.Token = token
	return a
}

// brackets parses a group in parentheses or square brackets. name may be empty.
func (p *parser) brackets(name string) (a Argument) {
	closing, optional := ")", p.accept("[")
	if optional {
		closing = "]"
	} else {
		p.accept("(")
	}
	choices := [][]Argument{p.list()}
	for p.accept("|") {
		choices = append(choices, p.list())
	}
	if !p.accept(closing) {
		p.fail("no " + closing)
	}
	for _, c := range choices {
		if len(c) == 0 {
			p.fail("nothing in brackets")
		}
	}
	if len(choices) == 1 {
		a = group(name, choices[0])
	} else {
		all := make([]Argument, len(choices))
		for i, c := range choices {
			all[i] = group("", c)
		}
		a = Argument{Name: nameOf(name, all), Type: OneOf, Arguments: all}
	}
	a.Optional = a.Optional || optional
	return a
}

// group combines arguments into a block. A single argument is returned as it is if name is empty, and a single
// required token just takes the name.
func group(name string, args []Argument) Argument {
	if a := args[0]; len(args) == 1 && (name == "" || a.Type == PureToken && !a.Optional) {
		if name != "" {
			a.Name = name
		}
		return a
	}
	return Argument{Name: nameOf(name, args), Type: Block, Arguments: args}
}

func nameOf(name string, args []Argument) string {
	if name != "" {
		return name
	}
	names := make([]string, len(args))
	for i := range args {
		names[i] = args[i].Name
	}
	return strings.Join(names, "_")
}
