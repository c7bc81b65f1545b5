package clusteradmin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/addresslist"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Change is Perform for an operation on a member. Its warnings say that the operation, or the stop that follows a
// drain, leaves the cluster short of voters, and which lists of addresses a removal leaves without a member.
//
// The warnings go by the status before the change, because a node that was just removed no longer reaches the others.
func Change(ctx context.Context, a *clusterclient.Admin, op, node string) (warnings []string, _ error) {
	before, err := a.AwaitLeader(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", op, err)
	}
	switch op {
	case cluster.OpDrain:
		warnings = []string{drainWarning(before, node)}
	case cluster.OpDemote:
		warnings = []string{shrinkWarning(before, node)}
	case cluster.OpRemove:
		warnings = append([]string{shrinkWarning(before, node)}, addresslist.Warnings(ctx, a, before, node)...)
	}
	if err := perform(ctx, a, op, node, before); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(warnings, func(text string) bool { return text == "" }), nil
}

// otherVoters returns the voters except one. Those that are down could not help to commit a write now.
func otherVoters(st *cluster.ClusterStatus, except string) (up, down []string) {
	for _, m := range st.Members {
		switch {
		case !m.Voter, m.ID == except:
		case m.CanVote() && m.Stuck == nil && !m.NeedsSnapshot:
			up = append(up, m.ID)
		default:
			down = append(down, m.ID)
		}
	}
	return up, down
}

// drainWarning says what a stop of the node would cost, if another voter is down or the node is needed anyway.
func drainWarning(st *cluster.ClusterStatus, node string) string {
	up, down := otherVoters(st, node)
	count := fmt.Sprintf("%s would be left, and a majority is %d", terminal.Count(len(up), "working voter"), st.Quorum)
	switch {
	case len(up) < st.Quorum:
		return fmt.Sprintf("to stop %s now would stop all writes: %s%s", node, count, nameDown(down))
	case len(down) > 0:
		return fmt.Sprintf("without %s, %s%s", node, count, nameDown(down))
	}
	return ""
}

// shrinkWarning says that the cluster tolerates no failure once the node has no vote.
func shrinkWarning(st *cluster.ClusterStatus, node string) string {
	up, down := otherVoters(st, node)
	voters := len(up) + len(down)
	quorum := voters/2 + 1
	switch {
	case len(up) > quorum:
		return ""
	case voters == 1 && len(up) == 1:
		return fmt.Sprintf("only one voter is left, %s. If it fails, writes stop, and the newest may be lost with its "+
			`disk; "redoubt cluster promote" or a new node adds a voter`, up[0])
	}
	return fmt.Sprintf("the cluster now tolerates no failure: %d of %d voters work, and writes need a majority of %d%s",
		len(up), voters, quorum, nameDown(down))
}

// nameDown ends a warning with the voters that are down.
func nameDown(down []string) string {
	if len(down) == 0 {
		return ""
	}
	return "; bring back " + strings.Join(down, " and ") + `, as "redoubt cluster status" advises`
}
