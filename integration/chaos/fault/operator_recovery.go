package fault

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// recoverBesideEmptyNodes loses the volumes of all nodes but one. While the survivor is stopped for its recovery, an
// empty node that it has called restarts with --bootstrap. That node must begin no cluster.
func recoverBesideEmptyNodes(ctx context.Context, f *Fault) (string, error) {
	c := f.c
	survivor, err := c.stopCommits(ctx, nil)
	if err != nil {
		return "", err
	}
	lost := others(c.Nodes(), survivor)
	first := lost[f.r.IntN(len(lost))]
	what := "from " + survivor.ID + ", while " + first.ID + " is empty and has --bootstrap"
	if err := inParallel(lost, func(n *Node) error { return errors.Join(n.wipe(), n.restart()) }); err != nil {
		return what, err
	}
	if err := first.awaitCall(ctx); err != nil {
		return what, err
	}
	survivor.Kill9()
	if err := first.restart("--bootstrap"); err != nil {
		return what, err
	}
	if err := first.awaitCall(ctx); err != nil {
		return what, err
	}
	f.pause(ctx, 3*time.Second)
	return what, c.recoverStopped(ctx, survivor)
}

// awaitCall waits until an empty node says that a cluster counts on it.
func (n *Node) awaitCall(ctx context.Context) error {
	return finding(await(ctx, AwaitTimeout, n.ID+" waits for its cluster", func() bool {
		v, err := n.Do("REDOUBT", "STATUS")
		return err == nil && strings.Contains(v.Str, `"called_by"`)
	}))
}

// recoverByMistake recovers a copy of a follower, at addresses that no client knows. Another follower restarts with the
// settings that a recovery leaves behind. It must stay in its cluster, which has a leader.
func recoverByMistake(ctx context.Context, f *Fault) (string, error) {
	c := f.c
	leader := c.Leader(ctx)
	followers := others(c.shuffled(f.r), leader)
	if leader == nil || len(followers) < 2 {
		return "", errors.New("no leader with two followers")
	}
	original, n := followers[0], followers[1]
	what := "of a copy of " + original.ID + ", which " + n.ID + " is told to join"
	twin, err := f.copyElsewhere(original)
	if err != nil {
		return what, err
	}
	if err := twin.command(ctx, "cluster", "recover", twin.dir, "--yes", "--no-archive", "--risk-two-clusters"); err != nil {
		return what, finding(err)
	}
	// In the cluster's archive the copy would begin a newer timeline, which the final check would take for the cluster's.
	twin.flags = []string{"--archive-url", ""}
	if err := twin.Launch(); err != nil {
		return what, err
	}
	if err := await(ctx, AwaitTimeout, "the copy leads", func() bool { return twin.hasRole("leader") }); err != nil {
		return what, finding(err)
	}

	n.Kill9()
	c.mu.Lock()
	n.flags = []string{"--rejoin", "--join", twin.RespAddr}
	c.mu.Unlock()
	f.onEnd(func() error { twin.Kill9(); return n.restart() })
	if err := n.Launch(); err != nil {
		return what, err
	}
	err = await(ctx, AwaitTimeout, n.ID+" follows its own leader", func() bool {
		leader := c.Leader(ctx)
		return leader != nil && n.isMember(leader)
	})
	return what, finding(err)
}

func (n *Node) hasRole(role string) bool {
	info, _ := n.raftInfo()
	return info["raft_state"] == role
}

// copyElsewhere returns a node that has a copy of the original's directory, and other addresses. It is not started, and
// goes away with the fault, unless the cluster has adopted it.
func (f *Fault) copyElsewhere(original *Node) (*Node, error) {
	c := f.c
	number := int(c.shards.created.Add(1))
	twin := &Node{ID: original.ID, c: c, netns: "n" + strconv.Itoa(number), flags: c.joinFlags(original), zone: original.zone}
	twin.dir = filepath.Join(c.o.Dir, twin.netns+".clone")
	var err error
	if twin.ip, twin.RespAddr, twin.RaftAddr, err = c.net.add(twin.netns, number); err != nil {
		return nil, fmt.Errorf("add the network of a copy: %w", err)
	}
	f.onEnd(func() error {
		if slices.ContainsFunc(c.Nodes(), func(n *Node) bool { return n.netns == twin.netns }) {
			return nil
		}
		return errors.Join(twin.wipe(), c.net.remove(twin.netns))
	})
	return twin, original.copyTo(twin.dir)
}
