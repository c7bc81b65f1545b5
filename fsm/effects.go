package fsm

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Effects reports whether the units of a proposal have a client's command that may change the data, and whether they
// have one that publishes a message. The calls that a node makes itself are neither, and nor are changes of users and
// settings. The content of a write that comes in parts is not known, so it counts as a change.
func Effects(body []byte) (writes, publishes bool) { return units.Effects(body, lookupOfClient) }

// ChangesAccess reports whether the units of a proposal change users or settings.
func ChangesAccess(body []byte) bool {
	changes, _ := units.Effects(body, func(args [][]byte) *command.Spec {
		if len(args) > 0 && slices.Contains(accessCalls, string(args[0])) {
			return &anyWrite
		}
		return nil
	})
	return changes
}

var accessCalls = []string{acl.CallSet, acl.CallDelete, keptsettings.Call, command.CallKeyspaceEvents}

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
