package shards

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClusterToolsOnShards moves slots by the commands of Valkey and Redis, and lets redis-cli follow them. A shard has
// one node, so that no election can disturb it.
func TestClusterToolsOnShards(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	// await repeats a command until its output has the wanted text.
	await := func(n *testcluster.Node, line, want string) {
		t.Helper()
		var got string
		testcluster.Await(t, line+" prints "+want, func() bool {
			got = operator.RedisCLI(t, n, "", strings.Fields(line)...)
			return strings.Contains(got, want)
		}, func() string { return got })
	}
	// migrate repeats a request until the migration is listed, because a request that fails may have been carried out.
	migrate := func(request, listed string) {
		t.Helper()
		var err error
		testcluster.Await(t, request+" is accepted", func() bool {
			_, err = first.Try(strings.Fields(request)...)
			return strings.Contains(operator.RedisCLI(t, first, "", "CLUSTER", "GETSLOTMIGRATIONS"), listed)
		}, func() string { return fmt.Sprint(err) })
	}
	await(first, "-c SET a alpha", "OK")
	await(second, "-c SET b beta", "OK")
	await(first, "MGET a b", "CROSSSLOT")

	migrate("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE "+second.Do("CLUSTER", "MYID").Str, "EXPORT\nslot_ranges\n3300-3300")
	await(first, "GET b", "MOVED 3300 "+second.RespAddr)
	migrate("CLUSTER MIGRATION IMPORT 15495 15495", "IMPORT\nslot_ranges\n15495-15495")
	await(first, "CLUSTER MIGRATION STATUS ALL", "import\nstate\ncompleted")
	s.AwaitIdle()

	first.Kill9()
	first.Restart()
	await(first, "-c GET b", "beta")
	await(second, "-c GET a", "alpha")
	for _, n := range []*testcluster.Node{first, second} {
		await(n, "CLUSTER NODES", " connected 0-3299 3301-8191 15495\n")
		await(n, "CLUSTER NODES", " connected 3300 8192-15494 15496-16383\n")
	}
	await(first, "--cluster info "+first.RespAddr, "[OK] 2 keys in 2 masters.")
	await(first, "--cluster call "+first.RespAddr+" KEYS *", second.RespAddr+": b")
	testcluster.Await(t, "redis-cli finds no fault", func() bool {
		return exec.Command("redis-cli", "--cluster", "check", first.RespAddr).Run() == nil
	})
}

// Without a majority a restarted node cannot replay its log, and its state is still that of a cluster without shards.
func TestRestartedShardClaimsNoSlots(t *testing.T) {
	testenv.FullOnly(t, "TestRoutingAtFollower of package resp")
	t.Parallel()
	shard := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 2}).All[0]
	n := shard.Leader()
	other := shard.Followers()[0]
	n.Term()
	other.Kill9()
	n.Restart()
	testenv.Contains(t, operator.RedisCLI(t, n, "", "INFO", "cluster"), "cluster_enabled:1")
	testenv.Contains(t, operator.RedisCLI(t, n, "", "CLUSTER", "SLOTS"), "LOADING")
	testenv.Contains(t, operator.RedisCLI(t, n, "", "GET", "a"), "CLUSTERDOWN")
	if st, err := n.Try("REDOUBT", "SHARDS", "STATUS"); err == nil && strings.Contains(st.Str, `"0-16383"`) {
		t.Errorf("the status gives all slots to one shard: %s", st.Str)
	}
	other.Restart()
}
