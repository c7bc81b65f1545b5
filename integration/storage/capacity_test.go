package storage

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// writeSparse writes values that count as 1 MiB each, and take little space in a file.
func writeSparse(t *testing.T, c *respclient.Conn, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		talk.MustDo(t, c, "SETRANGE", "sparse"+strconv.Itoa(i), "1048575", "x")
	}
}

// TestBulkDataWithinMemoryLimit runs restores and imports against a node with a limit of 100 MiB, half of which data
// may take.
func TestBulkDataWithinMemoryLimit(t *testing.T) {
	from, redisAddr := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0], oracle.StartRedis(t)
	fits, tooLarge := filepath.Join(t.TempDir(), "fits.rdb"), filepath.Join(t.TempDir(), "large.rdb")
	writeSparse(t, from.Dial(), 0, 44)
	operator.MustRun(t, "backup", "--addr", from.RespAddr, "-o", fits)
	writeSparse(t, from.Dial(), 44, 60)
	operator.MustRun(t, "backup", "--addr", from.RespAddr, "-o", tooLarge)

	t.Setenv("GOMEMLIMIT", "90MiB")
	to := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--maxmemory", "48mb"}}).Nodes[0]
	redoubt, redis := to.Dial(), talk.Dial(t, redisAddr)
	writeSparse(t, redoubt, 100, 143)
	writeSparse(t, redis, 0, 60)
	for want, args := range map[string][]string{
		"--drop-first frees":        {"restore", fits, "--yes"},
		"the backup would take 60.": {"restore", tooLarge, "--yes", "--drop-first"},
		"the keys would take 60.":   {"import", tooLarge, "--replace"},
		"its data would take":       {"import", "redis://" + redisAddr, "--remove-all-data"},
	} {
		output, status := operator.Run(t, append(args, "--addr", to.RespAddr)...)
		if keys := talk.MustDo(t, redoubt, "DBSIZE").Int; status != 1 || !strings.Contains(output, want) || keys != 43 {
			t.Errorf("%v: exit status %d, %d keys: %s", args, status, keys, output)
		}
	}
	operator.MustRun(t, "restore", fits, "--yes", "--drop-first", "--addr", to.RespAddr)
	if keys := talk.MustDo(t, redoubt, "DBSIZE").Int; keys != 44 {
		t.Errorf("%d keys after the restore", keys)
	}

	// A source that outgrows the node blocks the import, which then stays close to the capacity.
	talk.MustDo(t, redis, "FLUSHALL")
	talk.MustDo(t, redis, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	operator.MustRun(t, "import", "redis://"+redisAddr, "--remove-all-data", "--addr", to.RespAddr)
	for i := range 60 {
		talk.MustDo(t, redis, "SET", strconv.Itoa(i), strings.Repeat("v", 1<<20))
	}
	redoubt = to.Dial()
	testenv.Eventually(t, "the import is blocked", func() bool {
		return strings.Contains(talk.MustDo(t, redoubt, "INFO", "replication").Str, "import_blocked:1")
	})
	if keys := talk.MustDo(t, redoubt, "DBSIZE").Int; keys > 51 {
		t.Errorf("%d keys were imported", keys)
	}
}

// A replica that reads nothing is given up long before client-output-buffer-limit, which exceeds the node's memory.
// Snapshots finish although the same writes overwrite what they keep alive.
func TestStalledReplicaIsGivenUpForMemory(t *testing.T) {
	testenv.FullOnly(t, "the tests of internal/base/process/heaproom and fsm/internal/memory/heaptest")
	t.Setenv("GOMEMLIMIT", "135MiB")
	node := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	c := node.Dial()
	replicas := func() string { return talk.MustDo(t, c, "INFO", "replication").Str }
	talk.MustDo(t, c, "SETRANGE", "source", "1048575", "x")
	replica, err := net.Dial("tcp", node.RespAddr)
	testenv.Must(t, err)
	defer replica.Close()
	_, err = replica.Write([]byte("SYNC\r\n"))
	testenv.Must(t, err)
	testenv.Eventually(t, "the replica is there", func() bool { return strings.Contains(replicas(), "redis_replicas:1") })
	saved, saver := make(chan string, 1), node.Dial()
	for i := range 200 {
		talk.MustDo(t, c, "BITOP", "NOT", strconv.Itoa(i%50), "source")
		if i == 100 {
			go func() {
				v, err := saver.Do("SAVE")
				saved <- fmt.Sprint(v.Str, " ", err)
			}()
		}
	}
	testenv.Eventually(t, "the replica is gone", func() bool { return strings.Contains(replicas(), "redis_replicas:0") })
	if got := <-saved; got != "OK <nil>" {
		t.Errorf("SAVE: %s", got)
	}
}
