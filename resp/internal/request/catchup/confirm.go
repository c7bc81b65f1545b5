package catchup

import (
	"context"
	"time"
)

// Confirm is Wait for a caller that must be sure. It reports whether a leader has confirmed that this node has applied
// all that was acknowledged before the call. Wait does not count a silent leader as being behind.
func (b *Barrier) Confirm(ctx context.Context) bool {
	timeout := time.NewTimer(waitMax)
	defer timeout.Stop()
	select {
	case <-b.join():
		return b.outcome() == caughtUp
	case <-timeout.C:
	case <-ctx.Done():
	case <-b.serving.Done():
	}
	return false
}
