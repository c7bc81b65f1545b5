package clusteradmin

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// WrongTime is a cluster or shard whose log time is far from the clocks of its voters.
type WrongTime struct {
	// Ahead is how far log time is ahead of those clocks. It is negative if log time is behind.
	Ahead time.Duration
	shard *clusterclient.Shard
}

// FindWrongTimes asks the leaders of all shards. It fails while slots move, because a correction would reach only one
// of the two shards.
func FindWrongTimes(ctx context.Context, a *clusterclient.Admin) (found []WrongTime, _ error) {
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return nil, err
	}
	if err := shards.CheckIdle(); err != nil {
		return nil, err
	}
	for _, s := range shards {
		ahead, err := logTimeAhead(ctx, s.Admin)
		if err != nil {
			return nil, s.Wrap(err)
		}
		if ahead.Abs() >= fsm.CorrectionMin {
			found = append(found, WrongTime{ahead, s})
		}
	}
	return found, nil
}

func logTimeAhead(ctx context.Context, a *clusterclient.Admin) (time.Duration, error) {
	leader, err := a.LeaderAddr(ctx)
	if err != nil {
		return 0, err
	}
	fields, err := a.Info(ctx, leader, "raft")
	if err != nil {
		return 0, err
	}
	millis, err := strconv.ParseInt(fields["raft_log_time_ahead_ms"], 10, 64)
	return time.Duration(millis) * time.Millisecond, err
}

// String says what Correct does.
func (w WrongTime) String() string {
	what, direction := "log time", "back"
	if w.shard.Shard != "" {
		what += " of shard " + w.shard.Shard
	}
	if w.Ahead < 0 {
		direction = "forward"
	}
	const day = 24 * time.Hour
	by := w.Ahead.Abs().Round(time.Second)
	if by < day {
		return fmt.Sprintf("%s goes %s by %s", what, direction, by)
	}
	return fmt.Sprintf("%s goes %s by %.1f days", what, direction, float64(by)/float64(day))
}

// Correct sets log time to the clocks, and shifts the deadlines with it.
func (w WrongTime) Correct(ctx context.Context) error {
	if _, err := w.shard.Admin.DoAtLeader(ctx, "REDOUBT", "ADMIN", cluster.OpCorrectTime); err != nil {
		return w.shard.Wrap(err)
	}
	return nil
}
