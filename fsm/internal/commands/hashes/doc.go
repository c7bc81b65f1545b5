// Package hashes implements the hash commands, including field expiration. Its executors run under the state machine's
// lock and must be deterministic. Package cmdutil describes the full contract.
package hashes

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

const group cmdutil.Group = "hash"

// Commands is the command table of Type.
var Commands = slices.Concat(hashCommands, hashExpireCommands, hashExCommands)
