package checklist

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// firstDrillWithin is how long a new archive may go without a drill. One of an empty cluster would prove little.
const firstDrillWithin = 24 * time.Hour

// isNew reports whether the archive has begun too recently for a drill to be due. An archive that reaches back as far
// as its retention may be of any age.
func isNew(a *cluster.ArchiveStatus, now time.Time) bool {
	limit := min(firstDrillWithin, cmp.Or(a.Settings.Retention, firstDrillWithin))
	return a.From.Time != 0 && now.Sub(time.UnixMilli(a.From.Time)) < limit
}

// surveyPause lies between two surveys, each of which costs a listing of the archive.
const surveyPause = 2 * time.Second

// awaitSurvey spends the patience that the cluster's health has left on archives that do not pass yet.
func awaitSurvey(ctx context.Context, a *clusterclient.Admin, health clusteradmin.Check) (*survey, error) {
	deadline := time.Now().Add(health.Patience)
	judgesArchive, judgesDrill := !slices.Contains(health.Except, finding.Archive), !slices.Contains(health.Except, "drill")
	listed := listings{byCluster: make(map[string]listing)}
	for {
		if judgesArchive || judgesDrill {
			listed.renew(ctx, a, time.Until(deadline))
		}
		health.Patience = max(time.Until(deadline), 0)
		s, err := takeSurvey(ctx, a, health)
		if err != nil {
			return nil, err
		}
		listed.addTo(s)
		waits := slices.ContainsFunc(s.shards, func(each *shard) bool {
			return judgesArchive && each.waitsFor(finding.Archive, checkArchive) || judgesDrill && each.waitsFor("drill", checkListing)
		})
		if !waits || time.Until(deadline) <= 0 {
			return s, nil
		}
		if !tick.Wait(ctx, surveyPause) {
			return nil, ctx.Err()
		}
	}
}

// waitsFor reports whether the shard has an archive, and a check of it or a node's finding on the topic blocks. That
// may end by itself, because the nodes take some seconds to notice a repair.
func (s *shard) waitsFor(topic string, checkOne func(*shard, *findings)) bool {
	if s.status == nil || s.status.Archive == nil {
		return false
	}
	f := &findings{worst: OK}
	checkOne(s, f)
	addNodeFindings(&survey{shards: []*shard{s}}, topic, f)
	return f.worst.Blocks()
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
