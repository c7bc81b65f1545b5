package backup

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// coverageTries is how often the backups of all shards are started. A slot that changes hands at that moment is in two
// of them or in none, which shows before any key is read.
const coverageTries = 50

// fetchShards writes one backup of all shards, taken from their leaders or followers.
func fetchShards(ctx context.Context, a *clusterclient.Admin, follower bool, to io.Writer) (backup.Meta, error) {
	for try := 1; ; try++ {
		meta, err := mergeShards(ctx, a, follower, to)
		if !errors.Is(err, backup.ErrCoverage) || try == coverageTries || !tick.Sleep(ctx, retryInterval) {
			return meta, err
		}
	}
}

func mergeShards(ctx context.Context, a *clusterclient.Admin, follower bool, to io.Writer) (backup.Meta, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return backup.Meta{}, err
	}
	// A shard without slots may be down without harm.
	shards = slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return s.Owned.Empty() })
	streams, parts := make([]*stream, len(shards)), make([]*fsm.BackupReader, len(shards))
	err = shards.Each(func(i int, s *clusterclient.Shard) (err error) {
		var addr string
		if follower {
			addr, err = bestFollower(ctx, s.Admin)
		} else {
			addr, err = s.Admin.LeaderAddr(ctx)
		}
		if err == nil {
			streams[i], err = dialStream(ctx, addr, a.Options)
		}
		return err
	})
	if err == nil {
		err = shards.Each(func(i int, _ *clusterclient.Shard) (err error) {
			parts[i], err = fsm.OpenBackup(streams[i])
			return streams[i].explain(err)
		})
	}
	if err != nil {
		return backup.Meta{}, err
	}
	return fsm.MergeBackups(to, parts)
}
