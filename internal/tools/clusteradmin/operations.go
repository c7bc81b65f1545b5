package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/clusterclient/retry"
	"github.com/redoubtdb/redoubt/resp/info"
)

const (
	// confirmTimeout is how long a change may take to show after its reply was lost.
	confirmTimeout = 3 * time.Second
	operationTries = 3
)

// happened reports whether two statuses show that an operation has taken effect.
func happened(op, node string, before, now *cluster.ClusterStatus) bool {
	switch m, found := now.Member(node); op {
	case cluster.OpTransfer:
		return now.LeaderID == node || node == "" && now.LeaderID != before.LeaderID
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
	before, err := a.AwaitLeader(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return perform(ctx, a, op, node, before)
}

// Transfer moves the leadership to a node, or to any other if to is empty. It returns the leader that it has then seen.
func Transfer(ctx context.Context, a *clusterclient.Admin, to string) (string, error) {
	before, err := a.AwaitLeader(ctx)
	if err != nil {
		return "", fmt.Errorf("%s: %w", cluster.OpTransfer, err)
	}
	if err := perform(ctx, a, cluster.OpTransfer, to, before); err != nil {
		return "", err
	}
	done := func(now *cluster.ClusterStatus) bool { return happened(cluster.OpTransfer, to, before, now) }
	now, err := a.AwaitStatus(ctx, clusterclient.LeaderTimeout, func(now *cluster.ClusterStatus) bool {
		return done(now) || now.Term > before.Term
	})
	switch {
	case err != nil:
		return "", fmt.Errorf("leadership was transferred, but no new leader was found: %w", err)
	case now.Term == before.Term && awaitsFailover(ctx, a, now):
		return "", fmt.Errorf("%s leads, but a FAILOVER is waiting to move the leadership away; "+
			"send FAILOVER ABORT to that node", now.LeaderID)
	case done(now):
		return now.LeaderID, nil
	case to == "":
		return "", fmt.Errorf("%s has given up leadership, but leads again", now.LeaderID)
	}
	return "", fmt.Errorf("leadership has moved, but %s leads now, and not %s", now.LeaderID, to)
}

// awaitsFailover reports whether the leader is seen to wait for the target of a FAILOVER.
func awaitsFailover(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) bool {
	lead, _ := st.Leader()
	fields, err := a.Info(ctx, lead.RespAddr, "replication")
	if err != nil && a.Warn != nil { // A transfer must also work for a user who may not run INFO.
		a.Warn(fmt.Sprintf("could not check whether a FAILOVER is waiting to move the leadership away: %v", err))
	}
	return fields["master_failover_state"] == "waiting-for-sync"
}

func perform(ctx context.Context, a *clusterclient.Admin, op, node string, before *cluster.ClusterStatus) error {
	words := []string{"REDOUBT", "ADMIN", op}
	if node != "" {
		words = append(words, node)
	}
	last, addr := before, a.Addr
	loop := retry.Loop{Tries: operationTries, Idempotent: true}
	err := loop.Run(ctx, func() error {
		_, err := a.Do(ctx, addr, words...)
		if err == nil {
			return nil
		}
		_, refused := errors.AsType[*clusterclient.Refusal](err)
		if !refused {
			done := func(now *cluster.ClusterStatus) bool { return happened(op, node, before, now) }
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
		mayHaveMoved := leaving || now.Term != before.Term
		if mayHaveMoved && op == cluster.OpTransfer && happened(op, node, before, now) {
			return nil // Another try could move the leadership back.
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
	for {
		fields, err := a.Info(ctx, a.Addr, "persistence")
		if err != nil {
			return err
		}
		if fields["rdb_bgsave_in_progress"] != "1" {
			return judgeSnapshot(ctx, a, fields["rdb_last_bgsave_status"] == "err")
		}
		if !tick.Sleep(ctx, clusterclient.PollInterval) {
			return fmt.Errorf("still running: %w", ctx.Err())
		}
	}
}

// judgeSnapshot looks at what has come of BGSAVE, which also succeeds if the node has nothing to save.
func judgeSnapshot(ctx context.Context, a *clusterclient.Admin, failed bool) error {
	raft, err := a.Info(ctx, a.Addr, "raft")
	switch {
	case err != nil:
		return err
	case failed && raft["raft_state"] == info.StateRemoved:
		return fmt.Errorf("the node at %s was removed from its cluster", a.Addr)
	case failed:
		return errors.New("the node could not write it; see its log")
	case raft["raft_snapshot_index"] == "0":
		return fmt.Errorf("the node at %s has nothing to save: it is still loading, or in no cluster", a.Addr)
	}
	return nil
}
