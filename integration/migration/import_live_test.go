package migration

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func replicaOfSource(t *testing.T, c *testcluster.Cluster, addr string) {
	t.Helper()
	host, port := talk.SplitAddr(t, addr)
	if v, err := c.Leader().Try("REPLICAOF", host, port); err != nil || v.Str != "OK" {
		t.Fatalf("REPLICAOF: %v, %v", v, err)
	}
}

func awaitLink(c *testcluster.Cluster) {
	c.Await("the source is followed", func() bool {
		info := c.Leader().Fields("replication")
		return info["master_link_status"] == "up" && info["master_sync_in_progress"] == "0"
	})
}

// cutOver performs a manual cut-over: it stops the writers, waits for the import to catch up and ends replication.
func cutOver(t *testing.T, c *testcluster.Cluster, redis *respclient.Conn, l *dataset.SourceLoad) {
	t.Helper()
	l.Stop()
	began := time.Now()
	c.Await("the cluster has all of the source's stream", func() bool {
		offset := respclient.ParseInfo(talk.MustDo(t, redis, "INFO", "replication").Str)["master_repl_offset"]
		return c.Leader().Info("replication", "slave_repl_offset") == offset
	})
	if v, err := c.Leader().Try("REPLICAOF", "NO", "ONE"); err != nil || v.Str != "OK" {
		t.Fatalf("REPLICAOF NO ONE: %v, %v", v, err)
	}
	c.Do("SET", "after", "1")
	t.Logf("from the source's last write to the cluster's first: %s", time.Since(began))
	c.Do("DEL", "after")
}

// TestImportLive imports a Redis under load, while leaders are killed and the source restarts.
func TestImportLive(t *testing.T) {
	t.Parallel()
	addr := startSource(t, "--enable-debug-command", "yes", "--save", "3600 1",
		"--repl-backlog-size", "64mb") // enough for the writes during an election
	redis := talk.Dial(t, addr)
	dataset.FillRedis(t, redis, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := dataset.StartSourceLoad(t, addr)
	load.AwaitRounds(c, 50)
	replicaOfSource(t, c, addr)
	if _, err := c.Leader().Try("SET", "k", "v"); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
		t.Errorf("a write during the import: %v", err)
	}
	killed := c.Leader()
	c.Await("the first copy has begun", func() bool { return killed.Info("replication", "import_keys") != "0" })
	killed.Kill9() // the next leader restarts the copy unless it was complete
	awaitLink(c)
	killed.Restart()
	c.AwaitVoters(3)
	load.AwaitRounds(c, 50)
	copies := strings.Count(testnode.Logs(c), fullSyncMessage)
	killed = c.Leader()
	killed.Kill9()
	load.AwaitRounds(c, 50)
	awaitLink(c)
	killed.Restart()
	if n := strings.Count(testnode.Logs(c), fullSyncMessage); n != copies {
		t.Errorf("the source has sent all its data %d times, %d before the leader died", n, copies)
	}
	if role := talk.MustDo(t, c.Leader().Dial(), "ROLE"); role.Elems[0].Str != "slave" || role.Elems[3].Str != "connected" {
		t.Errorf("ROLE: %v", role)
	}
	_, _ = redis.Do("DEBUG", "RESTART")
	c.Await("the source is back", func() bool { return talk.Answers(addr) })
	redis = talk.Dial(t, addr)
	load.AwaitRounds(c, 50)
	awaitLink(c)
	load.AwaitRounds(c, 50)
	cutOver(t, c, redis, load)
	load.Verify(t, c, redis)
}

// fullSyncMessage is logged by the leader for each full resynchronization.
const fullSyncMessage = "starting a full sync from the import source"

// withPassword starts a redis-server that asks for the password "secret".
func withPassword(t *testing.T) string {
	t.Helper()
	addr := startSource(t)
	c := talk.Dial(t, addr)
	defer c.Close()
	talk.SendAll(t, c, []string{"CONFIG", "SET", "requirepass", "secret"})
	return addr
}

// TestImportCutOver migrates with redoubt import under load, as docs/start/MIGRATION.md describes.
func TestImportCutOver(t *testing.T) {
	t.Parallel()
	addr := startSource(t, "--enable-debug-command", "yes", "--repl-diskless-sync", "no")
	redis := talk.Dial(t, addr)
	dataset.FillRedis(t, redis, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := dataset.StartSourceLoad(t, addr)
	load.AwaitRounds(c, 50)
	to := c.Followers()[0].RespAddr
	operator.MustRun(t, "import", "redis://"+addr, "--addr", to)
	load.AwaitRounds(c, 50)
	worker := talk.Dial(t, addr)
	testenv.Must(t, worker.Send("BLPOP", "jobs", "0"))
	talk.AwaitBlocked(t, addr)
	operator.MustRun(t, "import", "redis://"+addr, "--addr", to, "--cut-over")
	if v, err := worker.Receive(); err != nil || !v.IsError() {
		t.Errorf("a worker waits on at the source: %v, %v", v, err)
	}
	if v := talk.MustDo(t, redis, "SET", "late", "1"); !strings.HasPrefix(v.Str, "NOREPLICAS") {
		t.Errorf("the source takes writes: %v", v)
	}
	load.Stop()
	c.Do("SET", "after", "1")
	c.Do("DEL", "after")
	talk.SendAll(t, redis, []string{"CONFIG", "SET", "min-replicas-to-write", "0"}) // the comparison writes
	load.Verify(t, c, redis)
}

// TestImportRefusals checks that unsuitable sources are rejected at once and leave the cluster writable.
func TestImportRefusals(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	other := testcluster.Start(t, testcluster.Options{Nodes: 1})
	_, busPort, _ := net.SplitHostPort(testcluster.FreeAddr(t))
	for name, s := range map[string]struct{ addr, want string }{
		"a password":      {withPassword(t), "NOAUTH"},
		"a Redis Cluster": {startSource(t, "--cluster-enabled", "yes", "--cluster-port", busPort), "Redis Cluster"},
		"another of ours": {other.Nodes[0].RespAddr, "Redoubt"},
		"nobody is there": {testcluster.FreeAddr(t), "refused"},
	} {
		host, port, _ := net.SplitHostPort(s.addr)
		if v, err := c.Leader().Try("REPLICAOF", host, port); err == nil || !strings.Contains(err.Error(), s.want) {
			t.Errorf("%s: %v, %v", name, v, err)
		}
	}
	host, port, _ := net.SplitHostPort(withPassword(t))
	if _, err := c.Leader().Try("REDOUBT", "IMPORT", host, port, "AUTH", "wrong"); err == nil || !strings.Contains(err.Error(), "WRONGPASS") {
		t.Errorf("a wrong password: %v", err)
	}
	c.Do("SET", "k", "v")
	if _, err := c.Leader().Try("REDOUBT", "IMPORT", host, port, "AUTH", "secret"); err == nil || !strings.Contains(err.Error(), "holds data") {
		t.Errorf("a cluster with data: %v", err)
	}
	c.Do("REDOUBT", "IMPORT", host, port, "AUTH", "secret", "REPLACE")
	awaitLink(c)
	c.Do("REDOUBT", "IMPORT", "ABORT")
	c.Do("SET", "k", "v")
}
