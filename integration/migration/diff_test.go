package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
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
			addr := oracle.Start(t, program, "")
			source, redis := "redis://"+addr, talk.Dial(t, addr)
			dir := talk.MustDo(t, redis, "CONFIG", "GET", "dir").Fields()["dir"]
			dataset.FillEncodings(t, redis)
			talk.SendAll(t, redis, []string{"SELECT", "0"}, []string{"SET", "soon", "1", "PX", "500"}, []string{"SAVE"})
			testcluster.Await(t, "the key has expired", func() bool { return talk.MustDo(t, redis, "EXISTS", "soon").Int == 0 })
			operator.MustRun(t, "diff", dir+"/dump.rdb", source)

			c := testcluster.Start(t, testcluster.Options{Nodes: 3})
			follower := c.Followers()[0].RespAddr
			operator.MustRun(t, "import", source, "--addr", follower)
			load := dataset.StartSourceLoad(t, addr)
			load.AwaitRounds(c, 20)
			output, _ := operator.Run(t, "diff", source, "redis://"+follower)
			testenv.Contains(t, output, " 0 different, 0 only in A, 0 only in B")
			load.Stop()
			operator.MustRun(t, "diff", source, "redis://"+follower)
		})
	}
}

func TestDiffOfARedisCluster(t *testing.T) {
	testenv.FullOnly(t, "TestDiffOfEverySource")
	t.Parallel()
	addrs, masters := startRedisCluster(t)
	ours := testnode.Start(t)
	all := append(masters, talk.Dial(t, ours))
	for i := range 100 {
		for _, c := range all {
			talk.MustDo(t, c, "SET", fmt.Sprint("k", i), "v") // Only the key's owner among the masters accepts it.
		}
	}
	talk.SendAll(t, talk.Dial(t, ours), []string{"MOVE", "k7", "1"})
	output, status := operator.Run(t, "diff", "redis://"+addrs[0], "redis://"+ours, "--settle", "0")
	if status != 1 || !strings.Contains(output, "99 equal, 0 different, 1 only in A, 1 only in B") {
		t.Errorf("status %d: %s", status, output)
	}
	if output, status = operator.Run(t, "diff", addrs[0], addrs[1]); status != 2 || !strings.Contains(output, "the same cluster") {
		t.Errorf("status %d: %s", status, output)
	}
}

func TestDiffAndUsageOfSingleNodes(t *testing.T) {
	testenv.FullOnly(t, "TestDiffOfEverySource")
	t.Parallel()
	for _, mode := range []string{"no", "yes"} {
		t.Run("cluster-enabled "+mode, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--cluster-enabled", mode}})
			leader, followers := c.Leader(), c.Followers()
			talk.SendAll(t, talk.Dial(t, leader.RespAddr), []string{"SET", "k", "v"})
			expect := func(status int, want string, args ...string) {
				t.Helper()
				if output, got := operator.Run(t, args...); got != status || !strings.Contains(output, want) {
					t.Errorf("%q: status %d, want %d and %q", args, got, status, want)
				}
			}
			alone := followers[0].RespAddr
			expect(0, "just these two nodes", "diff", leader.RespAddr, alone)
			expect(2, "the same server", "diff", alone, alone)
			expect(0, "in 1 key", "usage", "--addr", alone, "--require-leader")
			file := filepath.Join(t.TempDir(), "backup.rdb")
			operator.MustRun(t, "backup", "--addr", leader.RespAddr, "-o", file)

			leader.Kill9()
			followers[1].Kill9()
			var waiting sync.WaitGroup // Each waits for an election.
			waiting.Go(func() { expect(0, "its keys may be outdated", "usage", "--addr", alone, "--allow-stale") })
			waiting.Go(func() { expect(1, "--allow-stale", "usage", "--addr", alone) })
			waiting.Go(func() { expect(0, "its keys may be outdated", "diff", file, alone, "--allow-stale") })
			waiting.Go(func() { expect(2, "--allow-stale", "diff", file, alone) })
			waiting.Wait()
		})
	}
}

func TestUsageFindsTheSizeOfAnUnevenHash(t *testing.T) {
	testenv.FullOnly(t, "TestUsageOfEverySource")
	t.Parallel()
	addr := oracle.StartRedis(t)
	const fill = "for i = 1, 2000 do redis.call('HSET', 'carts', i, ('x'):rep(i == 1 and 8000000 or 10)) end"
	talk.SendAll(t, talk.Dial(t, addr), []string{"EVAL", fill, "0"})
	testenv.Contains(t, operator.MustRun(t, "usage", addr), "--all has it look at all")
	if output := operator.MustRun(t, "usage", addr, "--all"); !regexp.MustCompile(`: [78]\.\d MiB in 1 key`).MatchString(output) {
		t.Error(output)
	}
}
