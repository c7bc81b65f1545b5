package integration

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sourceLoad writes to a redis-server until it is stopped, and remembers what was acknowledged.
type sourceLoad struct {
	addr string
	stop func()
	mu   sync.Mutex
	// acked counts the INCRs of each writer that the source has answered.
	acked map[string]int
}

func startSourceLoad(t *testing.T, addr string) *sourceLoad {
	l := &sourceLoad{addr: addr, acked: make(map[string]int)}
	l.stop = startWorkers(t, testenv.Size(1, 3), l.write)
	return l
}

func (l *sourceLoad) write(ctx context.Context, worker int) {
	name := fmt.Sprint("writer:", worker)
	var c *respclient.Conn
	for n := 0; paced(ctx); n++ {
		if c == nil {
			var err error
			if c, err = respclient.Dial(l.addr); err != nil {
				c = nil
				time.Sleep(10 * time.Millisecond) // the source is restarting
				continue
			}
		}
		if !l.writeRound(c, name, n) {
			_ = c.Close()
			c = nil
		}
	}
}

// writeRound sends one round of writes that Redis rewrites or wraps when it propagates them: expiry times, pops,
// scripts, transactions and other databases. It reports whether all succeeded.
func (l *sourceLoad) writeRound(c *respclient.Conn, name string, n int) bool {
	i := strconv.Itoa(n)
	for _, words := range [][]string{
		{"SELECT", strconv.Itoa(n % 3)},
		{"SET", name + ":short:" + strconv.Itoa(n%50), i, "PX", strconv.Itoa(1 + n%30)},
		{"INCR", name + ":short:" + strconv.Itoa((n+25)%50)},
		{"RPUSH", name + ":list", i}, {"LPOP", name + ":list"}, {"SADD", name + ":set", i}, {"SPOP", name + ":set"},
		{"SADD", name + ":kept", strconv.Itoa(n % 1000)},
		{"EVAL", "redis.call('incrbyfloat', KEYS[1], 0.1) return redis.call('hset', KEYS[2], ARGV[1], redis.call('time')[2])", "2", name + ":float", name + ":hash", strconv.Itoa(n % 100)},
		{"XADD", name + ":stream", "MAXLEN", "100", "*", "n", i},
		{"MULTI"}, {"INCR", name + ":a"}, {"INCR", name + ":b"}, {"EXEC"},
		{"SELECT", "0"}, {"INCR", name},
	} {
		if v, err := c.Do(words...); err != nil || v.IsError() {
			return false
		}
	}
	l.mu.Lock()
	l.acked[name]++
	l.mu.Unlock()
	return true
}

func (l *sourceLoad) rounds() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, acked := range l.acked {
		n += acked
	}
	return n
}

// awaitRounds waits until the writers have completed more rounds.
func (l *sourceLoad) awaitRounds(c *testcluster.Cluster, more int) {
	from := l.rounds()
	c.Await("the source is written to", func() bool { return l.rounds() >= from+scaled(more) })
}

func replicaOfSource(t *testing.T, c *testcluster.Cluster, addr string) {
	t.Helper()
	host, port := splitAddr(t, addr)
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
func cutOver(t *testing.T, c *testcluster.Cluster, redis *respclient.Conn, l *sourceLoad) {
	t.Helper()
	l.stop()
	began := time.Now()
	c.Await("the cluster has all of the source's stream", func() bool {
		offset := respclient.ParseInfo(mustDo(t, redis, "INFO", "replication").Str)["master_repl_offset"]
		return c.Leader().Info("replication", "slave_repl_offset") == offset
	})
	if v, err := c.Leader().Try("REPLICAOF", "NO", "ONE"); err != nil || v.Str != "OK" {
		t.Fatalf("REPLICAOF NO ONE: %v, %v", v, err)
	}
	c.Do("SET", "after", "1")
	t.Logf("from the source's last write to the cluster's first: %s", time.Since(began))
	c.Do("DEL", "after")
}

// verify checks the counters against the acknowledged writes, and compares all data with the source.
func (l *sourceLoad) verify(t *testing.T, c *testcluster.Cluster, redis *respclient.Conn) {
	t.Helper()
	redoubt := c.Leader().Dial()
	for name, acked := range l.acked {
		if v := mustDo(t, redoubt, "GET", name); v.Str == "" || atoi(t, v.Str) < acked {
			t.Errorf("%s: %q, the source has acknowledged %d", name, v.Str, acked)
		}
	}
	awaitExpired(t, redis)
	t.Logf("%d turns of the writers, %d keys compared", l.rounds(), sameData(t, redis, redoubt))
}

// awaitExpired waits until the short-lived keys of a sourceLoad have expired.
func awaitExpired(t *testing.T, redis *respclient.Conn) {
	t.Helper()
	for db := range 3 {
		sendAll(t, redis, []string{"SELECT", strconv.Itoa(db)})
		for _, key := range mustDo(t, redis, "KEYS", "*:short:*").Elems {
			testcluster.Await(t, key.Str+" expires", func() bool { return mustDo(t, redis, "PTTL", key.Str).Int < 0 })
		}
	}
}

// TestImportLive imports a Redis under load, while leaders are killed and the source restarts.
func TestImportLive(t *testing.T) {
	t.Parallel()
	addr := startRedis(t, "--enable-debug-command", "yes", "--save", "3600 1",
		"--repl-backlog-size", "64mb") // enough for the writes during an election
	redis := dial(t, addr)
	fillRedis(t, redis, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := startSourceLoad(t, addr)
	load.awaitRounds(c, 50)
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
	load.awaitRounds(c, 50)
	copies := strings.Count(logs(c), fullSyncMessage)
	killed = c.Leader()
	killed.Kill9()
	load.awaitRounds(c, 50)
	awaitLink(c)
	killed.Restart()
	if n := strings.Count(logs(c), fullSyncMessage); n != copies {
		t.Errorf("the source has sent all its data %d times, %d before the leader died", n, copies)
	}
	if role := mustDo(t, c.Leader().Dial(), "ROLE"); role.Elems[0].Str != "slave" || role.Elems[3].Str != "connected" {
		t.Errorf("ROLE: %v", role)
	}
	_, _ = redis.Do("DEBUG", "RESTART")
	c.Await("the source is back", func() bool { return answers(addr) })
	redis = dial(t, addr)
	load.awaitRounds(c, 50)
	awaitLink(c)
	load.awaitRounds(c, 50)
	cutOver(t, c, redis, load)
	load.verify(t, c, redis)
}

// fullSyncMessage is logged by the leader for each full resynchronization.
const fullSyncMessage = "starting a full sync from the import source"

// withPassword starts a redis-server that asks for the password "secret".
func withPassword(t *testing.T) string {
	t.Helper()
	addr := startRedis(t)
	c := dial(t, addr)
	defer c.Close()
	sendAll(t, c, []string{"CONFIG", "SET", "requirepass", "secret"})
	return addr
}

// TestImportCutOver migrates with redoubt import under load, as docs/start/MIGRATION.md describes.
func TestImportCutOver(t *testing.T) {
	t.Parallel()
	addr := startRedis(t, "--enable-debug-command", "yes", "--repl-diskless-sync", "no")
	redis := dial(t, addr)
	fillRedis(t, redis, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := startSourceLoad(t, addr)
	load.awaitRounds(c, 50)
	to := c.Followers()[0].RespAddr
	mustRun(t, "import", "redis://"+addr, "--addr", to)
	load.awaitRounds(c, 50)
	worker := dial(t, addr)
	testenv.Must(t, worker.Send("BLPOP", "jobs", "0"))
	awaitBlocked(t, addr)
	mustRun(t, "import", "redis://"+addr, "--addr", to, "--cut-over")
	if v, err := worker.Receive(); err != nil || !v.IsError() {
		t.Errorf("a worker waits on at the source: %v, %v", v, err)
	}
	if v := mustDo(t, redis, "SET", "late", "1"); !strings.HasPrefix(v.Str, "NOREPLICAS") {
		t.Errorf("the source takes writes: %v", v)
	}
	load.stop()
	c.Do("SET", "after", "1")
	c.Do("DEL", "after")
	sendAll(t, redis, []string{"CONFIG", "SET", "min-replicas-to-write", "0"}) // the comparison writes
	load.verify(t, c, redis)
}

// TestImportRefusals checks that unsuitable sources are rejected at once and leave the cluster writable.
func TestImportRefusals(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	other := testcluster.Start(t, testcluster.Options{Nodes: 1})
	_, busPort, _ := net.SplitHostPort(testcluster.FreeAddr(t))
	for name, s := range map[string]struct{ addr, want string }{
		"a password":      {withPassword(t), "NOAUTH"},
		"a Redis Cluster": {startRedis(t, "--cluster-enabled", "yes", "--cluster-port", busPort), "Redis Cluster"},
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
