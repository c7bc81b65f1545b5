package checklist

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// A listing is awaited for listingPatienceMin even by a check that has no patience.
	listingPatienceMin = 30 * time.Second
	listingPoll        = 100 * time.Millisecond
)

// listing is the outcome of asking a leader to list its archive. By itself a leader does so only every few minutes, and
// meanwhile knows neither of objects that have vanished nor of new drills.
type listing struct {
	// err is nil once the leader's status rests on a listing that began after the request.
	err error
	// refused is set if the user may not ask.
	refused bool
	// lostUntil is the newest moment that the leader had offered, if the listing has shown all its moments to be gone.
	lostUntil int64
}

// listings has the outcomes by the id of the Raft cluster.
type listings struct {
	mu        sync.Mutex
	byCluster map[string]listing
	// err is why a shard may have no outcome.
	err error
}

// renew has the leaders of all shards list their archives. A loss that an earlier call has seen is remembered.
func (l *listings) renew(ctx context.Context, a *clusterclient.Admin, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, max(patience, listingPatienceMin))
	defer cancel()
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	l.err = err
	var wg sync.WaitGroup
	for _, s := range shards {
		wg.Go(func() {
			st, err := s.Admin.QuickStatus(ctx, s.Admin.Addr)
			if err == nil && st.Archive != nil {
				l.record(st.ClusterID, awaitListing(ctx, s.Admin, st))
			}
		})
	}
	wg.Wait()
}

func (l *listings) record(clusterID string, outcome listing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	outcome.lostUntil = cmp.Or(outcome.lostUntil, l.byCluster[clusterID].lostUntil)
	l.byCluster[clusterID] = outcome
}

// addTo gives each shard of a survey its outcome.
func (l *listings) addTo(s *survey) {
	for _, each := range s.shards {
		if each.status == nil {
			continue
		}
		outcome, asked := l.byCluster[each.status.ClusterID]
		if !asked {
			outcome.err = cmp.Or(l.err, errSilent)
		}
		each.listing = outcome
	}
}

func awaitListing(ctx context.Context, a *clusterclient.Admin, before *cluster.ClusterStatus) listing {
	leader, led := before.Leader()
	if !led {
		return listing{err: errors.New("no node leads")}
	}
	if err := a.VerifyMember(ctx, before, leader); err != nil {
		return listing{err: err}
	}
	if _, err := a.Inspect(ctx, leader.RespAddr, "REDOUBT", "ADMIN", clusterclient.OpArchiveList); err != nil {
		_, refused := errors.AsType[*clusterclient.Refusal](err)
		return listing{err: err, refused: refused}
	}
	for tick.Wait(ctx, listingPoll) {
		st, err := a.QuickStatus(ctx, leader.RespAddr)
		switch {
		case err != nil:
			return listing{err: err}
		case st.Term != before.Term || st.LeaderID != leader.ID || st.Archive == nil:
			return listing{err: errors.New("the leader has changed")}
		case !st.Archive.Evidence.ListingAsked:
			return listing{lostUntil: lostUntil(before.Archive, st.Archive)}
		case st.Archive.Error != "":
			return listing{err: errors.New(st.Archive.Error)}
		}
	}
	return listing{err: errors.New("it takes long")}
}

func lostUntil(before, after *cluster.ArchiveStatus) int64 {
	if after.To.Index == 0 || after.From.Index > before.To.Index {
		return before.To.Time
	}
	return 0
}

// checkListing says so if what the leader reports of its archive may be older than this check.
func checkListing(s *shard, f *findings) {
	switch l := s.listing; {
	case l.refused:
		f.add(Warning, "the leader refuses to list the archive now, so this item may be minutes out of date: %v", l.err)
	case l.err != nil:
		f.add(Unknown, "the leader has not listed the archive for this check: %v; --patience waits for that", l.err)
	}
}
