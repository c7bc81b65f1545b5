package members

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// awaitCall waits until an empty node says that a cluster counts on it.
func awaitCall(t *testing.T, n *testcluster.Node, clusterID string) {
	t.Helper()
	testcluster.Await(t, n.ID+" waits for its cluster", func() bool {
		out, _, _ := operator.Cluster(t, n, "status")
		return strings.Contains(out, "begins none") && strings.Contains(out, clusterID)
	}, n.Log)
}

// restartEmpty restarts a node without its data, and without settings that could begin a cluster before it is called.
func restartEmpty(t *testing.T, n *testcluster.Node) {
	t.Helper()
	n.Kill9()
	testenv.Must(t, os.RemoveAll(n.Dir))
	n.Flags = nil
	n.Restart()
}

// TestEmptyNodeRemembersCall restarts an empty node with --bootstrap while the only survivor is stopped.
func TestEmptyNodeRemembersCall(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2})
	first, survivor := c.Nodes[0], c.Nodes[1]
	old := testnode.MustStatus(t, survivor).ClusterID
	restartEmpty(t, first)
	awaitCall(t, first, old)
	testcluster.Kill9(survivor, first)

	first.Restart("--bootstrap")
	awaitCall(t, first, old)
	operator.RefusedCluster(t, first, "does not wait for cluster 123", "abandon", "123", "--yes")
	if _, errs, code := operator.Cluster(t, first, "abandon", old); code != 1 || !strings.Contains(errs, "nothing was changed") {
		t.Errorf("without --yes: exit status %d\n%s", code, errs)
	}
	awaitCall(t, first, old)

	operator.MustCluster(t, first, "abandon", old, "--yes")
	c.Await("the node begins a cluster", func() bool { return first.State() == "leader" })
	operator.MustCluster(t, first, "check", "--patience", "30s")
	operator.RefusedCluster(t, first, "not in "+old, "abandon", old, "--yes")
}

// TestEmptyNodeLearnsOfRemovedShard gives a shard up while its empty node is off.
func TestEmptyNodeLearnsOfRemovedShard(t *testing.T) {
	testenv.FullOnly(t, "TestEmptyNodeRemembersCall")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	heir, lost := s.All[0], s.All[1]
	n := lost.Nodes[0]
	restartEmpty(t, n)
	awaitCall(t, n, heir.ID)
	lost.Await("the node knows which shard is missed", func() bool { return strings.Contains(n.Log(), "is wanted for a shard") })
	n.Kill9()
	n.Restart("--bootstrap")
	awaitCall(t, n, heir.ID)
	n.Kill9()

	operator.MustCluster(t, heir.Nodes[0], "remove-shard", lost.ID, "--lose-its-data", "--yes")
	n.Restart("--bootstrap")
	lost.Await("the node begins a cluster", func() bool { return n.State() == "leader" })
	s.All = s.All[:1]
	s.Add(lost.Cluster)
	s.AwaitStatus("it is a shard again", func(st *slots.Status) bool { return len(st.Shards) == 2 })
}

// TestMajorityGivesWayOnlyOnCommand recovers one node by mistake. The others have the settings that any recovery leaves.
func TestMajorityGivesWayOnlyOnCommand(t *testing.T) {
	testenv.FullOnly(t, "TestRejoinYieldsOnlyALostCluster")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, Prepare: func(n *testcluster.Node) { n.Flags = append(n.Flags, "--rejoin") },
	})
	recovered, majority := c.Nodes[0], c.Nodes[1:]
	old := testnode.MustStatus(t, recovered).ClusterID
	recovered.Kill9()
	c.Do("SET", "later", "1")
	out, err := exec.Command(testcluster.Binary(t), "cluster", "recover", recovered.Dir, "--yes", "--risk-two-clusters").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	recovered.Restart()
	for _, n := range majority {
		c.Await(n.ID+" reports the other cluster", func() bool { return strings.Contains(n.Log(), "TWO CLUSTERS") })
	}

	testcluster.Kill9(majority...)
	for _, n := range majority {
		n.Restart()
	}
	c.Await("the majority serves its write again", func() bool {
		v, _ := majority[0].Try("GET", "later")
		return v.Str == "1" && testnode.MustStatus(t, majority[0]).LeaderID != ""
	})

	operator.RefusedCluster(t, majority[0], "--for", "abandon", old, "--yes")
	operator.RefusedCluster(t, majority[0], "not in a cluster that was recovered", "abandon", old, "--for", majority[1].RespAddr, "--yes")
	operator.RefusedCluster(t, recovered, "not in "+old, "abandon", old, "--for", recovered.RespAddr, "--yes")
	testenv.Contains(t, operator.MustCluster(t, majority[0], "abandon", old, "--for", recovered.RespAddr, "--yes"), "n2", "n3", "--rejoin")
	for _, n := range majority {
		n.Wait()
		n.Restart()
	}
	c.AwaitVoters(3)
	c.Await("check names the former data", func() bool {
		out, _, code := operator.Cluster(t, recovered, "check")
		return code == 0 && strings.Count(out, "keeps former data") == len(majority)
	})
}
