package commands

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/features/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Handler executes a command and writes its reply to w. args begins with the command's name, and is valid only during
// the call.
type Handler[E any] func(env E, w *wire.Writer, args [][]byte)

// Entry is a command whose handler needs an E.
type Entry[E any] struct {
	command.Spec
	// Run is nil for a container that is no command by itself.
	Run Handler[E]
	// Subs are a container's subcommands.
	Subs []Entry[E]
	// Extends makes Subs further subcommands of the container of that name, which an earlier family or the state
	// machine declares. The entry then has no Spec.
	Extends string

	help bool // see Help
}

// Flags that many commands share.
const (
	AnyTime      = command.Loading | command.Stale
	Unscripted   = command.NoScript | AnyTime
	AdminAnyTime = command.Admin | Unscripted
	// SessionFlags are the flags of commands that only change the connection's own state.
	SessionFlags = Unscripted | command.Fast | command.AllowBusy
)

// Tips and complexities that several families share.
const (
	Nondeterministic = "nondeterministic_output"
	Unordered        = "nondeterministic_output_order"
	LinearInNodes    = "O(N) where N is the number of nodes"
)

// New returns the entry of a command whose complexity is O(1). The With methods add the rarer fields.
func New[E any](group, syntax string, arity int, f command.Flags, since string, run Handler[E],
	summary string) Entry[E] {
	return Entry[E]{Run: run, Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: f, Group: group, Since: since, Summary: summary, Complexity: "O(1)",
	}}
}

// Server is New for the group "server".
func Server[E any](syntax string, arity int, f command.Flags, since string, run Handler[E], summary string) Entry[E] {
	return New("server", syntax, arity, f, since, run, summary)
}

// Container describes a command that only has subcommands.
func Container(group, name, since, summary string) command.Spec {
	return command.Spec{
		Syntax: name, Arity: -2, Group: group, Since: since, Summary: summary, Complexity: "Depends on the subcommand.",
	}
}

// Help returns the entry of a container's HELP subcommand, whose reply is derived from the table.
func Help[E any](group, container, since string) Entry[E] {
	e := New[E](group, container+"|help", 2, AnyTime, since, nil, "Lists the subcommands.")
	e.help = true
	e.Effect = effect.Query
	return e
}

// As states the command's effect.
func (e Entry[E]) As(what effect.Effect) Entry[E] {
	e.Effect = what
	return e
}

// WithFlags replaces the flags.
func (e Entry[E]) WithFlags(f command.Flags) Entry[E] {
	e.Flags = f
	return e
}

// WithCategories sets the ACL categories beyond those that follow from flags and group.
func (e Entry[E]) WithCategories(categories ...string) Entry[E] {
	e.Categories = categories
	return e
}

// WithTips sets the command tips.
func (e Entry[E]) WithTips(tips ...string) Entry[E] {
	e.Tips = tips
	return e
}

// WithComplexity replaces the complexity.
func (e Entry[E]) WithComplexity(complexity string) Entry[E] {
	e.Complexity = complexity
	return e
}

// WithKeys says where the command's keys are.
func (e Entry[E]) WithKeys(keys ...command.KeySpec) Entry[E] {
	e.Keys = keys
	return e
}

// Replaced marks the command as deprecated since a version of Redis.
func (e Entry[E]) Replaced(since, by string) Entry[E] {
	e.Deprecated, e.ReplacedBy = since, by
	return e
}

// Bind returns a copy of a family's entries whose handlers take a connection. env is called for every command, so it
// should only copy pointers.
func Bind[C, E any](entries []Entry[E], env func(C) E) []Entry[C] {
	bound := make([]Entry[C], len(entries))
	for i, e := range entries {
		bound[i] = Entry[C]{Spec: e.Spec, Subs: Bind(e.Subs, env), Extends: e.Extends, help: e.help}
		if run := e.Run; run != nil {
			bound[i].Run = func(c C, w *wire.Writer, args [][]byte) { run(env(c), w, args) }
		}
	}
	return bound
}

// Build returns the table of all commands, which points into families, and the handlers of those in families.
// fsmCommands adds the commands of the state machine, and is given the subcommands that extend its containers.
func Build[C any](fsmCommands func(t *command.Table, more ...*command.Spec),
	families ...[]Entry[C]) (*command.Table, map[*command.Spec]Handler[C]) {
	t, handlers := command.NewTable(), map[*command.Spec]Handler[C]{}
	register := func(e *Entry[C]) *command.Spec {
		if e.help {
			e.Run = func(_ C, w *wire.Writer, _ [][]byte) { cmdinfo.WriteHelp(w, t.Get(e.Parent.Name)) }
		}
		if e.Run != nil {
			handlers[&e.Spec] = e.Run
		}
		return &e.Spec
	}
	var own, more []*command.Spec
	for _, family := range families {
		for i := range family {
			e := &family[i]
			for j := range e.Subs {
				e.Subcommands = append(e.Subcommands, register(&e.Subs[j]))
			}
			extended := func(s *command.Spec) bool { return s.Syntax == e.Extends }
			if e.Extends == "" {
				own = append(own, register(e))
			} else if at := slices.IndexFunc(own, extended); at >= 0 {
				own[at].Subcommands = append(own[at].Subcommands, e.Subcommands...)
			} else {
				more = append(more, e.Subcommands...)
			}
		}
	}
	fsmCommands(t, more...)
	for _, s := range own {
		t.Add(s)
	}
	return t, handlers
}
