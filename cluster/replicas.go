package cluster

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster/internal/status/followers"
)

// Replica is what the leader knows of a follower.
type Replica = followers.Replica

// ProbeReplicas probes the other members in the background, so that Replicas is current on a follower.
func (n *Node) ProbeReplicas() { n.probes.Refresh(n.view.Servers()) }

// Replicas lists every member but this node. Offsets and lags are known on the leader, and elsewhere after
// ProbeReplicas.
func (n *Node) Replicas() []Replica { return n.replicas.List() }

// WaitReplicas waits until want followers have the entry at index, or until ctx ends, and returns how many have it. For
// index 0 it counts the followers that respond.
func (n *Node) WaitReplicas(ctx context.Context, index uint64, want int) int {
	if n.replicas.Count(index) < want {
		n.replication.Hurry()
	}
	return n.replicas.Wait(ctx, index, want)
}
