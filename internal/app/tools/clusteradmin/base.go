package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// ArchivedBase is a base that a shard's leader has uploaded and read back.
type ArchivedBase struct {
	Shard string        `json:"shard"`
	URL   string        `json:"url"`
	Base  archive.Point `json:"base"`
}

// ArchiveBases has each shard take a base, one after the other, and waits until they count. After an error it returns
// those that do.
func ArchiveBases(ctx context.Context, a *clusterclient.Admin) (done []ArchivedBase, _ error) {
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return nil, err
	}
	for _, s := range shards {
		st, err := archiveBase(ctx, s.Admin)
		if err != nil && len(shards) > 1 {
			err = fmt.Errorf("shard %s: %w", s.Shard, err)
		}
		if err != nil {
			return done, err
		}
		done = append(done, ArchivedBase{slots.ShardID(st.ClusterID), st.Archive.URL, st.Archive.Evidence.Base})
	}
	return done, nil
}

// failingPatience is how long the archive may fail, or the leader refuse, before the wait is given up.
const failingPatience = 10 * time.Second

// archiveBase returns the leader's status once it has a base that began after the call. It asks each new leader again.
func archiveBase(ctx context.Context, a *clusterclient.Admin) (done *cluster.ClusterStatus, err error) {
	askedIn := uint64(0)
	loop := retry.Loop{Patience: failingPatience, Idempotent: true}
	err = loop.Run(ctx, func() error {
		addr, st, err := leaderStatus(ctx, a)
		switch {
		case err != nil:
		case st.Archive == nil:
			return errors.New("the cluster has no archive-url")
		case st.Term != askedIn:
			_, err = a.Do(ctx, addr, "REDOUBT", "ADMIN", clusterclient.OpArchiveBase)
			if err == nil {
				askedIn = st.Term
			}
		case !st.Archive.Evidence.BaseAsked:
			done = st
			return nil
		case st.Archive.Evidence.BaseError != "" || st.Archive.Error != "":
			err = fmt.Errorf("%s; the leader goes on trying", cmp.Or(st.Archive.Evidence.BaseError, st.Archive.Error))
		}
		if err == nil {
			loop.Advanced()
			err = errors.New("the base is not complete yet")
		}
		return retry.NotYet(err)
	})
	return done, err
}

// leaderStatus returns the leader's address, and the status as the leader itself gives it.
func leaderStatus(ctx context.Context, a *clusterclient.Admin) (string, *cluster.ClusterStatus, error) {
	addr, err := a.LeaderAddr(ctx)
	if err != nil {
		return "", nil, err
	}
	st, err := a.Status(ctx, addr)
	if err != nil {
		return "", nil, err
	}
	if leader, leads := st.Leader(); !leads || leader.ID != st.NodeID {
		return "", nil, errors.New("the leader keeps changing")
	}
	return addr, st, nil
}
