package health

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// evaluateMisplaced names the members whose data directory a restart would not find. It runs after evaluateHealth,
// whose advice to start nodes would destroy the only copy of the data if these members have it.
func evaluateMisplaced(out *api.ClusterStatus, answers []*api.NodeStatus) {
	var newest *api.MemberStatus // the member with the most data among those that have stopped
	for i := range out.Members {
		m := &out.Members[i]
		at := slices.IndexFunc(answers, func(a *api.NodeStatus) bool { return a != nil && a.ID == m.ID })
		if at < 0 || answers[at].Misplaced == "" {
			continue
		}
		m.Misplaced = answers[at].Misplaced
		if m.State != nodestate.Failed {
			m.Problems = append(m.Problems, m.Misplaced+"; the node works, but would start without its data: "+
				"move the directory back, or change its dir setting before you restart it")
			continue
		}
		m.Problems = []string{m.Misplaced + "; the node neither votes nor acknowledges, and keeps its data in memory: " +
			"see docs/operate/DISASTER.md before you restart it"}
		hasMore := newest == nil || m.AppliedIndex > newest.AppliedIndex
		if hasMore && !m.Witness {
			newest = m
		}
	}
	hasLeader := slices.ContainsFunc(out.Members, func(m api.MemberStatus) bool { return m.State == nodestate.Leader })
	if newest != nil && !hasLeader {
		out.Problems = slices.Insert(out.Problems, 0, fmt.Sprintf("acknowledged writes may be in memory only: "+
			"stop no node before you have run redoubt backup --this-shard --lose-recent-writes --addr %s -o FILE",
			terminal.ShellQuote(newest.RespAddr)))
	}
}
