package clusteradmin

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/addresslist"
)

// Removal says what would remain of a cluster without one of its members.
type Removal struct {
	Node  string `json:"node"`
	Leads bool   `json:"leads"`
	// Voters would remain, of which Reachable answer now and are not stuck, and Quorum are a majority.
	Voters    int `json:"voters"`
	Reachable int `json:"reachable"`
	Quorum    int `json:"quorum"`
	// CanLose is how many more voters could then fail before writes are refused.
	CanLose int `json:"can_lose"`
	// Warnings name each proxy's --nodes and each member's join that would lead to no other member.
	Warnings []string `json:"warnings,omitempty"`
}

// PlanRemoval predicts a removal from the leader's status, and fails if the leader would refuse it. It changes nothing.
// The leader makes its own checks when it is asked to remove the node, so a prediction promises nothing.
func PlanRemoval(ctx context.Context, a *clusterclient.Admin, id string) (*Removal, error) {
	leader, err := a.LeaderAddr(ctx)
	if err != nil {
		return nil, err
	}
	st, err := a.Status(ctx, leader)
	if err != nil {
		return nil, err
	}
	r, err := planRemoval(st, id)
	if err == nil {
		r.Warnings = addresslist.Warnings(ctx, a, st, id)
	}
	return r, err
}

func planRemoval(st *cluster.ClusterStatus, id string) (*Removal, error) {
	leaving, found := st.Member(id)
	if !found {
		return nil, fmt.Errorf("no such node: %s", id)
	}
	r := &Removal{Node: id, Leads: id == st.LeaderID}
	var serving, votes int
	for _, m := range st.Members {
		if !m.Voter || m.ID == id {
			continue
		}
		r.Voters++
		if m.State != cluster.StateUnreachable && m.Stuck == nil {
			r.Reachable++
		}
		if m.CanVote() {
			votes++
		}
		if !m.Witness {
			serving++
		}
	}
	r.Quorum = r.Voters/2 + 1
	r.CanLose = max(0, votes-r.Quorum)
	switch {
	case !leaving.Voter: // The majority stays what it is.
	case r.Voters == 0:
		return nil, fmt.Errorf("node %s is the last voter", id)
	case serving == 0 && !leaving.Witness:
		return nil, fmt.Errorf("without node %s only witnesses would vote, and no node could serve clients", id)
	case r.Reachable < r.Quorum:
		return nil, fmt.Errorf("without node %s only %d of %d voters would be reachable, which is not a majority",
			id, r.Reachable, r.Voters)
	}
	return r, nil
}
