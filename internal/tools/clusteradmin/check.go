package clusteradmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/shardadmin"
)

// Check says what a healthy cluster looks like. A zero count accepts any.
type Check struct {
	Voters, Shards int // Voters is the least number in each shard.
	// Patience is how long to wait for the cluster to become healthy.
	Patience time.Duration
}

const checkInterval = 500 * time.Millisecond

// Run waits until all nodes are healthy and a write at a.Addr is acknowledged, after which no node stands still. It
// returns the overview that passed.
func (c Check) Run(ctx context.Context, a *clusterclient.Admin) (*Overview, error) {
	for deadline := time.Now().Add(c.Patience); ; {
		o, err := FetchOverview(ctx, a)
		if err == nil {
			err = c.judge(o)
		}
		if err == nil && o.Sharded {
			err = shardadmin.CheckIndexes(ctx, a)
		}
		if err == nil {
			err = tryWrite(ctx, a)
		}
		if err == nil {
			err = awaitAdvance(ctx, a)
		}
		if err == nil || time.Now().After(deadline) || !tick.Sleep(ctx, checkInterval) {
			return o, err
		}
	}
}

func (c Check) judge(o *Overview) error {
	if len(o.ShardProblems) > 0 {
		return errors.New(strings.Join(o.ShardProblems, "; "))
	}
	shards := o.Shards
	if !o.Sharded {
		shards = []ShardOverview{{Status: o.ClusterStatus}}
	}
	if c.Shards > 0 && len(shards) != c.Shards {
		return fmt.Errorf("the cluster has %d shards instead of %d", len(shards), c.Shards)
	}
	for _, s := range shards {
		why := s.Error
		if s.Status != nil {
			why = c.whyUnhealthy(s.Status)
		}
		if why != "" {
			return inShard(s.Shard, why)
		}
	}
	return nil
}

// inShard returns a reason as an error that names its shard, if there is one.
func inShard(shard, why string) error {
	if shard == "" {
		return errors.New(why)
	}
	return fmt.Errorf("shard %.8s: %s", shard, why)
}

// Accepts reports whether the status of one shard is healthy.
func (c Check) Accepts(st *cluster.ClusterStatus) bool { return c.whyUnhealthy(st) == "" }

func (c Check) whyUnhealthy(st *cluster.ClusterStatus) string {
	if len(st.Members) == 0 {
		return fmt.Sprintf("node %s is not in a cluster yet; its log says why", st.NodeID)
	}
	if why := unhealthyReason(st); why != "" {
		return why
	}
	voters := 0
	for _, m := range st.Members {
		if m.Parked != nil || len(m.Diverged) > 0 {
			return fmt.Sprintf("%s is not healthy (%s)", m.ID, StateText(m))
		}
		if len(m.Conflicts) > 0 {
			return fmt.Sprintf("%s is not healthy: %s", m.ID, m.Conflicts[0])
		}
		if m.Voter {
			voters++
		}
	}
	if voters < c.Voters {
		return fmt.Sprintf("%d nodes vote instead of %d", voters, c.Voters)
	}
	return ""
}

// tryWrite deletes a key that does not exist, which goes through the log and changes nothing. A node that does not
// forward writes sends it on to the leader.
func tryWrite(ctx context.Context, a *clusterclient.Admin) error {
	key := "redoubt:check:" + rand.Text()
	_, err := a.Do(ctx, a.Addr, "DEL", key)
	refusal, refused := errors.AsType[*clusterclient.Refusal](err)
	if !refused {
		return err
	}
	switch words := strings.Fields(refusal.Text); {
	case len(words) == 3 && words[0] == "MOVED":
		_, err = a.Do(ctx, words[2], "DEL", key)
	case strings.HasPrefix(refusal.Text, "READONLY"):
		var leader string
		if leader, err = a.LeaderAddr(ctx); err == nil {
			_, err = a.Do(ctx, leader, "DEL", key)
		}
	}
	return err
}
