package server

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/tick"
)

const (
	catchUpRetry   = 20 * time.Millisecond // between attempts; the leader may not be known yet
	catchUpTimeout = 10 * time.Second      // for getting a read index and applying up to it
)

// endLoading allows reads once the node has applied a commit index obtained after its start. Until a leader supplies
// one, the state is only that of the last snapshot. Follower reads may lag, but a restart must not make a key that was
// written days ago appear missing.
func (s *server) endLoading(ctx context.Context) {
	for !s.caughtUp(ctx) {
		if !tick.Sleep(ctx, catchUpRetry) {
			return
		}
	}
	s.loading.Store(false)
}

func (s *server) caughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return s.node.ConfirmFollowerRead(ctx) == nil
}
