package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp/info"
)

const (
	// confirmTimeout is how long a change may take to show after its reply was lost.
	confirmTimeout = 3 * time.Second
	operationTries = 3
)

// happened reports whether a status shows that an operation has taken effect.
func happened(op, node string, now *cluster.ClusterStatus) bool {
	switch m, found := now.Member(node); op {
	case cluster.OpTransfer:
		return now.LeaderID == node
	case cluster.OpRemove:
		return !found
	case cluster.OpPromote:
		return m.Voter && !m.Standby
	case cluster.OpDemote:
		return found && !m.Voter
	case cluster.OpDrain:
		return m.Drained && now.LeaderID != node
	case cluster.OpUndrain:
		return found && !m.Drained
	}
	return false
}

// Perform runs an operation of REDOUBT ADMIN on a node, which a transfer may leave empty. All operations are
// idempotent, so one is retried if its reply was lost and the cluster does not show its effect, or if it was refused
// during a leader change.
func Perform(ctx context.Context, a *clusterclient.Admin, op, node string) error {
	if op == cluster.OpTransfer {
		_, err := Transfer(ctx, a, node)
		return err
	}
	before, err := a.AwaitLeader(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return perform(ctx, a, op, node, before)
}

func adminCommand(op, node string) []string {
	if node == "" {
		return []string{"REDOUBT", "ADMIN", op}
	}
	return []string{"REDOUBT", "ADMIN", op, node}
}

func perform(ctx context.Context, a *clusterclient.Admin, op, node string, before *cluster.ClusterStatus) error {
	last, addr := before, a.Addr
	loop := retry.Loop{Tries: operationTries, Idempotent: true}
	err := loop.Run(ctx, func() error {
		_, err := a.Do(ctx, addr, adminCommand(op, node)...)
		if err == nil {
			return nil
		}
		_, refused := errors.AsType[*clusterclient.Refusal](err)
		if !refused {
			done := func(now *cluster.ClusterStatus) bool { return happened(op, node, now) }
			if _, viewErr := a.AwaitStatus(ctx, confirmTimeout, done); viewErr == nil {
				return nil
			}
		}
		leaving := errcode.Is(err, errcode.NotLeader, errcode.LeadershipLost)
		if leaving { // The status may still name that leader. It stays if its transfer fails, so a timeout is no error.
			_, _ = a.AwaitStatus(ctx, confirmTimeout, func(now *cluster.ClusterStatus) bool { return now.Term != last.Term })
		}
		now, viewErr := a.AwaitLeader(ctx)
		if viewErr != nil {
			return retry.Final(fmt.Errorf("%w; checking the result also failed: %w", err, viewErr))
		}
		// A refusal is final unless the leader changes, or the node has just started and did not know it yet.
		if refused && !leaving && now.Term == last.Term && !errcode.Is(err, errcode.NoLeader) {
			return retry.Final(err)
		}
		last = now
		m, _ := now.Leader()
		addr = m.RespAddr
		return retry.NotYet(err)
	})
	if err != nil && op == cluster.OpDrain {
		err = explainDrain(ctx, a, node, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

// explainDrain adds what a drain that has failed leaves behind. A leader logs the mark before it tries the transfer.
func explainDrain(ctx context.Context, a *clusterclient.Admin, node string, err error) error {
	undo := fmt.Sprintf(`"redoubt cluster undrain %s" undoes that`, node)
	now, viewErr := a.AwaitStatus(ctx, confirmTimeout, func(*cluster.ClusterStatus) bool { return true })
	if viewErr != nil {
		return fmt.Errorf("%w; %s may be marked as drained all the same; %s", err, node, undo)
	}
	switch m, _ := now.Member(node); {
	case !m.Drained:
		return err
	case now.LeaderID != node: // It has handed over meanwhile.
		return nil
	}
	return fmt.Errorf("%s is marked as drained, but still leads (%w); it gives up leadership once another node can take it; %s",
		node, err, undo)
}

// snapshotTimeout is how long a snapshot may take before the command stops waiting for it.
const snapshotTimeout = 10 * time.Minute

// Snapshot makes the node at a.Addr take a snapshot, and waits until it is on disk.
func Snapshot(ctx context.Context, a *clusterclient.Admin) error {
	if _, err := a.Do(ctx, a.Addr, "BGSAVE"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	for began := time.Now(); ; {
		fields, err := a.Info(ctx, a.Addr, "persistence")
		if err != nil {
			return err
		}
		if fields["rdb_bgsave_in_progress"] != "1" {
			return judgeSnapshot(ctx, a, fields)
		}
		terminal.Waiting(ctx, began, "the node is writing its snapshot")
		if !tick.Sleep(ctx, clusterclient.PollInterval) {
			return fmt.Errorf("still running: %w", ctx.Err())
		}
	}
}

// judgeSnapshot looks at what has come of BGSAVE, which also succeeds if the node has nothing to save.
func judgeSnapshot(ctx context.Context, a *clusterclient.Admin, persistence map[string]string) error {
	failed := persistence["rdb_last_bgsave_status"] == "err"
	raft, err := a.Info(ctx, a.Addr, "raft")
	switch {
	case err != nil:
		return err
	case failed && raft["raft_state"] == info.StateRemoved:
		return fmt.Errorf("the node at %s was removed from its cluster", a.Addr)
	case failed:
		return errors.New("the node could not write it: " +
			cmp.Or(persistence["rdb_last_bgsave_error"], "its disk may be full or have failed"))
	case raft["raft_snapshot_index"] == "0":
		return fmt.Errorf("the node at %s has nothing to save: it is still loading, or in no cluster", a.Addr)
	}
	return nil
}
