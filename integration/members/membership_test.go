package members

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func join(t *testing.T, c *testcluster.Cluster, by *testcluster.Node, voters int) *testcluster.Node {
	t.Helper()
	start := time.Now()
	n := c.Join(by)
	c.AwaitVoters(voters)
	t.Logf("%s is a voter %s after its start", n.ID, time.Since(start))
	return n
}

// TestGrowAndShrink takes a cluster from three nodes to five, through the loss of two, and back to three.
//
//test:core
func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2, Pause: time.Millisecond})
	load.AwaitAcks(pace.Scaled(100))
	join(t, c, c.Followers()[0], 4) // through a follower
	join(t, c, c.Followers()[1], 5)
	small := load.Stop() // its clients know the first three nodes only
	load = pace.StartLoad(c, testcluster.LoadOptions{Writers: 2, Pause: time.Millisecond})
	load.AwaitAcks(pace.Scaled(100))

	lost := []*testcluster.Node{c.Leader(), c.Followers()[0]}
	moment := time.Now()
	for _, n := range lost {
		n.Kill9()
	}
	t.Logf("two of five killed, the leader among them: writes again after %s", load.AwaitAckAfter(moment, lost[0].RespAddr))
	load.AwaitAcks(pace.Scaled(100))
	for _, n := range lost {
		n.Restart()
	}
	c.AwaitVoters(5)

	record := load.Stop()
	t.Log(record)
	term := testnode.MustStatus(t, c.Leader()).Term

	follower := c.Followers()[0]
	operator.MustCluster(t, c.Leader(), "remove", follower.ID)
	c.Await("the removed follower knows", func() bool { return follower.State() == "removed" })
	if role := follower.Info("replication", "role"); role != "slave" {
		t.Errorf("role of a removed node: %q", role)
	}
	follower.Term()
	c.AwaitVoters(4)
	if now := testnode.MustStatus(t, c.Leader()).Term; now != term {
		t.Errorf("the removal of a follower raised the term from %d to %d", term, now)
	}

	lead := c.Leader()
	operator.MustCluster(t, lead, "remove", lead.ID)
	c.Await("the removed leader knows", func() bool { return lead.State() == "removed" })
	if _, err := lead.Try("SET", "k", "v"); err == nil {
		t.Error("a removed node took a write")
	}
	term = testnode.MustStatus(t, c.Leader()).Term
	lead.Kill9()
	lead.Restart() // the removal is persistent, so the node must not disturb the others
	c.Await("the removed leader knows still", func() bool { return lead.State() == "removed" })
	if now := testnode.MustStatus(t, c.Leader()).Term; now != term {
		t.Errorf("the restart of a removed node raised the term from %d to %d", term, now)
	}
	lead.Term()
	c.AwaitVoters(3)
	small.Verify(c)
	record.Verify(c)
}

// TestOperateByCLI covers status, transfer-leader, drain, demote, promote and snapshot.
func TestOperateByCLI(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	other := c.Followers()[0]

	if out := operator.MustCluster(t, other, "status"); !strings.Contains(out, "leader "+c.Leader().ID) || !strings.Contains(out, "majority 2 of 3 voters") {
		t.Errorf("status:\n%s", out)
	}
	var st testcluster.Status
	if err := json.Unmarshal([]byte(operator.MustCluster(t, other, "status", "--output", "json")), &st); err != nil || st.NodeID != other.ID || len(st.Members) != 3 {
		t.Errorf("status --output json: %+v, %v", st, err)
	}

	operator.MustCluster(t, c.Leader(), "transfer-leader", "--to", other.ID)
	if lead := c.Leader(); lead != other {
		t.Errorf("%s leads after a transfer to %s", lead.ID, other.ID)
	}

	operator.MustCluster(t, other, "drain", other.ID)
	if lead := c.Leader(); lead == other {
		t.Errorf("%s leads although it is drained", other.ID)
	}
	operator.RefusedCluster(t, c.Leader(), "is drained", "transfer-leader", "--to", other.ID)
	c.Leader().Kill9() // a drained node may win the election, but must then transfer leadership
	c.Await("a node that is not drained leads", func() bool {
		return len(c.Up()) == 2 && c.Leader() != other
	})
	c.LaunchAll()
	c.AwaitVoters(3)
	operator.MustCluster(t, other, "undrain", other.ID)

	operator.MustCluster(t, other, "demote", other.ID)
	c.AwaitVoters(2)
	if m, _ := testnode.MustStatus(t, c.Leader()).Member(other.ID); m.Voter || !m.Standby {
		t.Errorf("demoted: %+v", m)
	}
	operator.RefusedCluster(t, c.Leader(), "is a non-voter", "transfer-leader", "--to", other.ID)
	operator.MustCluster(t, c.Leader(), "promote", other.ID)
	c.AwaitVoters(3)

	operator.MustCluster(t, other, "snapshot")
	if i := other.InfoInt("raft", "raft_snapshot_index"); i == 0 {
		t.Error("no snapshot after redoubt cluster snapshot")
	}

	operator.RefusedCluster(t, c.Leader(), "no such node", "remove", "nobody")
	// A node that has only just died must not count toward the quorum that a removal leaves.
	lead := c.Leader()
	down, stays := c.Followers()[0], c.Followers()[1]
	down.Kill9()
	operator.RefusedCluster(t, lead, "not a majority", "remove", stays.ID)
	operator.RefusedCluster(t, lead, "not a majority", "demote", stays.ID)
	down.Restart()
	c.AwaitVoters(3)
}

// TestNodesMove restarts one or two nodes at a time on new ports. The cluster must learn the new addresses.
func TestNodesMove(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2, Pause: time.Millisecond})
	load.AwaitAcks(pace.Scaled(100))
	var moved []*testcluster.Node
	move := func(n *testcluster.Node) {
		n.Term()
		relocate(t, n)
		n.Launch()
		moved = append(moved, n)
	}
	settle := func(what string) {
		t.Helper()
		start := time.Now()
		c.AwaitVoters(3)
		awaitAddresses(t, c)
		c.Await("the log has all addresses", func() bool { // restarted nodes will look each other up there
			return !slices.ContainsFunc(moved, func(n *testcluster.Node) bool {
				return !strings.Contains(testnode.Logs(c), "member="+n.ID+" raft_addr="+n.RaftAddr)
			})
		})
		t.Logf("%s: settled after %s", what, time.Since(start))
	}
	move(c.Followers()[0])
	settle("one follower moved")
	record := load.Stop() // it knows the old addresses only

	moved = nil
	for _, n := range c.Followers() {
		move(n)
	}
	settle("two of three moved")
	moved = nil
	move(c.Leader())
	settle("the leader moved")
	record.Verify(c)
	t.Log(record)
}

// TestLostDirectory checks that a node that has lost its data cannot return under its old ID until it is removed.
func TestLostDirectory(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	c.Do("SET", "k", "v")
	lost := c.Followers()[0]
	lost.Term()
	testenv.Must(t, os.RemoveAll(lost.Dir))
	by := c.Leader()
	lost.Restart("--join", by.RespAddr)
	c.Await("the node is told why it may not join", func() bool {
		return strings.Contains(lost.Log(), "remove it first (redoubt cluster remove "+lost.ID+")")
	})
	if state := lost.State(); state != "joining" {
		t.Errorf("a node that lost its data is %s", state)
	}
	// It must not count toward a quorum.
	other := c.Followers()
	for _, n := range other {
		if n != lost {
			n.Kill9()
		}
	}
	c.Await("the leader steps down", func() bool { return by.State() != "leader" })
	if _, err := by.Try("SET", "k", "w"); err == nil {
		t.Error("a write was acknowledged with the help of a node that had lost its data")
	}
	c.LaunchAll()
	// The leader refuses the removal until it has reconnected to the restarted voter. Afterwards the node may join.
	c.Await("the node is removed", func() bool {
		_, errs, code := operator.Cluster(t, c.Leader(), "remove", lost.ID)
		if code != 0 && !strings.Contains(errs, "not a majority") {
			t.Fatal(errs)
		}
		return code == 0
	})
	c.AwaitVoters(3)
	if v := lost.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
}

// TestStateWinsOverFlags checks that --bootstrap and --join are ignored by a node that has state.
func TestStateWinsOverFlags(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2})
	follower := c.Followers()[0]
	follower.Term()
	follower.Flags = []string{"--bootstrap"}
	follower.Restart()
	c.AwaitVoters(2)
	if !strings.Contains(follower.Log(), "bootstrap is ignored") {
		t.Error("the log does not say that bootstrap is ignored")
	}
	lead := c.Leader()
	lead.Term()
	lead.Flags = []string{"--join", follower.RespAddr}
	lead.Restart()
	c.AwaitVoters(2)
	c.Await("the log says that the node does not join again", func() bool {
		return strings.Contains(lead.Log(), "it does not join again")
	})
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 2 {
		t.Errorf("%+v", st)
	}
}

// TestJoinNeverBootstraps checks that a node that cannot join keeps retrying and does not start a cluster.
func TestJoinNeverBootstraps(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Unchecked: true})
	n, later := c.Add(), c.Add()
	n.Launch("--join", later.RespAddr)
	n.AwaitUp()
	c.Await("it has tried twice", func() bool { return strings.Count(n.Log(), "could not join yet") >= 2 })
	if state := n.State(); state != "joining" {
		t.Errorf("state %s", state)
	}
	if _, err := os.Stat(filepath.Join(n.Dir, "identity")); err != nil {
		t.Error(err)
	}
	later.Launch("--bootstrap")
	c.AwaitVoters(2)
}

// awaitAddresses waits until every node knows the current addresses of all nodes.
func awaitAddresses(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	c.Await("all know all addresses", func() bool {
		for _, n := range c.Nodes {
			st, err := n.Status()
			if err != nil {
				return false // a node closes its connections when it loses leadership
			}
			for _, m := range st.Members {
				if at := c.ByID(m.ID); m.RespAddr != at.RespAddr || m.RaftAddr != at.RaftAddr {
					return false
				}
			}
		}
		return true
	})
}
