package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
)

// evaluateFeeds sets the status of the change feeds, and reports their slow consumers. Those are the cluster's problems
// and no member's, so that they hold up no rolling restart.
func evaluateFeeds(out *api.ClusterStatus, answers []*api.NodeStatus) {
	var from *api.NodeStatus
	for _, a := range answers {
		if a != nil && (from == nil || a.AppliedIndex > from.AppliedIndex) {
			from = a
		}
	}
	if from == nil {
		return
	}
	out.Feeds = from.Feeds
	for _, f := range out.Feeds {
		out.Problems = append(out.Problems, feedProblems(f)...)
	}
}

// feedProblems names only the worst group of each kind, because a feed may have hundreds.
func feedProblems(f changefeed.Status) (out []string) {
	var lost, reading []changefeed.GroupStatus
	slow := 0
	for _, g := range f.Groups {
		if g.Gap {
			lost = append(lost, g)
		} else {
			reading = append(reading, g)
		}
		if g.Slow {
			slow++
		}
	}
	if len(reading) > 0 && (slow > 0 || f.Refusing) {
		worst := slices.MaxFunc(reading, func(a, b changefeed.GroupStatus) int {
			return cmp.Or(cmp.Compare(a.BehindBytes, b.BehindBytes), cmp.Compare(a.BehindMillis, b.BehindMillis))
		})
		out = append(out, slowProblem(f, worst)+likewise(slow-1))
	}
	if len(lost) > 0 {
		out = append(out, fmt.Sprintf("group %s of feed %s has missed records, and gets %s: start its consumer again "+
			"with XGROUP SETID and FEED SCAN (docs/FEEDS.md), or remove it with XGROUP DESTROY%s",
			lost[0].Name, f.Name, changefeed.CodeGap, likewise(len(lost)-1)))
	}
	return out
}

func slowProblem(f changefeed.Status, g changefeed.GroupStatus) string {
	effect := ""
	switch {
	case f.Refusing:
		effect = ", so writes to the feed's keys get " + changefeed.CodeFull
	case f.Scanning:
		effect = ", and the feed's scan may be waiting for it"
	}
	return fmt.Sprintf("group %s of feed %s is far behind (%s of %s, %s)%s: check that its consumer reads and acknowledges, "+
		"give it more room with FEED ALTER, or remove it with XGROUP DESTROY", g.Name, f.Name,
		terminal.FormatBytes(g.BehindBytes), terminal.FormatBytes(f.MaxBytes),
		(time.Duration(g.BehindMillis) * time.Millisecond).Round(time.Second), effect)
}

func likewise(groups int) string {
	if groups <= 0 {
		return ""
	}
	return "; likewise " + terminal.Count(groups, "other group")
}
