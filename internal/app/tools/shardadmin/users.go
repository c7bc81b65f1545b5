package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// ChangeUsers runs a subcommand of ACL at every shard that has users of its own. It logs in at all of them first, so
// that a shard which is down leaves them equal.
func ChangeUsers(ctx context.Context, a *clusterclient.Admin, args []string) error {
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err == nil {
		err = cmp.Or(shards.CheckAnswered(), a.RefuseOlder(ctx))
	}
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	shards = shards.WithOwnUsers()
	conns := make([]*respclient.Conn, len(shards))
	for i, s := range shards {
		if conns[i], err = clusterclient.Dial(ctx, s.Admin.Addr, a.Options); err != nil {
			return fmt.Errorf("nothing was changed: %w", s.Wrap(err))
		}
		defer conns[i].Close()
		conns[i].Timeout = clusterclient.ReplyTimeout
	}
	var changed []string
	var failures error
	for i, s := range shards { // A refusal stops nothing, because an earlier run may have reached that shard.
		reply, err := conns[i].Do(append([]string{"ACL"}, args...)...)
		if err != nil {
			err = fmt.Errorf("the change may or may not have been applied: %w", err)
		} else if err = clusterclient.NodeError(reply); err == nil {
			changed = append(changed, s.Shard)
		}
		failures = errors.Join(failures, s.Wrap(err))
	}
	if failures != nil && len(changed) > 0 {
		return fmt.Errorf("%w\nit was applied at %s; \"redoubt cluster shards\" shows whether the shards differ now",
			failures, names(changed))
	}
	return failures
}
