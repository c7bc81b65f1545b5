package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// ErrFinding marks an error of Begin that is the cluster's fault rather than the harness's.
var ErrFinding = errors.New("the cluster has not coped")

const (
	// A sync takes slowSyncMin to twice that: too long to serve clients, and too short to count as a hang.
	slowSyncMin = 1500 * time.Millisecond
	// resumeWithin is how long a cluster may take to get past the slow disk.
	resumeWithin = 25 * time.Second
)

// slowLeaderDisk slows the leader's disk, and requires that writes become fast again while it stays slow.
func slowLeaderDisk(ctx context.Context, f *Fault) (string, error) {
	delay := slowSyncMin + time.Duration(f.r.Int64N(int64(slowSyncMin)))
	option := fmt.Sprintf("delay_enter=%d", delay.Microseconds())
	wasSlow := slices.ContainsFunc(f.c.Nodes(), func(n *Node) bool {
		info, _ := n.raftInfo() // A node that does not answer is not known to be slow.
		return info["raft_disk_slow"] == "1"
	})
	what, err := syncFault(theLeader, func(*rand.Rand) string { return option })(ctx, f)
	if err != nil || f.mixed || wasSlow { // Another fault may have left no better leader (docs/adr/0045).
		return what, err
	}
	began := time.Now()
	err = retry(ctx, resumeWithin, "a write takes less than a sync of the slow disk", func() error {
		return f.c.doAnywhere(ctx, slowSyncMin*2/3, "SET", f.c.fillerKey, "x")
	})
	if err != nil {
		return what, fmt.Errorf("%w: %w", ErrFinding, err)
	}
	return fmt.Sprintf("%s; writes resumed after %s", what, time.Since(began).Round(100*time.Millisecond)), nil
}
