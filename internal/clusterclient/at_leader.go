package clusterclient

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// DoAtLeader sends a command that is safe to repeat to the leader, and tries again during a failover.
func (a *Admin) DoAtLeader(ctx context.Context, words ...string) (v respclient.Value, err error) {
	for end := time.Now().Add(awaitTimeout); ; {
		var leader string
		if leader, err = a.LeaderAddr(ctx); err == nil {
			v, err = a.Do(ctx, leader, words...)
		}
		final := err == nil || IsLockedOut(err)
		if refusal, refused := errors.AsType[*Refusal](err); refused {
			final = !IsTransient(refusal.Text)
		}
		if final || time.Now().After(end) || !tick.Sleep(ctx, PollInterval) {
			return v, err
		}
	}
}
