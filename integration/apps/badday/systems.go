package main

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const password = "a-bad-day"

// system is a way to deploy a cluster. Without a proxy, applications use the standalone port of a follower.
type system struct {
	name    string
	proxied bool
	// secured systems have a password, and TLS between applications, proxy and nodes.
	secured bool
	// limited systems have a memory limit, whose budget takes the place of maxmemory.
	limited bool
}

var systems = []system{
	{name: "direct"},
	{name: "direct-tls-budget", secured: true, limited: true},
	{name: "proxy-budget", proxied: true, limited: true},
	{name: "proxy-tls", proxied: true, secured: true},
}

// server is a running Redis or cluster.
type server struct {
	*client
	url, caFile string
	memoryBound
}

func startRedis(t testcluster.T, o options) server {
	addr := testcluster.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	dir := t.TempDir()
	testcluster.Execute(t, "redis", filepath.Join(dir, "redis.log"), o.redis, "--bind", host, "--port", port, "--dir", dir, "--save", "")
	var conn *respclient.Conn
	testcluster.Await(t, "Redis listens", func() bool {
		conn, _ = respclient.Dial(addr)
		return conn != nil
	})
	c := newClient(t, conn)
	return server{client: c, url: "redis://" + addr, memoryBound: maxmemory{c}}
}

// start starts a cluster for a backlog that takes so many bytes in Redis. The trial fails if it has an election.
func (s system) start(t testcluster.T, o options, backlogBytes int) server {
	config := testcluster.Options{Nodes: o.nodes, DefaultTimeouts: true, Flags: strings.Fields(o.serverFlags)}
	proxyFlags := strings.Fields(o.proxyFlags)
	portFlag := "--standalone-port"
	srv := server{url: "redis://"}
	if s.secured {
		ca, cert, key := makeCertificates(t)
		config.Password = password
		config.Flags = append(config.Flags,
			"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca, "--tls-auth-clients", "no")
		proxyFlags = append(proxyFlags, "--password", password, "--tls", "--cacert", ca, "--listen-cert", cert, "--listen-key", key)
		portFlag = "--tls-standalone-port"
		srv = server{url: "rediss://:" + password + "@", caFile: ca}
	}
	var addrs []string
	config.Prepare = func(n *testcluster.Node) {
		addr := testcluster.FreeAddr(t)
		_, port, _ := net.SplitHostPort(addr)
		addrs = append(addrs, addr)
		n.Flags = append(n.Flags, portFlag, port)
		if s.limited {
			n.Wrapper = []string{"env", "GOMEMLIMIT=" + strconv.Itoa(memoryLimit(backlogBytes))}
		}
	}
	cluster := testcluster.Start(t, config)
	leader := cluster.Leader()
	forbidElections(t, leader)
	srv.client = newClient(t, leader.Dial())

	if s.proxied {
		proxy := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: addrs, Flags: proxyFlags})
		proxy.AwaitNodes(o.nodes)
		srv.url += proxy.Addr
	} else {
		srv.url += addrs[len(addrs)-1]
	}
	if s.limited {
		srv.memoryBound = &budget{client: srv.client}
	} else {
		nodes := maxmemory{srv.client}
		for _, n := range cluster.Followers() {
			nodes = append(nodes, newClient(t, n.Dial()))
		}
		srv.memoryBound = nodes
	}
	return srv
}

func forbidElections(t testcluster.T, leader *testcluster.Node) {
	before := leader.InfoInt("raft", "raft_term")
	t.Cleanup(func() {
		if after := leader.InfoInt("raft", "raft_term"); after != before {
			t.Errorf("the term has risen from %d to %d", before, after)
		}
	})
}

func makeCertificates(t testcluster.T) (ca, cert, key string) {
	dir := t.TempDir()
	for _, args := range [][]string{{"cert", "ca"}, {"cert", "node", "node", "--host", "127.0.0.1"}} {
		if out, err := exec.Command(testcluster.Binary(t), append(args, "--dir", dir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return filepath.Join(dir, "ca.crt"), filepath.Join(dir, "node.crt"), filepath.Join(dir, "node.key")
}
