package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// checkFollowsLeader writes through an unmodified client that discovers the leader, while leaders are killed and
// leadership is transferred. The client must recover, and no acknowledged write may be lost.
func checkFollowsLeader(t *testing.T, c *testcluster.Cluster, rdb redis.UniversalClient) {
	t.Helper()
	ctx := context.Background()
	t.Cleanup(func() { _ = rdb.Close() })
	written := int64(0)
	write := func() error {
		n, err := rdb.RPush(ctx, "journal", written).Result()
		if err == nil && n <= written {
			t.Errorf("%d elements after %d acknowledged writes", n, written+1)
		}
		if err == nil {
			written = n
		}
		return err
	}
	again := func(what string) {
		t.Helper()
		failed, last := 0, error(nil)
		took := c.AwaitWithin(testcluster.AwaitTimeout, "the client writes again after "+what, func() bool {
			err := write()
			if err != nil {
				failed, last = failed+1, err
			}
			return err == nil
		})
		t.Logf("%s: %s until the next acknowledged write; %d calls failed, the last with %v", what, took, failed, last)
	}
	again("the start")
	for range testenv.Size(1, 3) {
		lead := c.Leader()
		lead.Kill9()
		again("kill -9 of the leader")
		lead.Restart()
		c.AwaitVoters(3)
		c.Do("FAILOVER")
		again("a transfer")
		c.Await("the transfer is over", func() bool { return c.Leader().Info("replication", "master_failover_state") == "no-failover" })
	}
	// The client avoids a failed node for a second, so reads may still fail.
	left := int64(0)
	c.Await("the client reads again", func() bool {
		n, err := rdb.LLen(ctx, "journal").Result()
		left = n
		return err == nil
	})
	if left < written {
		t.Errorf("%d elements are left of %d", left, written)
	}
}

// TestClusterClient checks that the cluster client of go-redis follows the leader. As with Redis Cluster, the client
// notices a dead node only when it reloads the slots, by default once a minute.
func TestClusterClient(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, Flags: []string{"--cluster-enabled", "yes"}})
	checkFollowsLeader(t, c, redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs(), ClusterStateReloadInterval: time.Second}))

	replicas := redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs(), ReadOnly: true})
	defer replicas.Close()
	c.Await("a read at any node", func() bool {
		n, err := replicas.LLen(context.Background(), "journal").Result()
		return err == nil && n > 0
	})
}

func TestClusterTools(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--cluster-enabled", "yes"}})
	follower := c.Followers()[0]
	if got := operator.RedisCLI(t, follower, "", "-c", "SET", "foo", "bar"); strings.TrimSpace(got) != "OK" {
		t.Errorf("redis-cli -c SET on a follower: %q", got)
	}
	if got := operator.RedisCLI(t, follower, "", "-c", "GET", "foo"); strings.TrimSpace(got) != "bar" {
		t.Errorf("redis-cli -c GET on a follower: %q", got)
	}
	if got := follower.Do("CLUSTER", "KEYSLOT", "foo").Int; got != 12182 {
		t.Errorf("KEYSLOT foo: %d", got)
	}
	c.Await("the follower has the key", func() bool { return follower.Do("CLUSTER", "COUNTKEYSINSLOT", "12182").Int == 1 })
	if got := follower.Do("CLUSTER", "GETKEYSINSLOT", "12182", "10").Strings(); len(got) != 1 || got[0] != "foo" {
		t.Errorf("GETKEYSINSLOT: %q", got)
	}
	checkCluster(t, c, follower, 3)
	lead := c.Leader()
	follower.Do("CLUSTER", "FAILOVER")
	awaitLeader(c, follower)
	if _, err := lead.Try("SET", "foo", "2"); err == nil || !strings.Contains(err.Error(), "MOVED 12182 "+follower.RespAddr) {
		t.Errorf("a write to the leader of before: %v", err)
	}
	follower.Kill9()
	c.Leader()
	for _, n := range c.Up() {
		operator.RedisCLI(t, n, "", "-c", "APPEND", "foo", "!")
	}
	if got := c.Do("GET", "foo").Str; got != "bar!!" {
		t.Errorf("after redis-cli -c APPEND at both nodes that are left: %q", got)
	}
	for _, n := range c.Up() {
		checkCluster(t, c, n, 2)
	}
}

// checkCluster runs redis-cli --cluster check on a cluster in which the given number of nodes is up.
func checkCluster(t *testing.T, c *testcluster.Cluster, at *testcluster.Node, up int) {
	t.Helper()
	c.Await("the node knows who is there", func() bool { return len(at.Do("CLUSTER", "SLOTS").Elems[0].Elems) == 2+up })
	check := operator.RedisCLI(t, at, "", "--cluster", "check", at.RespAddr)
	testenv.Contains(t, check, "[OK] 1 keys in 1 masters.", "[OK] All nodes agree about slots configuration.",
		"[OK] All 16384 slots covered.", fmt.Sprintf("%d additional replica(s)", up-1))
}

// TestAnnouncedAddresses checks that every discovery command reports the announced addresses, not the bound ones.
func TestAnnouncedAddresses(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Flags: []string{"--cluster-enabled", "yes"}})
	first, second := c.Add(), c.Add()
	first.Flags = []string{"--replica-announce-ip", "one.example", "--replica-announce-port", "7001", "--bootstrap"}
	second.Flags = []string{"--replica-announce-ip", "two.example", "--replica-announce-port", "7002", "--join", first.RespAddr}
	first.Launch()
	second.Launch()
	c.AwaitVoters(2)
	c.Await("the follower knows the leader's address", func() bool { return second.Info("replication", "master_host") == "one.example" })
	c.Await("the leader lists the follower", func() bool { return first.Info("replication", "connected_slaves") == "1" })
	_, moved := second.Try("SET", "foo", "1")
	output := map[string]string{
		"INFO of the leader":   first.Info("replication", "slave0"),
		"INFO of the follower": second.Info("replication", "master_port"),
		"ROLE of the follower": strings.Join(second.Do("ROLE").Strings(), " "),
		"ROLE of the leader":   strings.Join(first.Do("ROLE").Elems[2].Elems[0].Strings(), " "),
		"SENTINEL":             strings.Join(second.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").Strings(), " "),
		"SENTINEL REPLICAS":    strings.Join(second.Do("SENTINEL", "REPLICAS", "mymaster").Elems[0].Strings(), " "),
		"CLUSTER NODES":        second.Do("CLUSTER", "NODES").Str,
		"CLUSTER SLOTS":        strings.Join(first.Do("CLUSTER", "SLOTS").Elems[0].Elems[2].Strings(), " "),
		"MOVED":                moved.Error(),
	}
	for what, want := range map[string]string{
		"INFO of the leader": "ip=two.example,port=7002,", "INFO of the follower": "7001", "ROLE of the follower": "slave one.example 7001 ",
		"ROLE of the leader": "two.example 7002 ", "SENTINEL": "one.example 7001", "SENTINEL REPLICAS": "name two.example:7002 ip two.example port 7002 ",
		"CLUSTER NODES": " one.example:7001@", "CLUSTER SLOTS": "one.example 7001 ", "MOVED": "MOVED 12182 one.example:7001",
	} {
		if !strings.Contains(output[what], want) {
			t.Errorf("%s says %q, not %q", what, output[what], want)
		}
	}
}

func TestAnnouncedAddressChangesAtRunTime(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, Flags: []string{"--cluster-enabled", "yes"}})
	for _, n := range c.Nodes {
		if _, err := n.Try("CONFIG", "SET", "cluster-announce-ip", "two words"); err == nil {
			t.Errorf("%s advertises an address that no client can dial", n.ID)
		}
		n.Do("CONFIG", "SET", "cluster-announce-ip", n.ID+".example", "cluster-announce-port", "7001")
	}
	for _, n := range c.Nodes {
		c.Await(n.ID+" shows the new addresses", func() bool {
			nodes := n.Do("CLUSTER", "NODES").Str
			return strings.Contains(nodes, " n1.example:7001@") && strings.Contains(nodes, " n2.example:7001@")
		})
	}
}
