package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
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
	out.Feeds = slices.Clone(from.Feeds)
	for i := range out.Feeds {
		f := &out.Feeds[i]
		f.Denied = deniedReaders(f.Name, answers)
		out.Problems = append(out.Problems, feedProblems(*f)...)
	}
}

// deniedReaders gathers the users whom any node has refused a feed. Each node knows only of its own clients.
func deniedReaders(feed string, answers []*api.NodeStatus) (users []string) {
	for _, a := range answers {
		if a == nil {
			continue
		}
		for _, f := range a.Feeds {
			if f.Name == feed {
				users = append(users, f.Denied...)
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// feedProblems names only the worst group of each kind, because a feed may have hundreds.
func feedProblems(f changefeed.Status) (out []string) {
	var lost, reading, full []changefeed.GroupStatus
	slow := 0
	for _, g := range f.Groups {
		if g.Gap {
			lost = append(lost, g)
		} else {
			reading = append(reading, g)
		}
		if g.Full && !g.Gap {
			full = append(full, g)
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
			"with XGROUP SETID and FEED SCAN (docs/build/FEEDS.md), or remove it with XGROUP DESTROY%s",
			lost[0].Name, f.Name, changefeed.CodeGap, likewise(len(lost)-1)))
	}
	if len(full) > 0 {
		out = append(out, fmt.Sprintf("group %s of feed %s has no room beside its %d pending entries, and gets %s: check that "+
			"its consumer acknowledges, remove unused consumers, or raise GROUPBYTES with FEED ALTER%s",
			full[0].Name, f.Name, full[0].Pending, changefeed.CodePending, likewise(len(full)-1)))
	}
	if len(f.Denied) > 0 {
		out = append(out, deniedProblem(f))
	}
	return out
}

func deniedProblem(f changefeed.Status) string {
	others := ""
	if len(f.Denied) > 1 {
		others = "; likewise " + terminal.Count(len(f.Denied)-1, "other user")
	}
	return fmt.Sprintf("user %s tries to read feed %s, and gets NOPERM: allow that user to read the feed's keys and their "+
		"values (docs/build/FEEDS.md), or stop its consumer%s", f.Denied[0], f.Name, others)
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
