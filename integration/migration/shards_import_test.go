package migration

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestImportFileIntoShards imports a dump with values that are sent in parts, while slots move.
func TestImportFileIntoShards(t *testing.T) {
	t.Parallel()
	redis := talk.Dial(t, startSource(t, "--enable-debug-command", "yes", "--rdbcompression", "no"))
	dataset.FillRedis(t, redis, true)
	talk.SendAll(t, redis, []string{"SAVE"})
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	s.Migrate(s.All[0], s.All[1], slots.Range(0, 4000))
	operator.MustRun(t, "import", filepath.Join(oracle.DirOf(t, redis), "dump.rdb"), "--addr", testnode.AnyAddr(s))
	s.AwaitIdle()
	dataset.Same(t, redis, dataset.GatherShards(t, s))
}

// startRelay starts an import that keeps running, and waits until it has caught up.
func startRelay(t *testing.T, source, target string, flags ...string) *testcluster.Process {
	t.Helper()
	words := append([]string{testcluster.Binary(t), "import", source, "--addr", target}, flags...)
	p := testcluster.Execute(t, "the import", filepath.Join(t.TempDir(), "import.log"), words...)
	testcluster.Await(t, "the import has caught up", func() bool { return strings.Contains(p.Log(), "follows it") || !p.Running() })
	return p
}

// TestRelayIntoShards follows a single Redis whose commands span shards and databases, and takes over from it.
func TestRelayIntoShards(t *testing.T) {
	t.Parallel()
	source := startSource(t, "--enable-debug-command", "yes")
	redis := talk.Dial(t, source)
	dataset.FillRedis(t, redis, false)
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	relay := startRelay(t, source, testnode.AnyAddr(s))
	output, _ := operator.Import(t, source, "--addr", testnode.AnyAddr(s), "--remove-all-data")
	testenv.Contains(t, output, "is running")
	for _, line := range []string{
		"MSET a 1 b 2 c 3 d 4", "RENAME a b", "MOVE c 3", "CLIENT KILL TYPE replica", "COPY d e DB 4", "INCR d", "EXPIRE d 9000", "FUNCTION DELETE lib",
	} {
		talk.SendAll(t, redis, strings.Fields(line))
	}
	output, _ = operator.Import(t, source, "--addr", testnode.AnyAddr(s), "--cut-over", "--max-pause", "1m")
	if relay.Wait().Code != 0 || !strings.Contains(output, "takes writes now") || strings.Contains(output, "warning") {
		t.Fatal(output)
	}
	testenv.Contains(t, talk.MustDo(t, redis, "SET", "late", "1").Str, "NOREPLICAS")
	talk.SendAll(t, redis, []string{"CONFIG", "SET", "min-replicas-to-write", "0"})
	dataset.Same(t, redis, dataset.GatherShards(t, s))
}

// startRedisCluster starts two masters. The key "b" belongs to the first, and "a" to the second.
func startRedisCluster(t *testing.T, more ...string) (addrs []string, conns []*respclient.Conn) {
	t.Helper()
	for _, owned := range [][2]string{{"0", "8191"}, {"8192", "16383"}} {
		_, bus := talk.SplitAddr(t, testcluster.FreeAddr(t))
		addr := startSource(t, append([]string{"--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-node-timeout", "60000"}, more...)...)
		addrs, conns = append(addrs, addr), append(conns, talk.Dial(t, addr))
		talk.SendAll(t, conns[len(conns)-1], []string{"CLUSTER", "ADDSLOTSRANGE", owned[0], owned[1]})
		if host, port := talk.SplitAddr(t, addr); len(conns) > 1 {
			talk.SendAll(t, conns[0], []string{"CLUSTER", "MEET", host, port, bus})
		}
	}
	for _, c := range conns {
		testcluster.Await(t, "the Redis Cluster is up", func() bool { return strings.Contains(talk.MustDo(t, c, "CLUSTER", "INFO").Str, "cluster_state:ok") })
	}
	return addrs, conns
}

// TestRelayFromRedisCluster follows a FLUSHALL of one master and a key that migrates, and is then aborted.
func TestRelayFromRedisCluster(t *testing.T) {
	t.Parallel()
	addrs, masters := startRedisCluster(t)
	talk.SendAll(t, masters[0], []string{"SET", "b", "1"})
	talk.SendAll(t, masters[1], []string{"SET", "a", "1"})
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	target := c.Leader().RespAddr
	await := func(want ...string) {
		t.Helper()
		c.Await(fmt.Sprintf("a and b are %q", want), func() bool { return slices.Equal(c.Do("MGET", "a", "b").Strings(), want) })
	}
	testenv.Contains(t, operator.MustRun(t, "import", addrs[0], "--addr", target, "--check"), addrs...)
	relay := startRelay(t, addrs[0], target, "--remove-all-data")
	await("1", "1")
	talk.SendAll(t, masters[1], []string{"FLUSHALL"})
	talk.SendAll(t, masters[0], []string{"INCR", "b"})
	await("", "2")

	slot := strconv.Itoa(slots.Of([]byte("b")))
	host, port := talk.SplitAddr(t, addrs[1])
	talk.SendAll(t, masters[1], []string{"CLUSTER", "SETSLOT", slot, "IMPORTING", talk.MustDo(t, masters[0], "CLUSTER", "MYID").Str})
	talk.SendAll(t, masters[0], []string{"CLUSTER", "SETSLOT", slot, "MIGRATING", talk.MustDo(t, masters[1], "CLUSTER", "MYID").Str},
		[]string{"MIGRATE", host, port, "b", "0", "60000"})
	talk.SendAll(t, masters[1], []string{"ASKING"}, []string{"INCR", "b"})
	await("", "3")

	operator.MustRun(t, "import", "--stop", "--addr", target)
	if code, keys := relay.Wait().Code, c.Do("DBSIZE").Int; code != 1 || keys != 0 {
		t.Errorf("the import has exited with status %d and left %d keys", code, keys)
	}
}

// The target of a relay stays writable, so what others write there must survive a FLUSHALL of the source.
func TestRelayKeepsTheWritesOfOthers(t *testing.T) {
	t.Parallel()
	addrs, masters := startRedisCluster(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	relay := startRelay(t, addrs[0], c.Leader().RespAddr)
	load := func(name string) []string {
		return []string{"FUNCTION", "LOAD", fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)}
	}
	awaitLibrary := func(want int) {
		t.Helper()
		c.Await("the library is as on the source", func() bool { return len(c.Do("FUNCTION", "LIST", "LIBRARYNAME", "theirs").Elems) == want })
	}
	c.Do("SET", "ours", "1")
	c.Do(load("ours")...)
	talk.SendAll(t, masters[0], load("theirs"))
	awaitLibrary(1)
	talk.SendAll(t, masters[0], []string{"FUNCTION", "DELETE", "theirs"})
	awaitLibrary(0)
	// Somebody else may delete a copied library before the source does.
	talk.SendAll(t, masters[0], load("gone"))
	c.Await("the second library is copied", func() bool { return !c.Do("FUNCTION", "DELETE", "gone").IsError() })
	talk.SendAll(t, masters[0], []string{"FUNCTION", "DELETE", "gone"}, load("theirs"))
	awaitLibrary(1)
	talk.SendAll(t, masters[0], []string{"FUNCTION", "DELETE", "theirs"})
	awaitLibrary(0)
	talk.SendAll(t, masters[1], []string{"FLUSHALL"})
	c.Await("the import has ended or started over", func() bool { return !relay.Running() || c.Do("EXISTS", "ours").Int == 0 })
	if keys, libraries := c.Do("EXISTS", "ours").Int, len(c.Do("FUNCTION", "LIST").Elems); keys != 1 || libraries != 1 {
		t.Fatalf("%d keys and %d libraries are left", keys, libraries)
	}
	if relay.Wait().Code != 1 {
		t.Error("the import has not failed")
	}
	testenv.Contains(t, relay.Log(), "FLUSHALL", "--remove-all-data")
}

func TestScanRedisClusterIntoShards(t *testing.T) {
	t.Parallel()
	testenv.FullOnly(t, "TestImportWithoutPsync")
	addrs, masters := startRedisCluster(t, "--rename-command", "PSYNC", "")
	talk.SendAll(t, masters[0], []string{"SET", "b", "2"})
	talk.SendAll(t, masters[1], []string{"SET", "a", "1"}, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"})
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	testenv.Contains(t, operator.MustRun(t, "import", addrs[0], "--addr", testnode.AnyAddr(s)), "SCAN")
	for key, want := range map[string]string{"a": "1", "b": "2"} {
		if owner := s.Owner(key); owner.Do("GET", key).Str != want || owner.Do("FCALL", "f", "0").Int != 7 {
			t.Errorf("the shard of %s lacks its value or the function", key)
		}
	}
}
