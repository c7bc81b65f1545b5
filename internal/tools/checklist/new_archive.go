package checklist

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/clusteradmin"
)

// firstDrillWithin is how long a new archive may go without a drill. One of an empty cluster would prove little.
const firstDrillWithin = 24 * time.Hour

// isNew reports whether the archive has begun too recently for a drill to be due. An archive that reaches back as far
// as its retention may be of any age.
func isNew(a *cluster.ArchiveStatus, now time.Time) bool {
	limit := min(firstDrillWithin, cmp.Or(a.Settings.Retention, firstDrillWithin))
	return a.From.Time != 0 && now.Sub(time.UnixMilli(a.From.Time)) < limit
}

// awaitSurvey spends the patience that the cluster's health has left on archives that have not been looked at yet.
func awaitSurvey(ctx context.Context, a *clusterclient.Admin, health clusteradmin.Check) (*survey, error) {
	deadline := time.Now().Add(health.Patience)
	for {
		s, err := takeSurvey(ctx, a, health)
		health.Patience = time.Until(deadline)
		waits := err == nil && !slices.Contains(health.Except, finding.Archive) &&
			slices.ContainsFunc(s.shards, (*shard).archiveIsPending)
		if !waits || health.Patience <= 0 {
			return s, err
		}
		if !tick.Wait(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

// archiveIsPending reports whether the verdict on the archive is about to change by itself.
func (s *shard) archiveIsPending() bool {
	if s.status == nil || s.status.Archive == nil || s.status.Archive.Error != "" {
		return false
	}
	a := s.status.Archive
	return a.To.Index == 0 || a.Evidence.Unconfirmed != "" || a.Evidence.Searching
}

// checkPredecessor warns of a new cluster that may stand in the place of a lost one, and would pass without its data.
func checkPredecessor(a *cluster.ArchiveStatus, f *findings) {
	for _, note := range a.Notes {
		if id := a.Evidence.Predecessor; id != "" && strings.Contains(note, id) {
			f.add(Warning, "%s", note)
		}
	}
}

func checkSilentNodes(s *shard, f *findings) {
	for _, n := range s.nodes {
		if err := answered(n); err != nil && !n.Witness {
			f.subject = n.name
			f.add(Unknown, "%v", err)
		}
	}
}
