package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
)

// coverageTries is how often the backups of all shards are started. A slot that changes hands at that moment is in two
// of them or in none, which shows before any key is read.
const coverageTries = 50

// fetchShards writes one backup of all shards, taken from their leaders or followers.
func fetchShards(ctx context.Context, a *clusterclient.Admin, o Options, to io.Writer) (meta backup.Meta, err error) {
	loop := retry.Loop{Tries: coverageTries}
	err = loop.Run(ctx, func() (err error) {
		if meta, err = mergeShards(ctx, a, o, to); errors.Is(err, backup.ErrCoverage) {
			return retry.NotYet(err)
		}
		return retry.Final(err) // A part of the file may have been written.
	})
	return meta, err
}

var errShardsUnlisted = errors.New("REDOUBT SHARDS is not available, so other shards would be missed: give this user " +
	"+redoubt|shards, or copy only this node's keys with --this-shard")

func mergeShards(ctx context.Context, a *clusterclient.Admin, o Options, to io.Writer) (backup.Meta, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	// The caller knows that there are shards. They seem to be none to a user who may not ask for the status either.
	if clusterclient.IsUnavailable(err) || err == nil && !shards.Sharded() {
		err = errShardsUnlisted
	}
	if err != nil {
		return backup.Meta{}, err
	}
	// A shard without slots may be down without harm.
	shards = slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return s.Owned.Empty() })
	streams, parts := make([]*stream, len(shards)), make([]*fsm.BackupReader, len(shards))
	err = shards.Each(func(i int, s *clusterclient.Shard) (err error) {
		var addr string
		if o.Follower {
			addr, err = bestFollower(ctx, s.Admin)
		} else {
			addr, err = s.Admin.LeaderAddr(ctx)
		}
		if err == nil {
			seekProof(ctx, s.Admin, addr, o)
			streams[i], err = dialStream(ctx, addr, a.Options)
		}
		return err
	})
	if retry.MayPass(err) {
		err = fmt.Errorf("%w; with --this-shard and the address of one of its nodes, each shard can be copied by itself, "+
			"and with --lose-recent-writes also without a leader", err)
	}
	if err == nil {
		err = shards.Each(func(i int, _ *clusterclient.Shard) (err error) {
			if parts[i], err = fsm.OpenBackup(streams[i]); err != nil {
				return streams[i].explain(err)
			}
			if o.exports {
				parts[i].DropConfiguration()
			}
			return o.checkConfirmed(&parts[i].Meta)
		})
	}
	if err != nil {
		return backup.Meta{}, err
	}
	return fsm.MergeBackups(to, parts)
}
