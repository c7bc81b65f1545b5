package members

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// newExpectCluster prepares three nodes with identical flags, including --bootstrap-expect n.
func newExpectCluster(t *testing.T, n string) *testcluster.Cluster {
	c := testcluster.New(t, testcluster.Options{})
	for range 3 {
		c.Add()
	}
	for _, node := range c.Nodes {
		node.Flags = []string{"--bootstrap-expect", n}
		for _, addr := range c.Addrs() {
			node.Flags = append(node.Flags, "--join", addr)
		}
	}
	return c
}

// TestBootstrapExpect checks that identically configured nodes form exactly one cluster, regardless of start order and
// crashes.
func TestBootstrapExpect(t *testing.T) {
	t.Parallel()
	t.Run("at once", func(t *testing.T) {
		t.Parallel()
		c := newExpectCluster(t, "3")
		c.LaunchAll()
		c.AwaitVoters(3)
		for _, n := range c.Nodes { // a restart with the same flags must be harmless
			n.Kill9()
		}
		c.LaunchAll()
		c.AwaitVoters(3)
	})
	t.Run("the first one late", func(t *testing.T) {
		testenv.FullOnly(t, "TestBootstrapExpect/killed_in_between") // the log line takes up to ten seconds
		t.Parallel()
		c := newExpectCluster(t, "3")
		for _, n := range c.Nodes[1:] {
			n.Launch()
		}
		for _, n := range c.Nodes[1:] {
			c.Await("two know that one is missing", func() bool { return strings.Contains(n.Log(), "2 of 3 nodes were found (n2 n3)") })
			if st, err := n.Status(); err != nil || len(st.Members) > 0 {
				t.Errorf("a cluster was begun by two of three: %+v, %v", st, err)
			}
		}
		c.Nodes[0].Launch()
		c.AwaitVoters(3)
	})
	t.Run("killed in between", func(t *testing.T) {
		t.Parallel()
		c := newExpectCluster(t, "3")
		first := c.Nodes[0]
		c.LaunchAll()
		c.Await("n1 begins", func() bool { return strings.Contains(first.Log(), "bootstrapping it") })
		first.Kill9()
		c.Nodes[2].Kill9()
		c.Nodes[2].Launch()
		first.Launch()
		c.AwaitVoters(3)
		for _, n := range c.Nodes[1:] {
			if strings.Contains(n.Log(), "bootstrapping it") {
				t.Errorf("%s began a cluster, too", n.ID)
			}
		}
	})
	t.Run("another number than there are", func(t *testing.T) {
		t.Parallel()
		c := newExpectCluster(t, "2")
		c.LaunchAll()
		c.Await("n1 says so", func() bool {
			return strings.Contains(c.Nodes[0].Log(), "join names 3 nodes (n1 n2 n3), and bootstrap-expect is 2")
		})
	})
}

// TestWitnessOfTwo checks that two nodes and a witness survive the loss of a node, and that clients are never sent to
// the witness.
func TestWitnessOfTwo(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{})
	one, two, witness := c.Add(), c.Add(), c.Add()
	one.Launch("--bootstrap")
	c.AwaitVoters(1)
	two.Launch("--join", one.RespAddr)
	c.AwaitVoters(2)
	c.Await("what two alone can't do is said", func() bool { return strings.Contains(two.Log(), "while either is down the other refuses writes") })
	_, httpPort := talk.SplitAddr(t, testcluster.FreeAddr(t))
	witness.Flags = []string{"--witness", "--http-port", httpPort}
	witness.Launch("--join", one.RespAddr)
	c.AwaitVoters(3)
	c.Do("SET", "k", "v")
	if v, _ := witness.Try("GET", "k"); !strings.HasPrefix(v.Str, "CLUSTERDOWN this node is a witness") {
		t.Errorf("a witness answers %+v", v)
	}
	if n := one.Info("replication", "connected_slaves"); n != "1" {
		t.Errorf("%s replicas are shown, and one serves clients", n)
	}
	if out := operator.MustCluster(t, witness, "status"); !strings.Contains(out, "witness") {
		t.Error(out)
	}
	operator.RefusedCluster(t, one, "is a witness", "transfer-leader", "--to", witness.ID)
	one.Kill9()
	c.Await("the other one leads", func() bool { return two.State() == "leader" })
	if v := two.Do("GET", "k"); v.Str != "v" {
		t.Errorf("%+v", v)
	}
	two.Do("SET", "k", "w")
	one.Launch()
	c.AwaitVoters(3)
	operator.MustRun(t, "cluster", "remove", witness.ID, "--addr", two.RespAddr)
	c.Await("the witness says that it was removed", func() bool {
		page, err := http.Get("http://127.0.0.1:" + httpPort + "/readyz")
		testenv.Must(t, err)
		defer page.Body.Close()
		text, _ := io.ReadAll(page.Body)
		return strings.Contains(string(text), "was removed")
	})
	witness.Kill9()
}

// TestDNSDiscovery checks that nodes discover each other through one DNS name, as with a headless service, and again
// after all their IP addresses have changed. They advertise either host names or IP addresses.
func TestDNSDiscovery(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		testenv.Skipf(t, "only root can give processes an /etc/hosts of their own")
	}
	t.Run("own names", func(t *testing.T) { t.Parallel(); testDNSDiscovery(t, true, "127.0.41.", "127.0.42.") })
	t.Run("addresses", func(t *testing.T) {
		testenv.FullOnly(t, "TestAllNodesMove")
		t.Parallel()
		testDNSDiscovery(t, false, "127.0.43.", "127.0.44.")
	})
}

func testDNSDiscovery(t *testing.T, named bool, networks ...string) {
	c := testcluster.New(t, testcluster.Options{Password: testnode.Secret}) // they do not listen on 127.0.0.1
	hosts := filepath.Join(t.TempDir(), "hosts")
	first := c.Add()
	_, port := talk.SplitAddr(t, first.RespAddr)
	_, raftPort := talk.SplitAddr(t, first.RaftAddr)
	c.Add()
	c.Add()
	for _, n := range c.Nodes {
		n.Wrapper = []string{"unshare", "-m", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}
		n.Flags = []string{"--bootstrap-expect", "3", "--join", "all.test:" + port}
		if named {
			n.Flags = append(n.Flags, "--resp-advertise", n.ID+".test:"+port, "--raft-advertise", n.ID+".test:"+raftPort)
		}
	}
	for _, network := range networks {
		text := "127.0.0.1 localhost\n"
		for i, n := range c.Nodes {
			ip := network + strconv.Itoa(i+1)
			n.RespAddr, n.RaftAddr = ip+":"+port, ip+":"+raftPort
			text += ip + " " + n.ID + ".test all.test\n"
		}
		testenv.Must(t, os.WriteFile(hosts, []byte(text), 0o644))
		c.LaunchAll()
		c.AwaitVoters(3)
		c.Do("INCR", "networks")
		for _, n := range c.Nodes {
			n.AwaitCaughtUp()
		}
		c.Stop()
	}
	c.LaunchAll()
	c.AwaitVoters(3)
	if v := c.Do("GET", "networks"); v.Str != strconv.Itoa(len(networks)) {
		t.Errorf("%+v", v)
	}
}
