package fault

import (
	"context"
	"errors"
	"fmt"
)

// stuckKinds are the faults that leave a node running, and unable to do its job.
var stuckKinds = []*Kind{
	{Name: "stuck-follower", Alone: true, BeginTimeout: 2 * AwaitTimeout, needs: needsSmallDisk, inject: stuckFollower},
}

// stuckFollower fills a follower's disk, so that it hears its leader and takes no entries. Every node must then name
// it as stuck, and no longer count on it.
func stuckFollower(ctx context.Context, f *Fault) (string, error) {
	leader, err := f.c.leaderOrAny(ctx, f.r)
	if err != nil {
		return "", err
	}
	followers := others(f.c.shuffled(f.r), leader)
	if len(followers) < 2 {
		return "", errors.New("the others would have no majority")
	}
	victim := followers[0]
	f.onEnd(victim.disk.Free)
	if err := victim.disk.Fill(); err != nil {
		return victim.ID, err
	}
	err = retry(ctx, AwaitTimeout, "all nodes call "+victim.ID+" stuck", func() error {
		if err := f.c.doAnywhere(ctx, pollTimeout, "SET", f.c.fillerKey, "x"); err != nil {
			return err
		}
		return inParallel(f.c.Nodes(), func(n *Node) error { return n.callsStuck(victim.ID) })
	})
	if err != nil {
		return victim.ID, fmt.Errorf("%w: %w", ErrFinding, err)
	}
	return victim.ID, nil
}

// callsStuck returns nil if the node's status calls a member stuck, and leaves it out of the failures that it
// tolerates.
func (n *Node) callsStuck(id string) error {
	st, err := n.status()
	if err != nil {
		return err
	}
	if m, _ := st.Member(id); m.Stuck == nil || st.CanLose >= len(st.Members)-st.Quorum {
		return fmt.Errorf("%s tolerates %d failures, and says %q", n.ID, st.CanLose, m.Problems)
	}
	return nil
}
