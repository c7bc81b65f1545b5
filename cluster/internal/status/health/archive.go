package health

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// evaluateArchive sets the archive's status, which is the leader's if that answers, and reports its problems. They are
// the cluster's and no member's, so that a bucket that is down holds up no rolling restart.
func evaluateArchive(out *api.ClusterStatus, answers []*api.NodeStatus) {
	var from *api.NodeStatus
	for _, a := range answers {
		if a != nil && a.Archive != nil && (from == nil || a.ID == out.LeaderID) {
			from = a
		}
	}
	if from == nil {
		return
	}
	status := *from.Archive
	status.Evidence.Unconfirmed = strings.Join(stillLooking(out, answers), ", ")
	out.Archive = &status
	if problem := from.Archive.Problem(); problem != "" {
		out.Problems = append(out.Problems, problem)
	}
	for _, a := range answers {
		if a == nil {
			continue
		}
		if m, _ := out.Member(a.ID); a.Archive == nil && !m.Witness {
			out.Problems = append(out.Problems, fmt.Sprintf(
				"node %s has no archive-url, so nothing is archived while it leads", a.ID))
		} else if a.Archive != nil && a.Archive.URL != from.Archive.URL {
			out.Problems = append(out.Problems, fmt.Sprintf(
				"nodes %s and %s have different values of archive-url", from.ID, a.ID))
		}
	}
}

// stillLooking returns the members that could lead, and do not know yet whether they see the leader's archive.
func stillLooking(out *api.ClusterStatus, answers []*api.NodeStatus) (ids []string) {
	for _, m := range out.Members {
		if a := answerOf(m.ID, answers); a != nil && a.Archive != nil && a.Archive.Evidence.Looking && !m.Witness {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
