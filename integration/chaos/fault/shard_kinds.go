package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
)

// shardKinds strike the migration that Aim has found, or all shards at once.
var shardKinds = []*Kind{
	{Name: "kill9-both-leaders", needs: needsShards, inject: nodeFault(bothLeaders, kill, nil)},
	{Name: "kill9-everything", needs: needsShards, inject: nodeFault(everything, kill, nil)},
	{Name: "partition-shards", needs: needsShards | needsNetwork, inject: networkFault(betweenShards)},
	{Name: "power-cut-everything", MayStopNodes: true, needs: needsShards | needsPowerCut, inject: powerCut(everything)},
	{Name: "disk-full-target", needs: needsShards | needsSmallDisk, inject: targetDiskFull},
}

// bothLeaders selects the leaders of the source and the target, in that order.
func bothLeaders(ctx context.Context, c *Cluster, r *rand.Rand) ([]*Node, error) {
	source, sourceErr := theLeader(ctx, c.shards.aimed.source, r)
	target, targetErr := theLeader(ctx, c.shards.aimed.target, r)
	return append(source, target...), errors.Join(sourceErr, targetErr)
}

func everything(_ context.Context, c *Cluster, _ *rand.Rand) ([]*Node, error) {
	return c.shards.nodes(), nil
}

// betweenShards leaves each shard intact. It separates the two sides of a migration, in one direction or both, or one
// side from all other shards.
func betweenShards(ctx context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	leaders, err := bothLeaders(ctx, c, r)
	if err != nil {
		return "", nil, err
	}
	if leaders[0].c != c {
		slices.Reverse(leaders)
	}
	here, there := c.Nodes(), leaders[1].c.Nodes()
	if r.IntN(3) == 0 {
		there = slices.DeleteFunc(c.shards.nodes(), func(n *Node) bool { return n.c == c })
	}
	// The leaders come first, because adding all rules takes longer than a move.
	edges := append(cutBetween(leaders[:1], leaders[1:]), cutBetween(here, there)...)
	if r.IntN(3) == 0 {
		return ids(here) + " do not hear " + ids(there), slices.DeleteFunc(edges, func(e edge) bool { return e.at.c != c }), nil
	}
	return ids(here) + " from " + ids(there), edges, nil
}

// targetDiskFull fills so many of the target's disks that another leader does not help.
func targetDiskFull(ctx context.Context, f *Fault) (string, error) {
	f.c = f.c.shards.aimed.target
	return fillDisks(oneOf(aMajority, all))(ctx, f)
}
