package clusterclient

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// DoAtLeader sends a command that is safe to repeat to the leader, and tries again during a failover.
func (a *Admin) DoAtLeader(ctx context.Context, words ...string) (v respclient.Value, err error) {
	loop := retry.Loop{Patience: awaitTimeout, Idempotent: true}
	err = loop.Run(ctx, func() error {
		leader, err := a.LeaderAddr(ctx)
		if err == nil {
			v, err = a.Do(ctx, leader, words...)
		}
		if errors.As(err, new(*Refusal)) || !IsLockedOut(err) {
			return err
		}
		return retry.Final(err)
	})
	return v, err
}
