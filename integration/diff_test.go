package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Every encoding of a real server equals its file and its import, also while the server takes writes.
func TestDiffDuringAnImport(t *testing.T) {
	testenv.FullOnly(t, "TestDiffOfEverySource")
	t.Parallel()
	for _, program := range append(filepath.SplitList(os.Getenv("REDOUBT_ORACLE")), "redis-server") {
		t.Run(filepath.Base(program), func(t *testing.T) {
			t.Parallel()
			addr := startOracle(t, program, "")
			source, redis := "redis://"+addr, dial(t, addr)
			dir := mustDo(t, redis, "CONFIG", "GET", "dir").Fields()["dir"]
			fillEncodings(t, redis)
			sendAll(t, redis, []string{"SELECT", "0"}, []string{"SET", "soon", "1", "PX", "500"}, []string{"SAVE"})
			testcluster.Await(t, "the key has expired", func() bool { return mustDo(t, redis, "EXISTS", "soon").Int == 0 })
			mustRun(t, "diff", dir+"/dump.rdb", source)

			c := testcluster.Start(t, testcluster.Options{Nodes: 3})
			follower := c.Followers()[0].RespAddr
			mustRun(t, "import", source, "--addr", follower)
			load := startSourceLoad(t, addr)
			load.awaitRounds(c, 20)
			output, _ := runRedoubt(t, "diff", source, "redis://"+follower)
			testenv.Contains(t, output, " 0 different, 0 only in A, 0 only in B")
			load.stop()
			mustRun(t, "diff", source, "redis://"+follower)
		})
	}
}

func TestDiffOfARedisCluster(t *testing.T) {
	testenv.FullOnly(t, "TestDiffOfEverySource")
	t.Parallel()
	addrs, masters := startRedisCluster(t)
	ours := startRedoubt(t)
	all := append(masters, dial(t, ours))
	for i := range 100 {
		for _, c := range all {
			mustDo(t, c, "SET", fmt.Sprint("k", i), "v") // Only the key's owner among the masters accepts it.
		}
	}
	sendAll(t, dial(t, ours), []string{"MOVE", "k7", "1"})
	output, status := runRedoubt(t, "diff", "redis://"+addrs[0], "redis://"+ours, "--settle", "0")
	if status != 1 || !strings.Contains(output, "99 equal, 0 different, 1 only in A, 1 only in B") {
		t.Errorf("status %d: %s", status, output)
	}
}
