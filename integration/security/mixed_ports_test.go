package security

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// twoPorts is a cluster whose nodes have a TLS port beside the plain one. dir has the certificates.
type twoPorts struct {
	*testcluster.Cluster
	dir     string
	tlsAddr map[*testcluster.Node]string
}

func startWithTwoPorts(t *testing.T) twoPorts {
	c := twoPorts{dir: t.TempDir(), tlsAddr: map[*testcluster.Node]string{}}
	operator.Cert(t, "ca", "--dir", c.dir)
	operator.Cert(t, "client", "app", "--dir", c.dir)
	operator.Cert(t, "node", "node", "--host", "127.0.0.1", "--dir", c.dir)
	c.Cluster = testcluster.Start(t, testcluster.Options{Nodes: 3, Prepare: func(n *testcluster.Node) {
		c.tlsAddr[n] = testcluster.FreeAddr(t)
		_, port := talk.SplitAddr(t, c.tlsAddr[n])
		n.Flags = append(n.Flags, testnode.TLSFlags(c.file("ca.crt"), c.file("node.crt"), c.file("node.key"))...)
		n.Flags = append(n.Flags, "--tls-port", port)
	}})
	return c
}

func (c twoPorts) file(name string) string { return filepath.Join(c.dir, name) }

// client is a kind of client: how it connects to a node, and which port of a node it must be given.
type client struct {
	dial func(*testcluster.Node) *respclient.Conn
	port func(*testcluster.Node) string
}

func (c twoPorts) clients(t *testing.T) (plain, secure client) {
	portOf := func(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }
	plain.dial = func(n *testcluster.Node) *respclient.Conn { return talk.Dial(t, n.RespAddr) }
	plain.port = func(n *testcluster.Node) string { return portOf(n.RespAddr) }
	secure.dial = func(n *testcluster.Node) *respclient.Conn { return talk.DialTLS(t, c.tlsAddr[n], c.dir) }
	secure.port = func(n *testcluster.Node) string { return portOf(c.tlsAddr[n]) }
	return plain, secure
}

func TestRepliesNameThePortsOfTheClientsKind(t *testing.T) {
	t.Parallel()
	c := startWithTwoPorts(t)
	lead, follower, other := c.Leader(), c.Followers()[0], c.Followers()[1]
	plain, secure := c.clients(t)
	var listeners []*respclient.Conn
	for _, kind := range []client{plain, secure} {
		for _, r := range []struct {
			at, named     *testcluster.Node
			command, lead string
		}{
			{follower, lead, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "127.0.0.1 "},
			{lead, lead, "SENTINEL MASTERS", " port "},
			{follower, other, "SENTINEL REPLICAS mymaster", " port "},
			{follower, lead, "SENTINEL REPLICAS mymaster", "master-port "},
			{follower, other, "SENTINEL SENTINELS mymaster", " port "},
			{follower, follower, "SENTINEL CONFIG GET announce-port", "announce-port "},
			{follower, lead, "SENTINEL INFO-CACHE mymaster", "master_port:"},
			{follower, lead, "ROLE", "127.0.0.1 "},
			{lead, follower, "ROLE", "127.0.0.1 "},
			{follower, lead, "INFO replication", "master_port:"},
			{lead, follower, "INFO replication", ",port="},
			{lead, lead, "INFO raft", "raft_leader_addr:127.0.0.1:"},
		} {
			conn, want, got := kind.dial(r.at), r.lead+kind.port(r.named), ""
			testcluster.Await(t, r.command+" has "+want, func() bool {
				got = talk.FlatText(talk.MustDo(t, conn, strings.Fields(r.command)...))
				return strings.Contains(got, want)
			}, func() string { return got })
		}
		listeners = append(listeners, kind.dial(other))
		talk.MustDo(t, listeners[len(listeners)-1], "SUBSCRIBE", "+switch-master")
	}

	follower.Promote()
	for i, kind := range []client{plain, secure} {
		event, err := listeners[i].Receive()
		testenv.Must(t, err)
		testenv.Contains(t, talk.FlatText(event), kind.port(lead)+" 127.0.0.1 "+kind.port(follower))

		// A Sentinel of Redis still takes the former leader for its master.
		sentinel, name := kind.dial(other), fmt.Sprint("watched", i)
		talk.MustDo(t, sentinel, "SUBSCRIBE", "__sentinel__:hello")
		follower.Do("PUBLISH", "__sentinel__:hello", "127.0.0.1,1,id,1,"+name+",127.0.0.1,"+kind.port(lead)+",1")
		for hello := ""; !strings.Contains(hello, name+",127.0.0.1,"+kind.port(follower)); {
			message, err := sentinel.Receive()
			testenv.Must(t, err)
			hello = talk.FlatText(message)
		}
	}
}

func TestNodesThatDifferInTheirPorts(t *testing.T) {
	t.Parallel()
	c := startWithTwoPorts(t)
	both, changed := c.Leader(), c.Followers()[0]
	plain, secure := c.clients(t)
	file := testenv.WriteFile(t, c.file("redoubt.conf"), fmt.Sprintf(
		"bind 127.0.0.1\nport %s\ntls-port %s\ntls-ca-cert-file %s\ntls-cert-file %s\ntls-key-file %s\n",
		plain.port(both), secure.port(both), c.file("ca.crt"), c.file("node.crt"), c.file("node.key")))
	withFile := []string{"--config", file}
	withTLS := []string{"--addr", c.tlsAddr[both], "--tls", "--cacert", c.file("ca.crt"), "--cert", c.file("app.crt"), "--key", c.file("app.key")}
	run := func(line string, flags []string) string {
		return operator.MustRun(t, append(strings.Fields(line), flags...)...)
	}
	changed.Kill9()
	changed.Flags = append(changed.Flags, "--port", "0")
	changed.Launch()
	for _, flags := range [][]string{withFile, withTLS} {
		run("cluster check --voters 3 --patience 1m", flags)
		for _, leader := range []*testcluster.Node{changed, both} {
			run("cluster transfer-leader "+leader.ID, flags)
			run("cluster config set slowlog-max-len 77", flags)
			run("backup --follower -o "+filepath.Join(t.TempDir(), "backup"), flags)
		}
	}
	changed.Kill9() // The final comparison of the nodes' data needs their plain ports.
}
