package pitr

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// uploadWait is how long a restore waits for the cluster's latest writes to reach the archive.
const uploadWait = 3 * time.Second

// live is what the cluster that is restored into adds to the archive's own account. The zero value says nothing.
type live struct {
	shards []string
	// keyspace describes its keys, and is empty if it has none.
	keyspace string
	// lacks has, for each shard whose archive is behind, the time of the first write that is missing there.
	lacks map[string]int64
}

// survey asks the cluster, or only the shard of the node at a.Addr.
func survey(ctx context.Context, a *clusterclient.Admin, thisShard bool) (live, clusterclient.SlotMap, error) {
	var l live
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return l, nil, err
	}
	shards = slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return thisShard && !s.Asked })
	for _, s := range shards {
		l.shards = append(l.shards, s.Shard)
	}
	l.keyspace, err = shards.Keyspace(ctx)
	return l, shards, err
}

// awaitArchive waits a little for the archive to get all writes so far, and records where it has not. The archive
// alone cannot tell an idle cluster from one that has stopped uploading.
func (l *live) awaitArchive(ctx context.Context, shards clusterclient.SlotMap) {
	start := time.Now()
	l.lacks = map[string]int64{}
	for _, s := range shards {
		since := archivedUpTo(ctx, s.Admin)
		for since.Before(start) && start.Sub(since) < uploadWait && time.Since(start) < uploadWait &&
			tick.Sleep(ctx, clusterclient.PollInterval) {
			since = archivedUpTo(ctx, s.Admin)
		}
		if since.Before(start) {
			l.lacks[s.Shard] = since.UnixMilli()
		}
	}
}

// archivedUpTo returns the time of the oldest write that a shard's archive lacks, or the present if it reports none.
func archivedUpTo(ctx context.Context, a *clusterclient.Admin) time.Time {
	leader, err := a.LeaderAddr(ctx)
	if err != nil {
		return time.Now()
	}
	fields, _ := a.Info(ctx, leader, "archive")
	seconds, _ := strconv.ParseFloat(fields["archive_lag_seconds"], 64)
	return time.Now().Add(-time.Duration(seconds * float64(time.Second)))
}

// isReplacement reports whether c is this cluster, which is empty and has no past at the target. After a disaster the
// new cluster has the settings of the old one, and so shares its archive.
func (l *live) isReplacement(c *archive.Cluster, to archive.Target) bool {
	return l.keyspace == "" && to.Before.Index == 0 && !slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool {
		return !slices.Contains(l.shards, s.ID) || to.Time != 0 && s.Runs[0].Began <= to.Time
	})
}
