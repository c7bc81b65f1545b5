// Package strs implements the string, bitmap and HyperLogLog commands. Its executors run under the state machine's lock
// and must be deterministic. Package cmdutil describes the full contract.
package strs

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const (
	group       cmdutil.Group = "string"
	bitmapGroup cmdutil.Group = "bitmap"
	hllGroup    cmdutil.Group = "hyperloglog"
)

// Commands is the command table of Type.
var Commands = slices.Concat(stringCommands, stringIfCommands, stringRangeCommands, counterCommands, bitmapCommands, hllCommands)
