// Package cmdutil holds the table builders and argument parsers that the command packages share.
//
// All executors follow the same contract. The engine calls them under the state machine's lock, after the arity check:
// writes one at a time on every node, reads concurrently on one node. An executor reaches the state only through its
// engine.Tx, must be deterministic, and writes exactly one reply. A Lua script can store any reply, so changing one,
// even an error or a HELP text, requires a new cluster level (ADR 28).
//
// Unless its comment says otherwise, a helper that takes a command.Reply and returns false has already written the
// reply, usually an error, and its caller must return without writing another.
package cmdutil

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// Group is the name of a command group in COMMAND DOCS. Its methods build the common kinds of table entry.
type Group string

// Write describes a write command whose only key is its first argument.
func (g Group) Write(syntax string, arity int, since string, flags command.Flags, use command.KeyFlags,
	run engine.Executor, summary, complexity string, tips ...string,
) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: command.Write | flags, Group: string(g), Since: since,
		Keys: engine.OneKey(command.RW | use), Tips: tips, Summary: summary, Complexity: complexity,
	}, Run: run}
}

// Read describes a read-only command whose only key is its first argument.
func (g Group) Read(syntax string, arity int, since string, flags command.Flags, use command.KeyFlags,
	run engine.Executor, summary, complexity string, tips ...string,
) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: command.ReadOnly | flags, Group: string(g), Since: since,
		Keys: engine.OneKey(command.RO | use), Tips: tips, Summary: summary, Complexity: complexity,
	}, Run: run}
}

// Help describes a HELP subcommand.
func (g Group) Help(syntax, since string, run engine.Executor) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: 2, Flags: command.Loading | command.Stale, Group: string(g), Since: since,
		Summary: "Lists the subcommands.", Complexity: "O(1)",
	}, Run: run}
}

// ReplyLines returns an executor that replies with fixed status lines.
func ReplyLines(lines []string) engine.Executor {
	return func(_ *engine.Tx, _ *command.Call, r command.Reply) {
		r.Array(len(lines))
		for _, line := range lines {
			r.Simple(line)
		}
	}
}

// CountedKeys describes the keys that follow a numkeys argument at index.
func CountedKeys(index int, f command.KeyFlags) []command.KeySpec {
	return []command.KeySpec{{Flags: f, Index: index, KeyNum: true, FirstKey: 1, Step: 1}}
}
