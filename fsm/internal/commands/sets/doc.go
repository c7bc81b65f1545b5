// Package sets implements the set commands. Its executors run under the state machine's lock and must be deterministic.
// Package cmdutil describes the full contract.
package sets

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const group cmdutil.Group = "set"

// Commands is the command table of Type.
var Commands = slices.Concat(setCommands, setAlgebraCommands, setRandomCommands)
