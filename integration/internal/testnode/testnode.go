// Package testnode starts nodes of testcluster in the ways that several topics need, and looks at their state and
// files.
package testnode

import (
	"net"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Secret is the password of the tests that need one.
const Secret = "correct horse battery staple"

// Start starts a cluster of one node and returns its address.
func Start(t testing.TB) string {
	t.Helper()
	return testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0].RespAddr
}

// StartEitherWay starts a cluster whose ports have twins with TLS, if the test's clients use it.
func StartEitherWay(t *testing.T, o testcluster.Options) *testcluster.Cluster {
	if !bothways.Secure(t) {
		return testcluster.Start(t, o)
	}
	o.Flags = append(o.Flags, "--tls-auth-clients", "no")
	o.Flags = append(o.Flags, bothways.ServerFlags(t, "--tls-cert-file", "--tls-key-file")...)
	o.Prepare = func(n *testcluster.Node) {
		for flag, plain := range map[string]string{"--tls-port": n.RespAddr, "--tls-standalone-port": n.StandaloneAddr} {
			if plain == "" {
				continue
			}
			secure := testcluster.FreeAddr(t)
			bothways.Twin(t, plain, secure)
			_, port, _ := net.SplitHostPort(secure)
			n.Flags = append(n.Flags, flag, port)
		}
	}
	return testcluster.Start(t, o)
}

// MustNotStart launches a node that must refuse to start, and returns its output.
func MustNotStart(t *testing.T, n *testcluster.Node, flags ...string) string {
	t.Helper()
	from := len(n.Log())
	n.Launch(flags...)
	exit := n.Wait()
	output := n.Log()[from:]
	if exit.Code != 1 {
		t.Errorf("%s: exit status %d\n%s", n.ID, exit.Code, output)
	}
	return output
}

// MustStatus returns a node's status.
func MustStatus(t *testing.T, n *testcluster.Node) *testcluster.Status {
	t.Helper()
	st, err := n.Status()
	testenv.Must(t, err)
	return st
}

// AwaitFollower waits until INFO and ROLE show n as a connected replica of lead, at the leader's offset.
func AwaitFollower(c *testcluster.Cluster, n, lead *testcluster.Node) {
	host, port, _ := net.SplitHostPort(lead.RespAddr)
	c.Await(n.ID+" follows "+lead.ID, func() bool {
		master, f := lead.Fields("replication"), n.Fields("replication")
		role, err := n.Try("ROLE")
		return err == nil && f["role"] == "slave" && f["master_host"] == host && f["master_port"] == port &&
			f["master_link_status"] == "up" && f["slave_repl_offset"] == master["master_repl_offset"] &&
			f["master_replid"] == master["master_replid"] &&
			slices.Equal(role.Strings(), []string{"slave", host, port, "connected", f["slave_repl_offset"]})
	})
}

// AnyAddr returns the address of a node of the last shard.
func AnyAddr(s *testcluster.Shards) string { return s.All[len(s.All)-1].Leader().RespAddr }

// ArchivingTo returns the options of a single node that keeps an archive at url.
func ArchivingTo(url string) testcluster.Options {
	return testcluster.Options{Nodes: 1, Unchecked: true, Flags: []string{"--archive-url", url, "--archive-interval", "20ms"}}
}

// AwaitArchive waits until a node's archive has begun.
func AwaitArchive(t *testing.T, n *testcluster.Node) {
	t.Helper()
	testcluster.Await(t, "the archive has begun", func() bool { return n.Info("archive", "archive_state") == "ok" })
}
