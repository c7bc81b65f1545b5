// Package lists implements the list commands. Its executors run under the state machine's lock and must be
// deterministic. Package cmdutil describes the full contract.
package lists

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const group cmdutil.Group = "list"

// Commands is the command table of Type.
var Commands = slices.Concat(listCommands, listPosCommands, listMoveCommands, listMoveManyCommands, listBlockCommands)
