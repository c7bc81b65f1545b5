package pitr

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// uploadWait is how long a write may take to reach the archive, with the default interval.
const uploadWait = 2 * time.Second

// live is what the cluster that is restored into adds to the archive's own account. The zero value says nothing.
type live struct {
	// isRestored is set if the extract is to be written into this cluster.
	isRestored bool
	// shards has the ids under which its Raft clusters are archived.
	shards []string
	// keyspace describes its keys, and is empty if it has none.
	keyspace string
	// clock tells the time by which it will expire the restored keys.
	clock backup.LogClock
	// unused is set if it has never held a key.
	unused bool
	// complete has, for each shard whose archive has every write, the last entry there.
	complete map[string]uint64
	// lacks has, for each shard whose archive is behind, the time of the first write that is missing there.
	lacks map[string]int64
}

// targetShards returns the cluster's shards, or only that of the node at a.Addr.
func targetShards(ctx context.Context, a *clusterclient.Admin, thisShard bool) (clusterclient.SlotMap, error) {
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	return slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return thisShard && !s.Asked }), err
}

// survey asks the cluster, or only the shard of the node at a.Addr.
func survey(ctx context.Context, a *clusterclient.Admin, thisShard bool) (live, clusterclient.SlotMap, error) {
	var l live
	shards, err := targetShards(ctx, a, thisShard)
	if err != nil {
		return l, nil, err
	}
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
// stopped uploading. If the target may be that recent, it first waits for the next upload.
func (l *live) awaitArchive(ctx context.Context, shards clusterclient.SlotMap, to archive.Target) {
	began := time.Now()
	end := began.Add(uploadWait)
	if to.Time != 0 {
		end = time.UnixMilli(min(to.Time, time.Now().UnixMilli())).Add(uploadWait)
	}
	l.lacks, l.complete = map[string]int64{}, map[string]uint64{}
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
		needed := applied
		if to.Before.Index != 0 && len(shards) == 1 { // A position says nothing of how far other shards must have come.
			needed = min(applied, float64(to.Before.Index))
		}
		for number("archive", "archive_to_index") < needed && time.Now().Before(end) && tick.Sleep(ctx, clusterclient.PollInterval) {
			terminal.Waiting(ctx, began, "the newest writes have not reached the archive yet")
		}
		if lag := number("archive", "archive_lag_seconds"); lag > 0 && behind() {
			l.lacks[l.shards[i]] = time.Now().UnixMilli() - int64(lag*1000)
		} else if last := number("archive", "archive_to_index"); last > 0 && (lag == 0 || !behind()) {
			l.complete[l.shards[i]] = uint64(last)
		}
	}
}

// checkUnused finds out whether the cluster has never held a key. To be empty is not enough: it may have been flushed.
func (l *live) checkUnused(ctx context.Context, shards clusterclient.SlotMap) {
	l.unused = l.keyspace == "" && len(shards) > 0 && !slices.ContainsFunc(shards, func(s *clusterclient.Shard) bool {
		leader, err := s.Admin.LeaderAddr(ctx)
		return err != nil || !backup.NeverHeldKeys(ctx, s.Admin, leader)
	})
}

// is reports whether c is the history of this cluster.
func (l *live) is(c *archive.Cluster) bool {
	return slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool { return slices.Contains(l.shards, s.ID) })
}

// isOtherThan reports whether the cluster has told its ids, and c has none of them.
func (l *live) isOtherThan(c *archive.Cluster) bool {
	return len(l.shards) > 0 && !slices.Contains(l.shards, "") && !l.is(c)
}

// isReplacement reports whether c is the history of this cluster, and has never had a key. After a disaster the new
// cluster has the settings of the old one, and so shares its archive. A cluster that was put back from an empty copy
// has its keys on another timeline.
func (l *live) isReplacement(c *archive.Cluster) bool {
	return l.unused && !slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool {
		return !slices.Contains(l.shards, s.ID) || len(s.Timelines) > 1
	})
}

// vouchesFor reports whether the running shard has said that the timeline has all of its writes.
func (l *live) vouchesFor(s *archive.Shard, t *archive.Timeline) bool {
	last, said := l.complete[s.ID]
	return said && t == s.Timelines[0] && t.End.Index >= last
}
