// Package generic implements the commands for keys of any type, whole databases and publishing. Its executors run under
// the state machine's lock and must be deterministic. Package cmdutil describes the full contract.
package generic

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const group cmdutil.Group = "generic"

// Commands is the table that package fsm registers.
var Commands = slices.Concat(genericCommands, dumpCommands, expireCommands, scanCommands, flushCommands, sortCommands, publishCommands)

// Containers lists the commands that have subcommands.
var Containers = []engine.Container{
	{Spec: command.Spec{
		Syntax: "object", Arity: -2, Group: "generic", Since: "2.2.3",
		Summary: "Inspects the internals of values.", Complexity: "Depends on the subcommand.",
	}, Subs: objectCommands},
	{Spec: command.Spec{
		Syntax: "memory", Arity: -2, Group: "server", Since: "4.0.0",
		Summary: "Inspects memory usage.", Complexity: "Depends on the subcommand.",
	}, Subs: memoryCommands},
}
