package clienttest

import (
	"io"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// by selects how the program's client discovers the leader, for example sentinel or cluster.
func (p program) by(way string) program {
	p.name += " by " + way
	p.args = append(slices.Clip(p.args), way)
	return p
}

// followers returns the programs whose clients discover the leader themselves.
func followers() []program {
	return []program{
		goProgram("TestGoRedisFollows"), nodeProgram("ioredis-follow"),
		goProgram("TestRueidisFollows"), goProgram("TestValkeyGoFollows"),
		nodeProgram("node-redis-follow"), pythonProgram("redis_py_follow"),
	}
}

// TestClientsFollow runs Sentinel and cluster clients while the leader is killed and leadership is transferred. They
// must recover and lose no acknowledged write. The test logs their recovery times.
func TestClientsFollow(t *testing.T) {
	testenv.FullOnly(t, "TestSentinelClient and TestClusterClient of integration/clients")
	prepare(t)
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, SentinelPorts: true})
		follow(t, c, map[string][]string{"sentinel": c.Addrs(), "sentinel-port": c.SentinelAddrs()})
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, Flags: []string{"--cluster-enabled", "yes"}})
		follow(t, c, map[string][]string{"cluster": c.Addrs()})
	})
}

// follow runs every program in every discovery mode, all at once. The map gives the seed addresses for each mode.
func follow(t *testing.T, c *testcluster.Cluster, ways map[string][]string) {
	var all []*running
	for way, addrs := range ways {
		for _, p := range followers() {
			all = append(all, p.by(way).start(t, addrs))
		}
	}
	changeLeaders(t, c, all)
}

// TestClientsAtOneAddress gives the clients that ask for the server's role or protocol one address: the standalone port
// of a follower, or the proxy. Each first tries what applications do at a master, and then writes through failovers.
func TestClientsAtOneAddress(t *testing.T) {
	testenv.FullOnly(t, "TestStandalonePort and TestStandalonePortFailover of integration/clients")
	prepare(t)
	testenv.Must(t, installNodeModules("glide"))
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, StandalonePorts: true})
	proxy := startProxy(t, c)
	// The proxy's clients are to lose their node, so that one becomes the leader.
	v, err := testcluster.Ask(proxy, "INFO", "raft")
	testenv.Must(t, err)
	c.ByID(respclient.ParseInfo(v.Str)["raft_node_id"]).Promote()
	var all []*running
	for way, addr := range map[string]string{"address": c.Followers()[0].StandaloneAddr, "proxy": proxy} {
		for _, p := range []program{
			{"glide", "glide", []string{"node", "glide.js"}}, goProgram("TestRueidisFollows"), goProgram("TestValkeyGoFollows"),
		} {
			all = append(all, p.by(way).start(t, []string{addr}))
		}
	}
	changeLeaders(t, c, all)
}

// changeLeaders kills the leader, restarts it and transfers leadership, and then ends the programs.
func changeLeaders(t *testing.T, c *testcluster.Cluster, all []*running) {
	report(t, all, "start")
	killed := c.Leader()
	killed.Kill9()
	report(t, all, "kill -9")
	killed.Restart()
	c.AwaitVoters(len(c.Nodes))
	report(t, all, "restart")
	c.Do("FAILOVER")
	c.Await("the transfer is over", func() bool { return c.Leader().Info("replication", "master_failover_state") == "no-failover" })
	report(t, all, "transfer")
	endAll(t, all)
}

// report makes the programs complete more writes and then report on the phase that it names.
func report(t *testing.T, all []*running, phase string) {
	t.Helper()
	for _, r := range all {
		_, _ = io.WriteString(r.stdin, phase+"\n") // If the program has ended, awaitReady shows why.
	}
	for _, r := range all {
		r.awaitReady(t)
	}
}
