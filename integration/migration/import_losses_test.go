package migration

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	emptyDump = "REDIS0011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	// dumpWithBadKey has a hash "bad" that cannot be decoded.
	dumpWithBadKey = "REDIS0011\xfe\x00\x10\x03bad\x01x\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
)

// answerWith imitates a Redis with time series that refuses CONFIG GET. It sends a replica the dump, and then the write
// if there is one.
func answerWith(dump string, write ...string) func(net.Conn) {
	copied := fmt.Appendf(nil, "+FULLRESYNC %s 0\r\n$%d\r\n%s", foreignReplID, len(dump), dump)
	if len(write) > 0 {
		copied = respclient.AppendCommand(copied, write...)
	}
	return func(c net.Conn) { answerPsyncWith(c, string(copied)) }
}

func answerPsyncWith(c net.Conn, copied string) {
	const info = "redis_version:8.0.0\r\nrole:master\r\nmodule:name=timeseries\r\nmaster_replid:" + foreignReplID + "\r\n"
	calls := redisimport.NewCommandReader(c, 0, 1<<20)
	for args, err := calls.Next(); err == nil; args, err = calls.Next() {
		reply := "+OK\r\n"
		switch name := string(args[0]); {
		case name == "INFO":
			reply = fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
		case name == "CONFIG" && string(args[1]) == "GET":
			reply = "-NOPERM no\r\n"
		case name == "REPLCONF" && string(args[1]) == "ACK":
			continue
		case name == "PSYNC":
			reply = copied
		}
		_, _ = io.WriteString(c, reply) // The next read fails too.
	}
}

func TestIncompleteImportEndsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const key = `"bad" (database 0)`
	source, c := testenv.Serve(t, answerWith(dumpWithBadKey)), testcluster.Start(t, testcluster.Options{Nodes: 1})
	to := c.Leader().RespAddr
	testenv.Contains(t, operator.FailedImport(t, source, "--addr", to), key, "ts-* settings could not be checked")
	testenv.Contains(t, operator.FailedImport(t, source, "--addr", to, "--cut-over"), key)
	testenv.Contains(t, talk.MustDo(t, talk.Dial(t, to), "REPLICAOF", "NO", "ONE").Str, key, "ACCEPT-LOSS")
	c.Await("the status names the key", func() bool {
		output, _, _ := operator.Cluster(t, c.Leader(), "status")
		return strings.Contains(output, `"bad"`)
	})
	testenv.Contains(t, operator.MustRun(t, "import", source, "--addr", to, "--cut-over", "--lose-failed-writes"), key)
	c.Do("SET", "k", "own")

	file := filepath.Join(t.TempDir(), "appendonly.aof")
	testenv.WriteFile(t, file, string(respclient.AppendCommand(nil, "RESTORE", "bad", "0", "x")))
	testenv.Contains(t, operator.FailedImport(t, file, "--addr", to, "--merge"), key, "nothing was sent")
	testenv.Contains(t, operator.MustRun(t, "import", file, "--addr", to, "--merge", "--lose-failed-writes"), key)
}

func TestImportDryRunMakesTheRealChecks(t *testing.T) {
	testenv.FullOnly(t, "TestCutOverRefuses")
	t.Parallel()
	source := startSource(t, "--enable-debug-command", "yes")
	redis := talk.Dial(t, source)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--maxmemory", "10mb"}})
	to, file := c.Leader().RespAddr, filepath.Join(oracle.DirOf(t, redis), "dump.rdb")
	bothRefuse := func(want string, args ...string) {
		t.Helper()
		testenv.Contains(t, operator.FailedImport(t, append(args, "--addr", to, "--dry-run")...), want)
		testenv.Contains(t, operator.FailedImport(t, append(args, "--addr", to)...), want)
	}
	bothRefuse("--merge is for files", source, "--merge")
	talk.SendAll(t, redis, []string{"DEBUG", "POPULATE", "6000", "a", "1000"}, []string{"SAVE"})
	for range 2 { // The same keys need no more room.
		operator.MustRun(t, "import", file, "--addr", to, "--replace")
	}
	talk.SendAll(t, redis, []string{"FLUSHALL"}, []string{"DEBUG", "POPULATE", "6000", "b", "1000"}, []string{"SAVE"})
	bothRefuse("not enough memory", file, "--merge")
	if n := c.Do("DBSIZE").Int; n != 6000 {
		t.Errorf("%d keys after the refusal", n)
	}
	operator.MustRun(t, "import", source, "--addr", to, "--remove-all-data", "--dry-run")
	if c.Do("EXISTS", "a:1").Int != 1 {
		t.Error("the dry run has removed data")
	}
	operator.MustRun(t, "import", source, "--addr", to, "--remove-all-data")
	bothRefuse("another Redis", startSource(t), "--remove-all-data")
	operator.MustRun(t, "import", source, "--addr", to, "--cut-over")
	bothRefuse("has taken over", source, "--remove-all-data")
}
