package clusterclient

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
)

// Twins are two processes of one member, which run on copies of its data directory, as after a machine was cloned. They
// have one cluster id, so Raft takes them for one node. If each has a leader on its side, there are two clusters.
//
// One look at two addresses proves nothing, because the member may have restarted between the two answers. So both are
// asked again. If each shows the same process as before, then both processes were running between the two rounds.

// runner is a member's data directory. The instance is empty if the node does not tell it.
type runner struct {
	id, instance string
	// byInfo keeps the answers to INFO apart from statuses, which describe the same process in other terms.
	byInfo bool
}

// process tells the processes of a runner apart. A status has the first two fields, and INFO the last.
type process struct {
	startedMillis int64
	raftAddr      string
	runID         string
}

// processesOf returns the processes that have answered for a status.
func processesOf(st *cluster.ClusterStatus) map[runner]process {
	all := make(map[runner]process)
	for _, m := range st.Members {
		if m.State != cluster.StateUnreachable {
			all[runner{id: m.ID, instance: m.Instance}] = process{startedMillis: m.StartedMillis, raftAddr: m.RaftAddr}
		}
	}
	return all
}

// leaderHasTwinIn reports whether the leader that s shows has another process in the cluster that other shows.
func (s sighting) leaderHasTwinIn(other sighting) bool {
	if s.leader.id == "" || other.leader.id == "" || s.clusterID != other.clusterID {
		return false
	}
	theirs, runs := other.processes[s.leader]
	return runs && theirs != s.processes[s.leader]
}

// RefuseTwins returns ErrTwoClusters if two addresses are seen to lead to twins that both have a leader.
func (a *Admin) RefuseTwins(ctx context.Context, addr, other string) error {
	one, two := a.look(ctx, addr), a.look(ctx, other)
	one.asker, two.asker = a, a
	return proveTwins(ctx, one, two)
}

// proveTwins returns ErrTwoClusters if the leader of one sighting has a twin in the other, and a second look agrees.
func proveTwins(ctx context.Context, one, two sighting) error {
	if !one.leaderHasTwinIn(two) {
		return nil
	}
	for _, before := range []sighting{one, two} {
		now := before.asker.look(ctx, before.addr)
		if now.leader != before.leader || now.processes[one.leader] != before.processes[one.leader] {
			return nil
		}
	}
	return fmt.Errorf("%w: %s and %s lead to two processes of node %s, which run on copies of one data directory, and "+
		"each side takes writes that the other lacks (see docs/operate/DISASTER.md)",
		ErrTwoClusters, one.addr, two.addr, one.leader.id)
}

// twins returns the error for the first twins of the list, and the nodes that are on another side than the chosen one.
func (c *choice) twins(ctx context.Context, chosen sighting) (otherSide []sighting, err error) {
	for _, one := range c.seen {
		for _, two := range c.seen {
			if err := proveTwins(ctx, one, two); err != nil {
				return slices.DeleteFunc(slices.Clone(c.seen), func(s sighting) bool { return !chosen.leaderHasTwinIn(s) }), err
			}
		}
	}
	return nil, nil
}
