package api

import (
	"context"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestOnlyWhatRaftHasNotAppendedIsRefused(t *testing.T) {
	for _, err := range []error{
		raft.ErrLeadershipLost, raft.ErrRaftShutdown, raft.ErrAbortedByRestore, io.ErrShortWrite,
		context.DeadlineExceeded, command.ErrWriteTimeout, command.ErrClosed, command.ErrFailed,
	} {
		// The proposer takes these two reasons for refusals too.
		outcome, why := OutcomeOf(err)
		if outcome != command.Unknown || why == command.ErrNotLeader || why == command.ErrTransferInProgress {
			t.Errorf("a write that may be in the log is not unknown after %q", err)
		}
	}
	for _, err := range []error{
		raft.ErrNotLeader, raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout, command.ErrTooLarge,
	} {
		if outcome, _ := OutcomeOf(err); outcome != command.Refused {
			t.Errorf("a write that is not in the log is not refused after %q", err)
		}
	}
}
