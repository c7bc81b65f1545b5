package backup

import (
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestBackupOfShards passes data from one shard to two, to another distribution of their slots, and back to one.
func TestBackupOfShards(t *testing.T) {
	t.Parallel()
	redis, single := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes")), testnode.Start(t)
	dataset.FillRedis(t, talk.Dial(t, single), false)
	file := filepath.Join(t.TempDir(), "backup.rdb")
	operator.MustRun(t, "backup", "--addr", single, "-o", file)
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	operator.MustRun(t, "restore", file, "--addr", testnode.AnyAddr(s))

	operator.MustRun(t, "export", "--addr", testnode.AnyAddr(s), "-o", file)
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, file))
	dataset.Same(t, redis, talk.Dial(t, single))

	operator.MustRun(t, "backup", "--addr", testnode.AnyAddr(s), "-o", file)
	testenv.Contains(t, operator.MustRun(t, "backup", "verify", file), "in 2 shards", "consistent in itself", s.All[0].ID, s.All[1].ID)
	s.All[1].Do("FLUSHALL")
	if _, status := operator.Run(t, "restore", file, "--addr", testnode.AnyAddr(s)); status != 1 {
		t.Error("the keys of another shard were replaced without confirmation")
	}
	s.Migrate(s.All[0], s.All[1], slots.Range(0, 4000))
	operator.MustRun(t, "restore", file, "--addr", testnode.AnyAddr(s), "--yes")
	s.AwaitIdle() // The move may come after the restore, and the steps below need fixed slots.

	part := filepath.Join(t.TempDir(), "part.rdb")
	testenv.Contains(t, operator.MustRun(t, "backup", "--this-shard", "--addr", testnode.AnyAddr(s), "-o", part), "only one shard")
	for want, args := range map[string][]string{
		"holds only one shard":   {"--addr", testnode.AnyAddr(s)},
		"the backup lacks slots": {"--addr", s.All[0].Leader().RespAddr, "--this-shard"},
	} {
		output, _ := operator.Run(t, append([]string{"restore", part, "--yes"}, args...)...)
		testenv.Contains(t, output, want)
	}
	s.All[1].Do("FLUSHALL")
	testenv.Contains(t, operator.MustRun(t, "restore", file, "--this-shard", "--addr", testnode.AnyAddr(s)), "left out")
	dataset.Same(t, redis, dataset.GatherShards(t, s))
}
