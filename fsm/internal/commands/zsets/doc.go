// Package zsets implements the sorted set and geospatial commands. Its executors run under the state machine's lock and
// must be deterministic. Package cmdutil describes the full contract.
package zsets

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const (
	group    cmdutil.Group = "sorted-set"
	geoGroup cmdutil.Group = "geo"
)

// Commands is the command table of Type.
var Commands = slices.Concat(zsetCommands, zsetRangeCommands, zsetAlgebraCommands, zsetBlockCommands, geoCommands)
