package fault

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	pollTimeout  = 3 * time.Second  // for polling, which retries if a node hangs
	adminTimeout = 16 * time.Second // the server's own limit is 15 s
)

// Do sends one command on a new connection. An error reply is returned as an error.
func (n *Node) Do(args ...string) (respclient.Value, error) { return n.do(pollTimeout, args...) }

func (n *Node) do(limit time.Duration, args ...string) (respclient.Value, error) {
	nc, err := n.connect(limit)
	if err != nil {
		return respclient.Value{}, err
	}
	conn := respclient.NewConn(nc)
	defer conn.Close()
	conn.Timeout = limit
	checkAudit := n.expectAudit(nc.LocalAddr(), args)
	v, err := conn.Do(args...)
	if err == nil {
		checkAudit(v)
	}
	v, err = respclient.Check(v, err)
	if err != nil {
		err = fmt.Errorf("%s: %.200s: %w", n.ID, strings.Join(args, " "), err)
	}
	return v, err
}

// doAnywhere sends a command to one running node after another until one accepts it.
func (c *Cluster) doAnywhere(ctx context.Context, limit time.Duration, args ...string) error {
	err := errNoRunningNode
	for _, n := range c.Up() {
		if _, err = n.do(limit, args...); err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (n *Node) status() (*testcluster.Status, error) {
	v, err := n.Do("REDOUBT", "STATUS")
	if err != nil {
		return nil, err
	}
	return testcluster.ParseStatus(v.Str)
}

// raftInfo returns the fields of INFO raft.
func (n *Node) raftInfo() (map[string]string, error) {
	v, err := n.Do("INFO", "raft")
	return respclient.ParseInfo(v.Str), err
}

// leaderWait is how long a fault waits for a leader before it picks any node.
const leaderWait = 5 * time.Second

// Leader returns the node that claims leadership in the highest term, or nil if none does within leaderWait.
func (c *Cluster) Leader(ctx context.Context) *Node {
	var leader *Node
	_ = await(ctx, leaderWait, "a node leads", func() bool { // A timeout leaves leader nil.
		newest := uint64(0)
		for _, n := range c.Up() {
			r, err := n.raftInfo()
			term, _ := strconv.ParseUint(r["raft_term"], 10, 64) // 0 where it is missing
			if err == nil && r["raft_state"] == "leader" && term >= newest {
				leader, newest = n, term
			}
		}
		return leader != nil
	})
	return leader
}

// AwaitSettled waits until all nodes agree on the leader and see each other as reachable voters.
func (c *Cluster) AwaitSettled(ctx context.Context) error {
	if err := c.awaitVoters(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		n.passingFlags = nil
	}
	return nil
}

// awaitVoters is like AwaitSettled, but the nodes keep their passing flags.
func (c *Cluster) awaitVoters(ctx context.Context) error {
	return retry(ctx, AwaitTimeout, "the cluster is settled", c.checkSettled)
}

// checkSettled returns the reason why the cluster has not settled, or nil.
func (c *Cluster) checkSettled() error {
	nodes := c.Nodes()
	leader := ""
	for _, n := range nodes {
		st, err := n.status()
		if err != nil {
			return err
		}
		if leader == "" {
			leader = st.LeaderID
		}
		if leader == "" || st.LeaderID != leader {
			return fmt.Errorf("%s follows %q, others %q", n.ID, st.LeaderID, leader)
		}
		if err := checkMembers(st, nodes); err != nil {
			return fmt.Errorf("%s: %w", n.ID, err)
		}
	}
	return nil
}

func checkMembers(st *testcluster.Status, nodes []*Node) error {
	if len(st.Members) != len(nodes) {
		return fmt.Errorf("%d members, not %d", len(st.Members), len(nodes))
	}
	for _, m := range st.Members {
		leads := m.State == "leader" && m.ID == st.LeaderID
		if !m.Voter || !leads && m.State != "follower" {
			return fmt.Errorf("%s is %s, voter: %t", m.ID, m.State, m.Voter)
		}
		if m.OldCopy != "" || m.Parked != nil {
			return fmt.Errorf("%s: %s", m.ID, strings.Join(m.Problems, "; "))
		}
	}
	return nil
}

// CheckDigests waits until all nodes are at the same log index and compares their digests. The cluster must be idle.
func (c *Cluster) CheckDigests(ctx context.Context) error {
	var diverged error
	last := ""
	err := await(ctx, AwaitTimeout, "all nodes are at one index", func() bool {
		sums := make(map[int64]string)
		last = ""
		for _, n := range c.Nodes() {
			v, err := n.Do("REDOUBT", "DIGEST")
			if err != nil || len(v.Elems) != 2 {
				last += fmt.Sprintf(" %s: %v %v", n.ID, v, err)
				return false
			}
			index, sum := v.Elems[0].Int, v.Elems[1].Str
			last += fmt.Sprintf(" %s: %s at %d", n.ID, sum, index)
			if other, ok := sums[index]; ok && other != sum {
				diverged = fmt.Errorf("nodes differ:%s", last)
			}
			sums[index] = sum
		}
		return diverged != nil || len(sums) == 1
	})
	if err != nil {
		return fmt.Errorf("%w:%s", err, last)
	}
	return diverged
}
