package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// Abandonment is an operator's decision to give up a cluster. Either an empty node stops waiting for that cluster, or
// its members stop for one that was recovered from it.
type Abandonment struct {
	ClusterID string
	// Successor is the id of the recovered cluster. It is empty for an empty node.
	Successor string
	// Nodes are the ones that will be told. Silent names the members that cannot be, because they do not answer.
	Nodes  []cluster.MemberStatus
	Silent []string

	admin *clusterclient.Admin
}

// PlanAbandonment checks that the node at a.Addr can give up a cluster. If it is a member of that cluster,
// successorAddr must be the client address of a later generation that has a leader. It changes nothing.
func PlanAbandonment(ctx context.Context, a *clusterclient.Admin, clusterID, successorAddr string) (*Abandonment, error) {
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return nil, err
	}
	plan := &Abandonment{ClusterID: clusterID, admin: a}
	switch empty := len(st.Members) == 0; {
	case empty && successorAddr != "":
		return nil, fmt.Errorf("node %s is in no cluster: start it with --join %s", st.NodeID, successorAddr)
	case empty:
		plan.Nodes = []cluster.MemberStatus{{ID: st.NodeID, RespAddr: a.Addr}}
		return plan, nil
	case st.ClusterID != clusterID:
		return nil, fmt.Errorf("node %s is in cluster %s, not in %s", st.NodeID, st.ClusterID, clusterID)
	case successorAddr == "":
		return nil, fmt.Errorf("node %s is a member of that cluster, and gives way only to one that was recovered from it: "+
			"name a node of that one with --for", st.NodeID)
	}
	successor, err := findSuccessor(ctx, a, successorAddr, clusterID)
	if err != nil {
		return nil, err
	}
	plan.Successor = successor.ClusterID
	plan.addMembers(st)
	others := slices.DeleteFunc(slices.Clone(plan.Nodes), func(m cluster.MemberStatus) bool { return m.ID == st.NodeID })
	if err := a.RefuseOtherNodes(ctx, st, others...); err != nil {
		return nil, err
	}
	// The survivor is silent there because it has left.
	plan.Silent = slices.DeleteFunc(plan.Silent, func(id string) bool { return id == successor.NodeID })
	return plan, nil
}

// findSuccessor returns the status of the cluster at addr, if that can take the place of the abandoned one.
func findSuccessor(ctx context.Context, a *clusterclient.Admin, addr, abandoned string) (*cluster.ClusterStatus, error) {
	st, err := a.Status(ctx, addr)
	if err != nil {
		return nil, err
	}
	if !cluster.Supersedes(st.ClusterID, abandoned) {
		return nil, fmt.Errorf("the node at %s is not in a cluster that was recovered from %s", addr, abandoned)
	}
	if _, led := st.Leader(); !led {
		return nil, fmt.Errorf("the recovered cluster at %s has no leader, so nothing would serve", addr)
	}
	return st, nil
}

// addMembers puts the leader first, so that the cluster takes no more writes while the others are told.
func (p *Abandonment) addMembers(st *cluster.ClusterStatus) {
	for _, m := range st.Members {
		if m.ID == st.NodeID {
			m.RespAddr = p.admin.Addr
		}
		switch {
		case m.State == cluster.StateUnreachable:
			p.Silent = append(p.Silent, m.ID)
		case m.ID == st.LeaderID:
			p.Nodes = slices.Insert(p.Nodes, 0, m)
		default:
			p.Nodes = append(p.Nodes, m)
		}
	}
}

// Run tells each node, and goes on after a failure.
func (p *Abandonment) Run(ctx context.Context) error {
	words := []string{"REDOUBT", "ADMIN", clusterclient.OpAbandon, p.ClusterID}
	if p.Successor != "" {
		words = append(words, p.Successor)
	}
	var errs []error
	for _, n := range p.Nodes {
		if _, err := p.admin.Do(ctx, n.RespAddr, words...); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.ID, err))
		}
	}
	return errors.Join(errs...)
}
