package cluster

import (
	"fmt"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Errors of administrative operations and of Open. Those of proposals and reads are in package command, so that resp
// can match them too.
var (
	ErrNoSuchNode = api.ErrNoSuchNode
	// ErrRefusedOp is returned for an operation that would harm the cluster or is invalid in its current state.
	ErrRefusedOp = api.ErrRefusedOp
	// ErrLogGap means that the log and the snapshot are each intact, but the log does not continue from the snapshot.
	ErrLogGap = fmt.Errorf("%w: the log and the snapshot do not match", command.ErrFailed)
)

func outcomeOf(err error) (command.Outcome, error) { return api.OutcomeOf(err) }
