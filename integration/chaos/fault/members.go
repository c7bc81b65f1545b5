package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// grow starts another node and waits until it votes.
func (c *Cluster) grow(ctx context.Context) (*Node, error) {
	n, err := c.add()
	if err != nil {
		return nil, err
	}
	return n, await(ctx, AwaitTimeout, n.ID+" votes", func() bool {
		st, err := n.status()
		if err != nil {
			return false
		}
		m, ok := st.Member(n.ID)
		return ok && m.Voter
	})
}

// substitute starts a node with a new ID and an empty disk at the addresses of old, which remains a member until
// Restore removes it.
func (c *Cluster) substitute(old *Node) (*Node, error) {
	if err := c.destroy(old); err != nil {
		return nil, err
	}
	id := "n" + strconv.Itoa(int(c.shards.created.Add(1)))
	n := &Node{ID: id, c: c, zone: old.zone, netns: old.netns, ip: old.ip, RespAddr: old.RespAddr, RaftAddr: old.RaftAddr}
	if err := n.provision(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	return n, n.Launch()
}

// moveTo replaces the stopped node n with a copy at the addresses of other. Holders of n keep seeing a dead node.
func (c *Cluster) moveTo(n, other *Node) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := *n
	moved.netns, moved.ip, moved.RespAddr, moved.RaftAddr = other.netns, other.ip, other.RespAddr, other.RaftAddr
	c.nodes = slices.Clone(c.nodes)
	c.nodes[slices.Index(c.nodes, n)] = &moved
	return &moved
}

func (c *Cluster) replace(ctx context.Context, old *Node) (string, error) {
	n, err := c.grow(ctx)
	if err != nil {
		return "replace", err
	}
	what := old.ID + " replaced by " + n.ID
	if err := c.admin(ctx, "remove", old.ID); err != nil {
		return what, err
	}
	return what, c.retire(old)
}

// admin runs a REDOUBT ADMIN operation on any node, retrying across leader changes.
func (c *Cluster) admin(ctx context.Context, op, id string) error {
	return retry(ctx, AwaitTimeout, op+" "+id, func() error {
		return c.doAnywhere(ctx, adminTimeout, "REDOUBT", "ADMIN", op, id)
	})
}

// Restore returns the cluster to its initial size, with all nodes voting.
func (c *Cluster) Restore(ctx context.Context) error {
	return retry(ctx, AwaitTimeout, "the membership is restored", func() error {
		done, err := c.restoreStep(ctx)
		if !done && err == nil {
			return errors.New("more changes are needed")
		}
		return err
	})
}

// restoreStep makes at most one membership change. It reports done once none is needed.
func (c *Cluster) restoreStep(ctx context.Context) (done bool, err error) {
	leader := c.Leader(ctx)
	if leader == nil {
		return false, errors.New("no leader")
	}
	st, err := leader.status()
	if err != nil {
		return false, err
	}
	nodes := c.Nodes()
	for _, n := range nodes {
		if _, ok := st.Member(n.ID); ok {
			continue
		}
		if r, err := n.raftInfo(); err == nil && r["raft_state"] == "removed" {
			return false, c.retire(n)
		}
		return false, fmt.Errorf("%s is not a member yet", n.ID)
	}
	for _, m := range st.Members {
		switch {
		case !slices.ContainsFunc(nodes, func(n *Node) bool { return n.ID == m.ID }):
			return false, c.admin(ctx, "remove", m.ID)
		case m.Standby:
			return false, c.admin(ctx, "promote", m.ID)
		case !m.Voter:
			return false, fmt.Errorf("%s does not vote yet", m.ID)
		}
	}
	switch {
	case len(nodes) < c.o.Nodes:
		_, err = c.grow(ctx)
		return false, err
	case len(nodes) > c.o.Nodes:
		n := nodes[len(nodes)-1]
		return false, errors.Join(c.admin(ctx, "remove", n.ID), c.retire(n))
	}
	return true, nil
}
