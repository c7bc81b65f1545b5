package fault

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
)

// cloneMaster shrinks the cluster to one node, and clones that machine to get a replica, as one would with Redis. The
// clone must take no write, not even after a restart while its original is down. The operator then follows its advice.
func cloneMaster(ctx context.Context, f *Fault) (string, error) {
	c := f.c
	master := c.Nodes()[0]
	what := master.ID + " with --join"
	for _, n := range others(c.Nodes(), master) {
		if err := c.admin(ctx, "remove", n.ID); err != nil {
			return what, err
		}
		if err := c.retire(n); err != nil {
			return what, err
		}
	}
	twin, err := f.copyElsewhere(master)
	if err != nil {
		return what, err
	}
	twin.flags = []string{"--join", master.RespAddr}
	if f.r.IntN(2) == 0 {
		host, port, _ := net.SplitHostPort(master.RespAddr)
		what, twin.flags = master.ID+" with --replicaof", []string{"--replicaof", host + " " + port}
	}
	if err := twin.startAsClone(ctx); err != nil {
		return what, err
	}
	twin.Kill9()
	master.Kill9()
	if err := errors.Join(twin.startAsClone(ctx), master.Launch()); err != nil {
		return what, err
	}
	return what, c.adopt(ctx, twin)
}

// startAsClone starts a node, and sends it writes until it refuses them with the advice for a clone.
func (n *Node) startAsClone(ctx context.Context) error {
	if err := n.Launch(); err != nil {
		return err
	}
	var refusal error
	err := await(ctx, AwaitTimeout, "the clone says what it is", func() bool {
		_, refusal = n.Do("SET", n.c.fillerKey, "from a clone")
		return refusal == nil || strings.Contains(refusal.Error(), "to make it a replica")
	})
	switch {
	case refusal == nil:
		return finding(fmt.Errorf("the clone of %s has taken a write", n.ID))
	case err != nil:
		return finding(fmt.Errorf("%w: %w", err, refusal))
	}
	return nil
}

// adopt makes a clone a member, with an empty directory and an id of its own. Its other settings stay.
func (c *Cluster) adopt(ctx context.Context, twin *Node) error {
	if err := twin.wipe(); err != nil {
		return err
	}
	n := &Node{ID: twin.netns, c: c, zone: twin.zone, netns: twin.netns, ip: twin.ip, RespAddr: twin.RespAddr, RaftAddr: twin.RaftAddr}
	if err := n.provision(); err != nil {
		return err
	}
	n.flags = twin.flags
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	if err := n.Launch(); err != nil {
		return err
	}
	return n.awaitEntries(ctx)
}
