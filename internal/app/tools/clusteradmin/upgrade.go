package clusteradmin

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
)

// CheckUpgrade returns nil if this release can replace the nodes of all shards one by one. Its error matches
// clusterclient.ErrOlder if a shard is seen to rule that out. Any other error leaves the question open.
func CheckUpgrade(ctx context.Context, a *clusterclient.Admin) error {
	a.Purpose.NeedsFinal = true
	sharded, err := checkLeaderRelease(ctx, a)
	if err != nil || !sharded {
		return err
	}
	all, err := shardadmin.Status(ctx, a)
	if err != nil {
		return err
	}
	var failures []error
	for _, s := range all.Shards {
		if _, err := checkLeaderRelease(ctx, a.ForShard(&s)); err != nil {
			failures = append(failures, InShard(s.Shard, err))
		}
	}
	return errors.Join(failures...)
}

// checkLeaderRelease asks the leader, because a follower that has not caught up does not know the cluster's level.
func checkLeaderRelease(ctx context.Context, a *clusterclient.Admin) (sharded bool, err error) {
	leader, err := a.LeaderAddr(ctx)
	if err != nil {
		return false, err
	}
	st, err := a.Status(ctx, leader)
	return err == nil && st.Sharded, err
}
