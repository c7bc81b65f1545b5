package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Errors of proposals and reads. They are defined in package command so that resp can match them too.
var (
	ErrNotLeader          = command.ErrNotLeader
	ErrTooLarge           = command.ErrTooLarge
	ErrQueueFull          = command.ErrQueueFull
	ErrTransferInProgress = command.ErrTransferInProgress
	ErrLeaderUnknown      = command.ErrLeaderUnknown
	ErrNotStarted         = command.ErrNotStarted
	ErrClosed             = command.ErrClosed
	ErrNotConfirmed       = command.ErrNotConfirmed
	ErrReadTimeout        = command.ErrReadTimeout
	ErrLeadershipLost     = command.ErrLeadershipLost
	ErrWriteTimeout       = command.ErrWriteTimeout
	ErrFailed             = command.ErrFailed
)

// Errors of administrative operations and of Open.
var (
	ErrNoSuchNode = errors.New("no such node in the cluster")
	// ErrLogGap means that the log and the snapshot are each intact, but the log does not continue from the snapshot.
	ErrLogGap = fmt.Errorf("%w: the log and the snapshot do not match", ErrFailed)
)

// outcomeOf maps an error from Raft to a proposal's outcome. Only errors that hashicorp/raft v1.7.3 returns before
// dispatching an entry mean Refused; all others mean Unknown:
//   - ErrNotLeader answers entries taken from the apply queue by a follower, a candidate, or a leader that is stepping
//     down, before they are appended (raft.go: runFollower, runCandidate, leaderLoop);
//   - ErrLeadershipTransferInProgress and ErrEnqueueTimeout likewise;
//   - ErrLeadershipLost, ErrRaftShutdown, ErrAbortedByRestore and errors of the log store come when the entry may be on
//     this disk or on another's.
func outcomeOf(err error) (command.Outcome, error) {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return command.Refused, ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return command.Refused, ErrTransferInProgress
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return command.Refused, ErrQueueFull
	case errors.Is(err, raft.ErrLeadershipLost):
		return command.Unknown, ErrLeadershipLost
	}
	return command.Unknown, err
}
