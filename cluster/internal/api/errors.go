package api

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
)

// Errors of administrative operations; see the variables of these names in package cluster.
var (
	ErrNoSuchNode = callnotes.Refusal(errors.New("no such node in the cluster"))
	ErrRefusedOp  = callnotes.Refusal(errors.New("refused"))
)

// OutcomeOf maps an error from Raft to a proposal's outcome. Only errors that hashicorp/raft v1.7.3 returns before
// dispatching an entry mean Refused; all others mean Unknown:
//   - ErrNotLeader answers entries taken from the apply queue by a follower, a candidate, or a leader that is stepping
//     down, before they are appended (raft.go: runFollower, runCandidate, leaderLoop);
//   - ErrLeadershipTransferInProgress and ErrEnqueueTimeout likewise;
//   - ErrLeadershipLost, ErrRaftShutdown, ErrAbortedByRestore and errors of the log store come when the entry may be on
//     this disk or on another's.
func OutcomeOf(err error) (command.Outcome, error) {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return command.Refused, command.ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return command.Refused, command.ErrTransferInProgress
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return command.Refused, command.ErrQueueFull
	case errors.Is(err, command.ErrTooLarge):
		return command.Refused, err
	case errors.Is(err, raft.ErrLeadershipLost):
		return command.Unknown, command.ErrLeadershipLost
	}
	return command.Unknown, err
}
