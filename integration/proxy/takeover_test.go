package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func clusterOf(t *testing.T, n *testcluster.Node) string {
	st, err := n.Status()
	testenv.Must(t, err)
	return st.ClusterID
}

// The far site of two shards takes over. The old one returns while it cannot reach that, and so has leaders again.
func TestOldSiteReturnsWithLeaders(t *testing.T) {
	t.Parallel()
	flags := []string{"--zone", "a"}
	s := testcluster.StartShards(t, 2, testcluster.Options{
		Nodes: 1, StandalonePorts: true, Unchecked: true, Prepare: func(n *testcluster.Node) { n.Flags = flags },
	})
	flags = []string{"--zone", "b", "--standby"}
	var old, far []*testcluster.Node
	var addrs []string
	for _, shard := range s.All {
		old, far = append(old, shard.Nodes[0]), append(far, shard.Join(shard.Nodes[0]))
		addrs = append(addrs, shard.Nodes[0].StandaloneAddr, shard.Nodes[1].StandaloneAddr)
	}
	start := func(flags ...string) *testcluster.Proxy {
		return testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: addrs, Flags: append(flags, "--timeout", "1m")})
	}
	steady := start()
	dial(t, steady.Addr).expect("INCR a; INCR b", "1; 1")
	for _, n := range far {
		testcluster.Await(t, "the standby knows both shards", func() bool {
			nodes, _ := n.Try("CLUSTER", "NODES")
			return strings.Count(nodes.Str, "slave") == len(far)
		})
		n.AwaitCaughtUp()
	}
	testcluster.Kill9(old...)
	operate(t, testcluster.Binary(t), "cluster", "recover", "--zone", "b", "--yes", "--addr", far[0].RespAddr)
	dial(t, steady.Addr).expect("INCR a; INCR b", "2; 2")

	for _, n := range far {
		n.Pause()
	}
	for _, n := range old {
		n.Restart()
		testcluster.Await(t, "the old site leads", func() bool { return n.State() == "leader" })
	}
	for _, n := range far {
		n.Continue()
	}
	dial(t, steady.Addr).expect("INCR a; INCR b", "3; 3")
	restarted := start()
	testcluster.Await(t, "the restarted proxy serves neither", func() bool {
		_, reason := restarted.Get("/readyz")
		return strings.Contains(reason, "TWO CLUSTERS")
	})
	far[0].Pause() // The search for its leader goes on to the old site, which must not pass for it.
	testcluster.Await(t, "the other shard finds it unreachable", func() bool {
		nodes, _ := far[1].Try("CLUSTER", "NODES")
		return strings.Contains(nodes.Str, "master,fail")
	})
	far[0].Continue()
	for i, want := range []string{"4; 4", "5; 5"} {
		dial(t, start("--cluster", clusterOf(t, far[i])).Addr).expect("INCR a; INCR b", want)
	}
	for i, n := range old {
		operate(t, testcluster.Binary(t), "cluster", "abandon", clusterOf(t, n), "--yes", "--addr", n.RespAddr, "--for", far[i].RespAddr)
	}
	dial(t, restarted.Addr).expect("INCR a; INCR b", "6; 6")
}
