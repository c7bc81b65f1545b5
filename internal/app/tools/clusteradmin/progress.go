package clusteradmin

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A status calls a member stuck only after some seconds. So the tools that vouch
// for a cluster do not rest on one status: they want to see each member that was behind in it advance.

// laggard returns why a status does not show that all members have advanced which were behind in an earlier one, or "".
func laggard(earlier, now *cluster.ClusterStatus) string {
	for _, m := range now.Members {
		if m.Stuck != nil {
			return fmt.Sprintf("%s is not healthy (%s): %s", m.ID, StateText(m), m.Stuck)
		}
		was, _ := earlier.Member(m.ID)
		if was.Lag > 0 && m.Lag > 0 && m.AppliedIndex <= was.AppliedIndex {
			return fmt.Sprintf("%s does not advance: it stays at entry %d, and others have applied entry %d", m.ID,
				m.AppliedIndex, m.AppliedIndex+m.Lag)
		}
	}
	return ""
}

const (
	// advanceWithin leaves a member the time to find out that it is stuck, and to name the cause.
	advanceWithin = cluster.StuckAfter + 3*time.Second
	advancePoll   = 100 * time.Millisecond
)

// awaitAdvance returns nil once every member of every shard that is behind now has advanced.
func awaitAdvance(ctx context.Context, a *clusterclient.Admin) error {
	began := time.Now()
	deadline := began.Add(advanceWithin)
	var first map[string]*cluster.ClusterStatus
	for {
		o, err := FetchOverview(ctx, a)
		if err != nil {
			return err
		}
		if first == nil {
			first = o.statuses()
		}
		err = firstLaggard(first, o.statuses())
		if err == nil || time.Now().After(deadline) || !tick.Sleep(ctx, advancePoll) {
			return err
		}
		terminal.Waiting(ctx, began, err.Error())
	}
}

func firstLaggard(earlier, now map[string]*cluster.ClusterStatus) error {
	for shard, st := range now {
		if earlier[shard] == nil {
			continue
		}
		if why := laggard(earlier[shard], st); why != "" {
			return inShard(shard, why)
		}
	}
	return nil
}
