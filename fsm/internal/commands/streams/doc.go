// Package streams implements the stream and consumer group commands. Its executors run under the state machine's lock
// and must be deterministic. Package cmdutil describes the full contract.
package streams

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const group cmdutil.Group = "stream"

// Commands is the command table of Type.
var Commands = slices.Concat(
	streamCommands, streamReadCommands, streamPendingCommands, streamClaimCommands, streamDeleteCommands,
	streamNackCommands, streamProducerCommands,
)

// Containers lists the commands that have subcommands.
var Containers = []engine.Container{
	{Spec: command.Spec{
		Syntax: "xgroup", Arity: -2, Group: "stream", Since: "5.0.0",
		Summary: "Manages the consumer groups of a stream.", Complexity: "Depends on the subcommand.",
	}, Subs: xgroupCommands},
	{Spec: command.Spec{
		Syntax: "xinfo", Arity: -2, Group: "stream", Since: "5.0.0",
		Summary: "Inspects streams and consumer groups.", Complexity: "Depends on the subcommand.",
	}, Subs: xinfoCommands},
}
