package clienttest

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClientsDuringTransfers runs clients during leadership transfers and a graceful restart of the leader. No call may
// fail and no write may be applied twice, in any of the setups that the manual describes.
func TestClientsDuringTransfers(t *testing.T) {
	prepare(t)
	again := []program{goProgram("TestGoRedisHandOver"), nodeProgram("handover").with("ioredis"), pythonProgram("redis_py_handover")}
	once := []program{nodeProgram("handover").with("node-redis"), goProgram("TestOnceHandOver")}
	again, once = testenv.Size(again[:1], again), testenv.Size(once[1:], once) // only go-redis in the short run
	throughProxy := func(t *testing.T, c *testcluster.Cluster) {
		proxy := []string{startProxy(t, c)}
		var all, some []*running
		for _, p := range again {
			all = append(all, p.by("address").start(t, proxy))
		}
		for _, p := range once {
			some = append(some, p.by("address").start(t, proxy))
		}
		handOver(t, c, all, some)
	}
	t.Run("refuse", func(t *testing.T) {
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{Nodes: 3})
		var all []*running
		for _, p := range again { // these retry unanswered commands
			all = append(all, p.by("sentinel").start(t, c.Addrs()), p.by("leader").start(t, c.Addrs()))
		}
		if !testing.Short() {
			all = append(all, once[0].by("sentinel").start(t, c.Addrs()))
		}
		handOver(t, c, all, nil)
	})
	t.Run("forward", func(t *testing.T) {
		testenv.FullOnly(t, "TestFollowerWritesForward of integration/clients")
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{
			Nodes: 3, Flags: []string{"--follower-writes", "forward", "--follower-read-consistency", "linearizable"},
		})
		throughProxy(t, c)
	})
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		throughProxy(t, testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true}))
	})
}

// handOver transfers leadership while the programs run, and then restarts the leader. The restart breaks connections,
// so the programs in leave, which do not retry, are ended before it.
func handOver(t *testing.T, c *testcluster.Cluster, stay, leave []*running) {
	for _, r := range slices.Concat(stay, leave) {
		r.awaitReady(t)
	}
	handOvers := testenv.Size(1, 3)
	if testcluster.Long() {
		handOvers = 20
	}
	notified := watchSwitches(t, c)
	for range handOvers {
		c.Leader().Do("FAILOVER")
		notified()
	}
	endAll(t, leave)
	for _, n := range c.Nodes {
		if n == c.Leader() || testcluster.Long() {
			n.Term()
			n.Launch()
			c.AwaitVoters(len(c.Nodes))
		}
	}
	endAll(t, stay)
}

// watchSwitches returns a function that waits for the next +switch-master message from every node. It must be called
// before the first transfer, because a node that has just stepped down may close new connections.
func watchSwitches(t *testing.T, c *testcluster.Cluster) (notified func()) {
	t.Helper()
	var all []*respclient.Conn
	for _, addr := range c.Addrs() {
		conn, err := respclient.Dial(addr)
		testenv.Must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		if _, err := conn.Do("SUBSCRIBE", "+switch-master"); err != nil {
			t.Fatal(err)
		}
		all = append(all, conn)
	}
	return func() {
		for _, conn := range all {
			if v, err := conn.Receive(); err != nil {
				t.Fatalf("no word of a new leader: %v %v", v, err)
			}
		}
	}
}

func endAll(t *testing.T, all []*running) {
	for _, r := range all {
		testenv.Must(t, r.stdin.Close())
	}
	for _, r := range all {
		r.awaitSuccess(t)
		t.Logf("%s: %s", r.name, r.out.buf.Bytes())
	}
}

// with selects the library in a program that supports several.
func (p program) with(library string) program {
	p.name += " " + library
	p.args = append(slices.Clip(p.args), library)
	return p
}

// startProxy starts HAProxy with the configuration in docs/build/STANDALONE_PORT.md. It uses the nodes' standalone
// ports if they have any.
func startProxy(t *testing.T, c *testcluster.Cluster) string {
	addr, dir := testcluster.FreeAddr(t), t.TempDir()
	text := testenv.ReadFile(t, "../../docs/build/STANDALONE_PORT.md")
	_, conf, found := strings.Cut(string(text), "\n    defaults\n")
	conf, _, ends := strings.Cut(conf, "\n        server n1")
	if !found || !ends {
		t.Fatal("docs/build/STANDALONE_PORT.md has no configuration for HAProxy")
	}
	conf = "defaults\n" + strings.ReplaceAll(conf, "bind :6400", "bind "+addr)
	for _, n := range c.Nodes {
		_, port, _ := net.SplitHostPort(n.RespAddr)
		conf += fmt.Sprintf("\n    server %s %s port %s", n.ID, cmp.Or(n.StandaloneAddr, n.RespAddr), port)
	}
	file := filepath.Join(dir, "haproxy.cfg")
	testenv.Must(t, os.WriteFile(file, []byte(conf+"\n"), 0o600))
	path, err := exec.LookPath("haproxy")
	if err != nil {
		t.Fatal("haproxy is needed: scripts/test-deps.sh installs it")
	}
	testcluster.Execute(t, "haproxy", filepath.Join(dir, "haproxy.log"), path, "-db", "-f", file)
	c.Await("haproxy has found the leader", func() bool {
		_, err := testcluster.Ask(addr, "PING")
		return err == nil
	})
	return addr
}
