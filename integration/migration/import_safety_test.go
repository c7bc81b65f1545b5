package migration

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var noPsync = []string{"--rename-command", "PSYNC", ""}

// sourceArgs starts a Redis with a configuration file in dir, which a cut-over needs.
func sourceArgs(t *testing.T, host, port, dir string, more []string) []string {
	file := filepath.Join(dir, "redis.conf")
	if _, err := os.Stat(file); err != nil {
		testenv.WriteFile(t, file, "")
	}
	return append([]string{file, "--port", port, "--bind", host, "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0"}, more...)
}

func startSource(t *testing.T, more ...string) string {
	t.Helper()
	return oracle.Run(t, "redis-server", func(host, port, dir string) []string { return sourceArgs(t, host, port, dir, more) })
}

// restartable is a source that a test can kill and start again.
type restartable struct {
	t         *testing.T
	addr, dir string
	flags     []string
	process   *testcluster.Process
}

func startRestartable(t *testing.T, flags ...string) *restartable {
	r := &restartable{t: t, addr: testcluster.FreeAddr(t), dir: t.TempDir(), flags: flags}
	r.start()
	return r
}

func (r *restartable) start() {
	host, port := talk.SplitAddr(r.t, r.addr)
	command := append([]string{"redis-server"}, sourceArgs(r.t, host, port, r.dir, r.flags)...)
	r.process = testcluster.Execute(r.t, "the source", filepath.Join(r.t.TempDir(), "redis.log"), command...)
	testcluster.Await(r.t, "the source has loaded its data", func() bool {
		return talk.Answers(r.addr) && strings.Contains(ask(r.t, r.addr, "INFO persistence").Str, "\nloading:0")
	})
}

// restart ends the source without a snapshot, and removes the given files.
func (r *restartable) restart(lost ...string) {
	_, _ = talk.Dial(r.t, r.addr).Do("SHUTDOWN", "NOSAVE") // The connection ends in place of a reply.
	r.process.Wait()
	for _, name := range lost {
		testenv.Must(r.t, os.RemoveAll(filepath.Join(r.dir, name)))
	}
	r.start()
}

// ask sends commands on a new connection, and returns the last reply.
func ask(t *testing.T, addr string, lines ...string) (v respclient.Value) {
	t.Helper()
	c := talk.Dial(t, addr)
	defer c.Close()
	for _, line := range lines {
		v = talk.MustDo(t, c, strings.Fields(line)...)
	}
	return v
}

func wantReply(t *testing.T, addr, line, want string) {
	t.Helper()
	if got := ask(t, addr, line).Text(); !strings.HasPrefix(got, want) {
		t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

// startShards starts a cluster that an import reaches by a relay, and returns the address of the node with the key k.
func startShards(t *testing.T) string {
	return testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1}).Owner("k").Leader().RespAddr
}

func eachWay(t *testing.T, test func(t *testing.T, to string, relayed bool)) {
	t.Run("live", func(t *testing.T) { t.Parallel(); test(t, testnode.Start(t), false) })
	t.Run("relay", func(t *testing.T) { t.Parallel(); test(t, startShards(t), true) })
}

func TestReplaceKeepsOtherKeys(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, to string, _ bool) {
		source := startSource(t)
		ask(t, source, "SET {k}both theirs", "ACL SETUSER scanner on >pw ~* &* +@all -psync")
		ask(t, to, "SET {k}own 1", "SET {k}both ours")
		operator.MustFail(t, "--remove-all-data", "import", source, "--addr", to, "--replace", "--cut-over")
		operator.MustFail(t, "--remove-all-data", "import", source, "--addr", to, "--replace", "--dry-run")
		operator.MustRun(t, "import", "redis://scanner:pw@"+source, "--addr", to, "--replace")
		wantReply(t, to, "GET {k}own", "1")
		wantReply(t, to, "GET {k}both", "theirs")
	})
}

func TestSourceThatLosesDataLeavesTheCopy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ appendOnly, lost string }{
		"empty": {"no", "dump.rdb"}, "older snapshot": {"no", "nothing"}, "lost AOF": {"yes", "appendonlydir"},
		"AOF of unknown age": {"yes", "nothing"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachWay(t, func(t *testing.T, to string, relayed bool) {
				source := startRestartable(t, "--appendonly", c.appendOnly)
				relay := startRelay(t, source.addr, to)
				ask(t, source.addr, "SET k old", "SAVE", "SET k new")
				testcluster.Await(t, "the write is here", func() bool { return ask(t, to, "GET k").Str == "new" })
				source.restart(c.lost)
				if relayed {
					if relay.Wait().Code == 0 || !strings.Contains(relay.Log(), "may have lost data") {
						t.Error(relay.Log())
					}
				} else {
					testcluster.Await(t, "the import is blocked", func() bool {
						return strings.Contains(ask(t, to, "INFO replication").Str, "import_blocked:1")
					})
					operator.MustFail(t, "may have lost data", "import", source.addr, "--addr", to, "--cut-over")
					wantReply(t, to, "REPLICAOF NO ONE", "ERR")
					wantReply(t, to, "REDOUBT IMPORT ACCEPT-LOSS", "OK")
				}
				wantReply(t, to, "GET k", "new")
			})
		})
	}
}

// A source that keeps its data in a restart is followed, and stays fenced in the next one.
func TestSourceRestartsBeforeAndAfterTheCutOver(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, to string, _ bool) {
		source := startRestartable(t)
		ask(t, source.addr, "SET k 1", "SELECT 2", "SET other 1 EX 1000")
		startRelay(t, source.addr, to)
		ask(t, source.addr, "CONFIG SET repl-ping-replica-period 3600") // A ping would outdate the snapshot.
		// Redis refuses SAVE until it has noticed that the child process of the full sync has ended.
		testcluster.Await(t, "the source has saved", func() bool { return ask(t, source.addr, "SAVE").Str == "OK" })
		source.restart()
		ask(t, source.addr, "SET k 2")
		testcluster.Await(t, "the write is here", func() bool { return ask(t, to, "GET k").Str == "2" })
		operator.MustRun(t, "import", source.addr, "--addr", to, "--cut-over")
		source.restart()
		wantReply(t, source.addr, "SET k 3", "NOREPLICAS")
	})
}

func TestCutOverRefusesAFenceThatWouldNotLast(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, to string, _ bool) {
		source := oracle.StartRedis(t)
		operator.MustFail(t, "no configuration file", "import", source, "--addr", to, "--dry-run")
		startRelay(t, source, to)
		operator.MustFail(t, "--allow-writable-source", "import", source, "--addr", to, "--cut-over")
		wantReply(t, source, "SET k 1", "OK")
		operator.MustRun(t, "import", source, "--addr", to, "--cut-over", "--allow-writable-source")
		wantReply(t, source, "SET k 2", "NOREPLICAS")
	})
}

// The master cannot save its fence, after its replica has done so.
func TestFenceOfAReplicaIsSavedAndUndone(t *testing.T) {
	t.Parallel()
	source, to := startSource(t), startShards(t)
	host, port := talk.SplitAddr(t, source)
	replica := startRestartable(t, "--replicaof", host, port)
	testcluster.Await(t, "the replica follows", func() bool { return strings.Contains(infoOf(t, replica.addr), "master_link_status:up") })
	isSaved := func() bool {
		return strings.Contains(testenv.ReadText(t, filepath.Join(replica.dir, "redis.conf")), "min-replicas-to-write 1000000")
	}
	ask(t, source, "ACL SETUSER default -config|rewrite")
	startRelay(t, source, to)
	operator.MustFail(t, "CONFIG REWRITE", "import", source, "--addr", to, "--cut-over")
	if isSaved() {
		t.Error("the replica stays fenced after a refusal")
	}
	ask(t, source, "ACL SETUSER default +@all")
	operator.MustRun(t, "import", source, "--addr", to, "--cut-over")
	if !isSaved() {
		t.Error("the replica would take writes after a restart and a failover")
	}
}

func TestCutOverRefusesGuessedSampleTimes(t *testing.T) {
	t.Parallel()
	source, to := testenv.Serve(t, answerWith(emptyDump, "TS.INCRBY", "s", "1")), testnode.Start(t)
	operator.MustRun(t, "import", source, "--addr", to)
	testcluster.Await(t, "the sample is here", func() bool { return ask(t, to, "EXISTS s").Int == 1 })
	operator.MustFail(t, "--lose-sample-times", "import", source, "--addr", to, "--cut-over", "--lose-failed-writes")
	operator.MustRun(t, "import", source, "--addr", to, "--cut-over", "--lose-sample-times")
}

func TestScanFailsIfItMissesSomething(t *testing.T) {
	t.Parallel()
	source, to := startSource(t, noPsync...), testnode.Start(t)
	ask(t, source, "MSET a 1 b 2")
	replacing := func(command, reply string) string {
		return serveAltered(t, source, func(words []string) string {
			if words[0] == command {
				return reply
			}
			return ""
		})
	}
	operator.MustFail(t, "search indexes are not copied", "import", replacing("FT._LIST", "-NOPERM no\r\n"), "--addr", to)
	wantReply(t, to, "DBSIZE", "0")
	operator.MustFail(t, "only 1 were copied", "import", replacing("SCAN", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\na\r\n"), "--addr", to)

	var mu sync.Mutex
	writer := talk.Dial(t, source)
	busy := serveAltered(t, source, func(words []string) string {
		mu.Lock()
		defer mu.Unlock()
		if words[0] == "DUMP" {
			_, _ = writer.Do("INCR", "a") // If this fails, so does the test.
		}
		return ""
	})
	operator.MustFail(t, "writes during the copy (incr)", "import", busy, "--addr", to, "--replace")
	operator.MustRun(t, "import", busy, "--addr", to, "--replace", "--lose-recent-writes")

	orphan := startSource(t, append([]string{"--replicaof", "127.0.0.1", "0"}, noPsync...)...)
	operator.MustFail(t, "may be outdated", "import", orphan, "--addr", to, "--replace")
}

func TestImportEvictsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	source := startSource(t, "--enable-debug-command", "yes", "--rdbcompression", "no")
	ask(t, source, "DEBUG POPULATE 3000 k 4000", "SAVE")
	to := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--maxmemory", "5mb", "--maxmemory-policy", "allkeys-lru"}}).Leader().RespAddr
	file := filepath.Join(oracle.DirOf(t, talk.Dial(t, source)), "dump.rdb")
	operator.MustFail(t, "--lose-evicted-keys", "import", file, "--addr", to)
	wantReply(t, to, "DBSIZE", "0")
	operator.MustFail(t, "--lose-evicted-keys", "import", source, "--addr", to, "--cut-over")
	ask(t, to, "REDOUBT IMPORT ABORT")
	operator.MustRun(t, "import", file, "--addr", to, "--lose-evicted-keys")
}

func TestEmptyFileIsNoImport(t *testing.T) {
	t.Parallel()
	operator.MustFail(t, "is empty", "import", testenv.WriteFile(t, filepath.Join(t.TempDir(), "dump.rdb"), ""), "--addr", testnode.Start(t))
}
