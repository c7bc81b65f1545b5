package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
)

// Effects reports whether the units of a proposal have a client's command that may change the data, and whether they
// have one that publishes a message. The calls that a node makes itself are neither, and nor are changes of users and
// settings. The content of a write that comes in parts is not known, so it counts as a change.
func Effects(body []byte) (writes, publishes bool) { return units.Effects(body, lookupOfClient) }

// anyWrite stands for the commands within a staged write.
var anyWrite = command.Spec{Flags: command.Write}

func lookupOfClient(args [][]byte) *command.Spec {
	if spec := engine.Table.Lookup(args); spec != nil || len(args) == 0 {
		return spec
	}
	switch string(args[0]) {
	case staging.CallStage, staging.CallStageFreeing, staging.CallStaged:
		return &anyWrite
	}
	return nil
}
