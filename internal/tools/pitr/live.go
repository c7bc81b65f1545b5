package pitr

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// uploadWait is how long a write may take to reach the archive, with the default interval.
const uploadWait = 2 * time.Second

// live is what the cluster that is restored into adds to the archive's own account. The zero value says nothing.
type live struct {
	// shards has the ids under which its Raft clusters are archived.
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
		id := s.Shard
		if id == "" { // A user who may not ask for it only has to name the cluster.
			fields, _ := a.Info(ctx, a.Addr, "raft")
			id = slots.ShardID(fields["raft_cluster_id"])
		}
		l.shards = append(l.shards, id)
	}
	l.keyspace, err = shards.Keyspace(ctx)
	return l, shards, err
}

// awaitArchive records where the archive lacks writes, since it cannot tell by itself an idle cluster from one that has
// stopped uploading. If the target is that recent, it first waits for the next upload.
func (l *live) awaitArchive(ctx context.Context, shards clusterclient.SlotMap, to archive.Target) {
	end := time.Now().Add(uploadWait)
	if to != (archive.Target{}) {
		end = time.UnixMilli(min(to.Time, time.Now().UnixMilli())).Add(uploadWait)
	}
	l.lacks = map[string]int64{}
	for i, s := range shards {
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			continue
		}
		number := func(section, field string) float64 { // It is 0 without an archive, or the permission to ask.
			fields, _ := s.Admin.Info(ctx, leader, section)
			n, _ := strconv.ParseFloat(fields[field], 64)
			return n
		}
		applied := number("raft", "raft_applied_index") * number("archive", "archive_enabled")
		behind := func() bool { return number("archive", "archive_to_index") < applied }
		for behind() && time.Now().Before(end) && tick.Sleep(ctx, clusterclient.PollInterval) {
		}
		if lag := number("archive", "archive_lag_seconds"); lag > 0 && behind() {
			l.lacks[l.shards[i]] = time.Now().UnixMilli() - int64(lag*1000)
		}
	}
}

// isReplacement reports whether c is this cluster, which is empty and has no past at the target. After a disaster the
// new cluster has the settings of the old one, and so shares its archive.
func (l *live) isReplacement(c *archive.Cluster, to archive.Target) bool {
	return l.keyspace == "" && to.Before.Index == 0 && !slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool {
		return !slices.Contains(l.shards, s.ID) || to.Time != 0 && s.Runs[0].Began <= to.Time
	})
}
