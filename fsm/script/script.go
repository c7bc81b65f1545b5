package script

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
)

const group cmdutil.Group = "scripting"

// Commands are EVAL, FCALL and their variants.
var Commands = slices.Concat(evalCommands, fcallCommands)

// Containers are SCRIPT and FUNCTION.
var Containers = []engine.Container{
	{Spec: command.Spec{
		Syntax: "script", Arity: -2, Group: "scripting", Since: "2.6.0",
		Summary: "Manages the scripts that are loaded.", Complexity: "Depends on the subcommand.",
	}, Subs: scriptSubcommands},
	{Spec: command.Spec{
		Syntax: "function", Arity: -2, Group: "scripting", Since: "7.0.0",
		Summary: "Manages the libraries of functions.", Complexity: "Depends on the subcommand.",
	}, Subs: functionSubcommands},
}

// State points to a state machine's scripting state. Cache and Functions are replicated, and Compiler is node-local.
type State struct {
	Cache     *Cache
	Functions *Functions
	Compiler  *Compiler
	// Steps is the logged limit of a run, or 0 for the default.
	Steps int64
	// Stops is node-local, and may be nil.
	Stops *scriptlimit.Stops
}

// Owner must be implemented by engine.State.Owner for scripts to run.
type Owner interface{ ScriptState() State }

func stateOf(tx *engine.Tx) State { return tx.State.Owner.(Owner).ScriptState() }
