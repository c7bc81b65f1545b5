package role

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// DismissBlockedWhenRemoved closes the blocked clients of a node that was removed from its cluster, until ctx ends. A
// read such as XREAD BLOCK waits for this node to apply a write, and the node will never apply another one.
func (v *View) DismissBlockedWhenRemoved(ctx context.Context, closeClients CloseClients) {
	const period = 500 * time.Millisecond
	for tick.Wait(ctx, period) {
		if v.backend.Removed() {
			closeClients(func(s *session.Session) bool { return s.Shared.Blocked.Load() })
		}
	}
}
