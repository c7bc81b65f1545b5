package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/cmdinfo"
)

// handler executes a connection or server command and writes one reply to c.w. It runs after all earlier commands of
// the connection, never on an event loop, and may block.
type handler func(c *conn, args [][]byte)

// entry is a command that this package executes.
type entry struct {
	command.Spec
	run handler
	// subs are a container's subcommands.
	subs []entry
	// shared is set if the container itself belongs to the state machine.
	shared bool
}

var handlers = map[*command.Spec]handler{}

// groups returns the command tables, each of which is declared beside its handlers.
func groups() [][]entry {
	return [][]entry{connectionCommands, transactionCommands, adminCommands, replicationCommands, syncCommands, migrateCommands, infoCommands,
		clientCommands, commandCommands, configCommands, serverCommands, memoryCommands, slowlogCommands, latencyCommands,
		debugCommands, lolwutCommands, pubsubCommands, aclCommands, clusterCommands, sentinelCommands,
		commandlogCommands, hotkeysCommands}
}

// BuildTable builds the table of all commands. fsmCommands adds those of the state machine, and is given the server's
// subcommands of shared containers such as MEMORY. BuildTable must be called once, before any server starts.
func BuildTable(fsmCommands func(t *command.Table, more ...*command.Spec)) *command.Table {
	var own, more []*command.Spec
	for _, g := range groups() {
		for i := range g {
			e := &g[i]
			subs := make([]*command.Spec, len(e.subs))
			for j := range e.subs {
				subs[j] = &e.subs[j].Spec
				handlers[subs[j]] = e.subs[j].run
			}
			if e.shared {
				more = append(more, subs...)
				continue
			}
			e.Subcommands = subs
			own = append(own, &e.Spec)
			if e.run != nil {
				handlers[&e.Spec] = e.run
			}
		}
	}
	t := command.NewTable()
	fsmCommands(t, more...)
	for _, s := range own {
		t.Add(s)
	}
	for name, run := range scriptHandlers {
		if spec := t.Get(name); spec != nil {
			handlers[spec] = run
		}
	}
	return t
}

// newEntry returns the table entry of a command whose complexity is O(1). The with methods add the rarer fields.
func newEntry(group, syntax string, arity int, f command.Flags, since string, run handler, summary string) entry {
	return entry{run: run, Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: f, Group: group, Since: since, Summary: summary, Complexity: "O(1)",
	}}
}

func serverEntry(syntax string, arity int, f command.Flags, since string, run handler, summary string) entry {
	return newEntry("server", syntax, arity, f, since, run, summary)
}

// containerSpec describes a command that only has subcommands.
func containerSpec(group, name, since, summary string) command.Spec {
	return newEntry(group, name, -2, 0, since, nil, summary).withComplexity("Depends on the subcommand.").Spec
}

func (e entry) withCategories(categories ...string) entry {
	e.Categories = categories
	return e
}

// Flags that many of the connection's and the server's commands share.
const (
	anyTime      = command.Loading | command.Stale
	unscripted   = command.NoScript | anyTime
	adminAnyTime = command.Admin | unscripted
	// sessionFlags are the flags of commands that only change the connection's own state.
	sessionFlags = unscripted | command.Fast | command.AllowBusy
)

var tipsNondeterministic = []string{"nondeterministic_output"}

func (e entry) withTips(tips ...string) entry {
	e.Tips = tips
	return e
}

func (e entry) withComplexity(complexity string) entry {
	e.Complexity = complexity
	return e
}

// help returns the handler of a container's HELP subcommand.
func help(container string) handler {
	return func(c *conn, _ [][]byte) { cmdinfo.WriteHelp(c.w, c.srv.table.Get(container)) }
}

func (e entry) replaced(since, by string) entry {
	e.Deprecated, e.ReplacedBy = since, by
	return e
}
