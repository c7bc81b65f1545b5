package migration

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// TestImportOverTLS imports from a Redis that requires client certificates, with REPLICAOF and with redoubt import.
func TestImportOverTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	operator.Cert(t, "ca", "--dir", dir)
	operator.Cert(t, "node", "redis", "--host", "127.0.0.1", "--dir", dir)
	operator.Cert(t, "node", "n1", "--host", "127.0.0.1", "--dir", dir)
	operator.Cert(t, "node", "elsewhere", "--host", "10.0.0.1", "--dir", dir)
	source := func(name string) (plain, secure string) {
		secure = testcluster.FreeAddr(t)
		_, port := talk.SplitAddr(t, secure)
		return startSource(t, append(testnode.TLSFlags(file("ca.crt"), file(name+".crt"), file(name+".key")), "--tls-port", port,
			"--enable-debug-command", "yes")...), secure
	}
	plain, secure := source("redis")
	redis := talk.Dial(t, plain)
	dataset.FillRedis(t, redis, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: testnode.TLSFlags(file("ca.crt"), file("n1.crt"), file("n1.key"))})
	host, port := talk.SplitAddr(t, secure)
	if _, err := c.Leader().Try("REPLICAOF", host, port); err == nil {
		t.Error("a port for TLS was reached without")
	}
	c.Do("CONFIG", "SET", "import-tls", "yes")
	_, other := source("elsewhere")
	_, otherPort := talk.SplitAddr(t, other)
	if _, err := c.Leader().Try("REPLICAOF", host, otherPort); err == nil || !strings.Contains(err.Error(), "certificate is valid for 10.0.0.1") {
		t.Errorf("the certificate of another server: %v", err)
	}
	c.Do("REPLICAOF", host, port)
	awaitLink(c)
	c.Nodes[0].Kill9()
	c.Nodes[0].Restart() // import-tls is off again, but the running import must keep using TLS
	c.Await("the node leads again", func() bool { return c.Nodes[0].Info("replication", "role") == "slave" })
	awaitLink(c)
	c.Do("REDOUBT", "IMPORT", "ABORT")

	load := dataset.StartSourceLoad(t, plain)
	load.AwaitRounds(c, 20)
	args := []string{"rediss://" + secure, "--addr", c.Leader().RespAddr, "--cacert", file("ca.crt"), "--cert", file("n1.crt"), "--key", file("n1.key")}
	if output, status := operator.Import(t, append(args, "--cut-over")...); status != 0 {
		t.Fatalf("exit status %d: %s", status, output)
	}
	load.Stop()
	talk.SendAll(t, redis, []string{"CONFIG", "SET", "min-replicas-to-write", "0"}) // the comparison writes
	load.Verify(t, c, redis)
}
