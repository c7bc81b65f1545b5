package integration

import (
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// anyAddr returns the address of a node of the last shard.
func anyAddr(s *testcluster.Shards) string { return s.All[len(s.All)-1].Leader().RespAddr }

// gatherShards copies all shards into a new cluster of one node, by way of a backup.
func gatherShards(t *testing.T, s *testcluster.Shards) *respclient.Conn {
	t.Helper()
	file, addr := filepath.Join(t.TempDir(), "all.rdb"), startRedoubt(t)
	mustRun(t, "backup", "--addr", anyAddr(s), "-o", file)
	mustRun(t, "restore", file, "--addr", addr)
	return dial(t, addr)
}

// TestBackupOfShards passes data from one shard to two, to another distribution of their slots, and back to one.
func TestBackupOfShards(t *testing.T) {
	t.Parallel()
	redis, single := dial(t, startRedis(t, "--enable-debug-command", "yes")), startRedoubt(t)
	fillRedis(t, dial(t, single), false)
	file := filepath.Join(t.TempDir(), "backup.rdb")
	mustRun(t, "backup", "--addr", single, "-o", file)
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	mustRun(t, "restore", file, "--addr", anyAddr(s))

	mustRun(t, "export", "--addr", anyAddr(s), "-o", file)
	loadRDB(t, redis, testenv.ReadFile(t, file))
	sameData(t, redis, dial(t, single))

	mustRun(t, "backup", "--addr", anyAddr(s), "-o", file)
	testenv.Contains(t, mustRun(t, "backup", "verify", file), "in 2 shards", "consistent in itself", s.All[0].ID, s.All[1].ID)
	s.All[1].Do("FLUSHALL")
	if _, status := runRedoubt(t, "restore", file, "--addr", anyAddr(s)); status != 1 {
		t.Error("the keys of another shard were replaced without confirmation")
	}
	s.Migrate(s.All[0], s.All[1], slots.Range(0, 4000))
	mustRun(t, "restore", file, "--addr", anyAddr(s), "--yes")
	s.AwaitIdle() // The move may come after the restore, and the steps below need fixed slots.

	part := filepath.Join(t.TempDir(), "part.rdb")
	testenv.Contains(t, mustRun(t, "backup", "--this-shard", "--addr", anyAddr(s), "-o", part), "only one shard")
	for want, args := range map[string][]string{
		"holds only one shard":   {"--addr", anyAddr(s)},
		"the backup lacks slots": {"--addr", s.All[0].Leader().RespAddr, "--this-shard"},
	} {
		output, _ := runRedoubt(t, append([]string{"restore", part, "--yes"}, args...)...)
		testenv.Contains(t, output, want)
	}
	s.All[1].Do("FLUSHALL")
	testenv.Contains(t, mustRun(t, "restore", file, "--this-shard", "--addr", anyAddr(s)), "left out")
	sameData(t, redis, gatherShards(t, s))
}
