package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// heirWait is how long the survivors of a disaster may take to receive what was committed.
const heirWait = 3 * time.Second

// stopCommits kills all voters but the leader, and returns the leader once it and the heirs have every committed entry.
// A recovery from one of them then loses no acknowledged write.
func (c *Cluster) stopCommits(ctx context.Context, heirs []*Node) (*Node, error) {
	leader := c.Leader(ctx)
	if leader == nil {
		return nil, errors.New("no leader")
	}
	term := leader.number("raft_term")
	doomed := slices.DeleteFunc(others(c.Nodes(), leader), func(n *Node) bool { return slices.Contains(heirs, n) })
	_ = inParallel(doomed, kill) // kill does not fail
	time.Sleep(awayFor)          // The last answers arrive, and the leader's own disk catches up.
	committed := leader.number("raft_commit_index")
	if committed == 0 || leader.number("raft_term") != term {
		return nil, fmt.Errorf("%s has not stayed the leader", leader.ID)
	}
	return leader, await(ctx, heirWait, "the heirs have all that was committed", func() bool {
		return !slices.ContainsFunc(heirs, func(n *Node) bool { return n.number("raft_last_index") < committed })
	})
}

// recoverFromOne loses all nodes but one, and recovers the cluster from that.
func recoverFromOne(ctx context.Context, f *Fault) (string, error) {
	c := f.c
	survivor, err := c.stopCommits(ctx, nil)
	if err != nil {
		return "", err
	}
	what := "from " + survivor.ID
	survivor.Kill9()
	if err := c.recoverStopped(ctx, survivor); err != nil {
		return what, err
	}
	returned, err := f.bringBack(ctx, others(c.Nodes(), survivor))
	return what + returned, err
}

// recoverStopped recovers the cluster from a stopped node, starts that, and waits until it leads.
func (c *Cluster) recoverStopped(ctx context.Context, survivor *Node) error {
	c.recovered = true
	if err := survivor.command(ctx, "cluster", "recover", survivor.dir, "--yes", "--no-archive"); err != nil {
		return finding(err)
	}
	if err := survivor.Launch(); err != nil {
		return err
	}
	return finding(await(ctx, AwaitTimeout, "the survivor leads", func() bool { return c.Leader(ctx) == survivor }))
}

// bringBack starts the nodes that a recovery has left out, with or without their disks, as the manual says. Some are
// first started without --rejoin. It returns a suffix for the move's description.
func (f *Fault) bringBack(ctx context.Context, nodes []*Node) (string, error) {
	var errs []error
	how, diskless := "; "+ids(nodes)+" return with their disks", f.r.IntN(2) == 0
	if diskless {
		how = "; " + ids(nodes) + " return empty"
		errs = append(errs, inParallel(nodes, (*Node).wipe))
	}
	if f.r.IntN(2) == 0 {
		how += ", at first without --rejoin"
		errs = append(errs, inParallel(nodes, func(n *Node) error { return n.restart() }))
		f.pause(ctx, 3*time.Second)
	}
	errs = append(errs, inParallel(nodes, func(n *Node) error { return n.restart("--rejoin") }))
	return how, errors.Join(errs...)
}

// site is a zone of standbys in every shard.
type site struct {
	zone  string
	nodes map[*Cluster][]*Node
}

// addSite adds a far site, and waits until it has caught up. Restore shrinks the shards again.
func (s *Shards) addSite(ctx context.Context) (site, error) {
	far := site{zone: "far" + strconv.Itoa(int(s.created.Load())), nodes: map[*Cluster][]*Node{}}
	size := 3
	if s.sharded() {
		size = 1 // One host has to run them all.
	}
	for _, c := range s.clusters {
		for range size {
			n, err := c.addIn(far.zone, "--standby")
			if err != nil {
				return far, err
			}
			far.nodes[c] = append(far.nodes[c], n)
		}
	}
	return far, s.each(ctx, func(c *Cluster, ctx context.Context) error {
		return await(ctx, AwaitTimeout, "the far site has caught up", func() bool {
			leader := c.Leader(ctx)
			if leader == nil {
				return false
			}
			applied := leader.number("raft_applied_index")
			return !slices.ContainsFunc(far.nodes[c], func(n *Node) bool {
				return !n.isMember(leader) || n.number("raft_applied_index") < applied
			})
		})
	})
}

// switchZone moves the cluster to a new site. A switch that is interrupted is repeated.
func switchZone(ctx context.Context, f *Fault) (string, error) {
	far, err := f.c.shards.addSite(ctx)
	if err != nil {
		return far.zone, err
	}
	n := far.nodes[f.c][0]
	switched := make(chan error, 1)
	go func() {
		switched <- retry(ctx, AwaitTimeout, "the zone is switched", func() error {
			return n.command(ctx, "cluster", "switch-zone", far.zone, "--yes", "--addr", n.RespAddr)
		})
	}()
	meddled, err := f.meddle(ctx, n)
	return "to " + far.zone + meddled, errors.Join(err, finding(<-switched))
}

// recoverZone loses the site of the voters, lets a far one take over, and brings the old one back.
func recoverZone(ctx context.Context, f *Fault) (string, error) {
	s := f.c.shards
	far, err := s.addSite(ctx)
	what := far.zone + " takes over"
	if err != nil {
		return what, err
	}
	err = s.each(ctx, func(c *Cluster, ctx context.Context) error {
		_, err := c.stopCommits(ctx, far.nodes[c])
		return err
	})
	if err != nil {
		return what, err
	}
	lost := slices.DeleteFunc(s.nodes(), func(n *Node) bool { return n.zone == far.zone })
	_ = inParallel(lost, kill) // kill does not fail
	for _, c := range s.clusters {
		c.recovered = true
	}
	n := far.nodes[f.c][0]
	// The command refuses while a standby still believes in its leader.
	err = retry(ctx, AwaitTimeout, "the zone is recovered", func() error {
		return n.command(ctx, "cluster", "recover", "--zone", far.zone, "--yes", "--addr", n.RespAddr,
			"--lose-slots", "--lose-writes-behind-gap")
	})
	if err != nil {
		return what, finding(err)
	}
	f.pause(ctx, 3*time.Second)
	returned, err := f.bringBack(ctx, lost)
	return what + returned, err
}
