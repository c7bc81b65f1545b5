// Package syntax parses command.Spec.Syntax, for COMMAND DOCS and the reference page. Its functions are pure. The
// notation is nearly that of Redis's manual:
//
//	set key value [GET] [EX seconds | PX milliseconds]
//
// Words in capitals are keywords, and the others name arguments. Square brackets mark what is optional, | separates
// alternatives (in parentheses if one is required), and ... means once or more. A few commands need more:
//
//	start:integer      the Type of an argument; the default follows from its name (defaultTypes), or is string
//	order[ASC | DESC]  the name of a group; the default joins the names within, as in asc_desc
//	[GET pattern]...   GET precedes each pattern, whereas [WEIGHTS weight...] has WEIGHTS once
//	[GET]@6.2.0        added in that version; @-2.8.12 means deprecated since that version
//	destination#2      belongs to key specification 2; by default the first key belongs to 0, the second to 1
package syntax

import "strings"

// Type is the type of an argument, as COMMAND DOCS names it.
type Type string

// The argument types of Redis 7.0. PureToken is a literal keyword, OneOf a choice, and Block a group.
const (
	String    Type = "string"
	Integer   Type = "integer"
	Double    Type = "double"
	Key       Type = "key"
	Pattern   Type = "pattern"
	UnixTime  Type = "unix-time"
	PureToken Type = "pure-token"
	OneOf     Type = "oneof"
	Block     Type = "block"
)

// Argument is a node in the argument tree of COMMAND DOCS.
type Argument struct {
	Name    string
	Type    Type
	keySpec int // counts from 1; see KeySpec
	// Token is the keyword before the argument, if any. For a PureToken it is the whole argument.
	Token string
	// Since and Deprecated are versions. They are empty if they equal the command's.
	Since, Deprecated string
	Optional          bool
	// Multiple means that the argument may repeat. With MultipleToken, its token repeats too.
	Multiple, MultipleToken bool
	// Arguments are the children of a OneOf or Block.
	Arguments []Argument
}

// KeySpec returns the index of the key specification that locates the argument, if there is one.
func (a *Argument) KeySpec() (n int, ok bool) { return a.keySpec - 1, a.keySpec > 0 }

// Flags returns the argument's flags as COMMAND DOCS names them.
func (a *Argument) Flags() (names []string) {
	if a.Optional {
		names = append(names, "optional")
	}
	if a.Multiple {
		names = append(names, "multiple")
	}
	if a.MultipleToken {
		names = append(names, "multiple_token")
	}
	return names
}

// Usage formats arguments as a synopsis, such as "key value [NX | XX] [EX seconds | PX milliseconds]".
func Usage(args []Argument) string {
	words := make([]string, len(args))
	for i := range args {
		words[i] = args[i].usage()
	}
	return strings.Join(words, " ")
}

func (a *Argument) usage() string {
	text := a.Name
	switch a.Type {
	case PureToken:
		text = a.Token
		if text == "" {
			text = `""`
		}
	case Block:
		text = Usage(a.Arguments)
	case OneOf:
		choices := make([]string, len(a.Arguments))
		for i := range a.Arguments {
			choice := a.Arguments[i]
			choice.Optional = false // Redis marks some choices optional, which has no meaning
			choices[i] = choice.usage()
		}
		text = strings.Join(choices, " | ")
	}
	// The dots follow the whole argument if the token or the choice repeats too.
	whole := a.MultipleToken || a.Multiple && a.Optional && a.Type == OneOf && a.Token == ""
	inner := a.Multiple && !whole
	if a.Type == OneOf && (a.Token != "" || !a.Optional) || a.Type == Block && inner && len(a.Arguments) > 1 {
		text = "(" + text + ")"
	}
	if inner {
		text += "..."
	}
	if a.Token != "" && a.Type != PureToken {
		text = a.Token + " " + text
	}
	switch {
	case a.Optional:
		text = "[" + text + "]"
	case whole:
		text = "(" + text + ")"
	}
	if whole {
		text += "..."
	}
	return text
}
