package integration

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// secureNode is a TLS-only node that requires client certificates and the password "secret".
type secureNode struct {
	*respclient.Conn
	c    *testcluster.Cluster
	dir  string // holds the certificates
	addr string
}

func startSecure(t *testing.T) *secureNode {
	s := &secureNode{dir: t.TempDir(), addr: testcluster.FreeAddr(t)}
	runCert(t, "ca", "--dir", s.dir)
	runCert(t, "client", "app", "--dir", s.dir)
	runCert(t, "node", "n1", "--host", "127.0.0.1", "--dir", s.dir)
	_, port := splitAddr(t, s.addr)
	s.c = testcluster.New(t, testcluster.Options{Password: "secret", Unchecked: true}) // the checks do not use TLS
	n := s.c.Add()
	n.Flags = append(s.files("n1"), "--port", "0", "--tls-port", port, "--bootstrap")
	n.Launch()
	s.c.Await("the node serves", func() bool { return strings.Contains(n.Log(), "ready to accept connections") })
	s.Conn = dialTLS(t, s.addr, s.dir)
	sendAll(t, s.Conn, []string{"AUTH", "secret"})
	s.c.Await("the node leads", func() bool {
		v, err := s.Do("SET", "k", "v")
		return err == nil && !v.IsError()
	})
	return s
}

// files returns the TLS flags for the named certificate. They work for redis-server too.
func (s *secureNode) files(name string) []string {
	return tlsFlags(s.file("ca.crt"), s.file(name+".crt"), s.file(name+".key"))
}

func (s *secureNode) file(name string) string { return filepath.Join(s.dir, name) }

// TestDataOverTLS runs a backup, an export, a restore and a Redis replica against a TLS-only node with a password.
func TestDataOverTLS(t *testing.T) {
	t.Parallel()
	s := startSecure(t)
	fillRedis(t, s.Conn, false)
	sendAll(t, s.Conn, []string{"SELECT", "0"})
	run := func(args ...string) {
		t.Helper()
		mustRun(t, append(args, "--addr", s.addr, "--password", "secret", "--tls", "--cacert", s.file("ca.crt"), "--cert", s.file("app.crt"), "--key", s.file("app.key"))...)
	}
	saved, exported := s.file("backup.rdb"), s.file("export.rdb")
	run("backup", "-o", saved)
	run("export", "-o", exported)
	redis := dial(t, startRedis(t, "--enable-debug-command", "yes"))
	loadRDB(t, redis, testenv.ReadFile(t, exported))
	if n := sameData(t, redis, s.Conn); n == 0 {
		t.Error("there was nothing to compare")
	}
	sendAll(t, s.Conn, []string{"SELECT", "0"}, []string{"SET", "since", "1"})
	run("restore", saved, "--yes")
	if v := mustDo(t, s.Conn, "MGET", "k", "since"); v.Elems[0].Str != "v" || v.Elems[1].Str != "" {
		t.Errorf("after the restore: %v", v)
	}

	replica := dial(t, startRedis(t, append(s.files("n1"), "--tls-replication", "yes", "--enable-debug-command", "yes")...))
	host, port := splitAddr(t, s.addr)
	sendAll(t, replica, []string{"CONFIG", "SET", "masterauth", "secret"}, []string{"REPLICAOF", host, port})
	s.c.Await("the redis-server is a replica", func() bool {
		return strings.Contains(mustDo(t, replica, "INFO", "replication").Str, "master_link_status:up")
	})
	sendAll(t, s.Conn, []string{"SET", "later", "1"})
	s.c.Await("it gets what is written", func() bool { return mustDo(t, replica, "GET", "later").Str == "1" })
	sendAll(t, replica, []string{"REPLICAOF", "NO", "ONE"})
	if n := sameData(t, replica, s.Conn); n == 0 {
		t.Error("there was nothing to compare")
	}
}
