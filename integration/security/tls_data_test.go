package security

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestDataOverTLS runs a backup, an export, a restore and a Redis replica against a TLS-only node with a password.
func TestDataOverTLS(t *testing.T) {
	t.Parallel()
	s := testnode.StartSecure(t)
	dataset.FillRedis(t, s.Conn, false)
	talk.SendAll(t, s.Conn, []string{"SELECT", "0"})
	run := func(args ...string) {
		t.Helper()
		operator.MustRun(t, append(args, "--addr", s.Addr, "--password", "secret", "--tls", "--cacert", s.File("ca.crt"), "--cert", s.File("app.crt"), "--key", s.File("app.key"))...)
	}
	saved, exported := s.File("backup.rdb"), s.File("export.rdb")
	run("backup", "-o", saved)
	run("export", "-o", exported)
	redis := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, exported))
	if n := dataset.Same(t, redis, s.Conn); n == 0 {
		t.Error("there was nothing to compare")
	}
	talk.SendAll(t, s.Conn, []string{"SELECT", "0"}, []string{"SET", "since", "1"})
	run("restore", saved, "--yes")
	if v := talk.MustDo(t, s.Conn, "MGET", "k", "since"); v.Elems[0].Str != "v" || v.Elems[1].Str != "" {
		t.Errorf("after the restore: %v", v)
	}

	replica := talk.Dial(t, oracle.StartRedis(t, append(s.Files("n1"), "--tls-replication", "yes", "--enable-debug-command", "yes")...))
	host, port := talk.SplitAddr(t, s.Addr)
	talk.SendAll(t, replica, []string{"CONFIG", "SET", "masterauth", "secret"}, []string{"REPLICAOF", host, port})
	s.Cluster.Await("the redis-server is a replica", func() bool {
		return strings.Contains(talk.MustDo(t, replica, "INFO", "replication").Str, "master_link_status:up")
	})
	talk.SendAll(t, s.Conn, []string{"SET", "later", "1"})
	s.Cluster.Await("it gets what is written", func() bool { return talk.MustDo(t, replica, "GET", "later").Str == "1" })
	talk.SendAll(t, replica, []string{"REPLICAOF", "NO", "ONE"})
	if n := dataset.Same(t, replica, s.Conn); n == 0 {
		t.Error("there was nothing to compare")
	}
}
