package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestUndoOfKeysThatWereWrittenSince(t *testing.T) {
	t.Parallel()
	url := objstore.FolderURL(t.TempDir())
	neighbour, c := testcluster.Start(t, testnode.ArchivingTo(url)), testcluster.Start(t, testnode.ArchivingTo(url))
	testnode.AwaitArchive(t, neighbour.Leader())
	testnode.AwaitArchive(t, c.Leader())
	c.Do("RPUSH", "queue", "a", "b")
	c.Do("MSET", "gone", "1", "\xff *", "old")
	c.Do("FLUSHALL")
	c.Do("RPUSH", "queue", "c")
	c.Do("SET", "\xff *", "new")
	restore := func(flags string) []string {
		return strings.Fields("restore --before FLUSHALL --addr " + c.Leader().RespAddr + " " + flags)
	}
	testenv.Contains(t, operator.MustRun(t, restore("--only-missing --as old:* --dry-run")...), "1 key would be restored", "queue (database 0)")
	operator.MustFail(t, "one *", restore("--only-missing --as old:")...)
	operator.MustFail(t, "--to-db", restore("--only-missing --to-db 16")...)
	testenv.Contains(t, operator.MustRun(t, restore("--only-missing --as old:*")...), "1 key restored", `"\xff *" (database 0)`, "2 old values copied")
	keys := slices.Sorted(slices.Values(c.Do("KEYS", "*").Strings()))
	got := fmt.Sprint(keys, c.Do("LRANGE", "old:queue", "0", "-1").Strings(), c.Do("LRANGE", "queue", "0", "-1").Strings())
	if got != "[gone old:queue old:\xff * queue \xff *] [a b] [c]" {
		t.Errorf("%q", got)
	}
	operator.MustFail(t, "not every old value has a place", restore("--keys queue --as old:*")...)
	operator.MustRun(t, restore("--to-db 9")...)
	testenv.Contains(t, c.Leader().Info("keyspace", "db9"), "keys=3,")
}

// A large value is built in parts, which must be in the slot of its new name.
func TestLargeValueBesideTheNewOne(t *testing.T) {
	testenv.FullOnly(t, "TestUndoOfKeysThatWereWrittenSince")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--cluster-enabled", "yes", "--cluster-enforce-slots", "yes"}})
	file, addr, large := filepath.Join(t.TempDir(), "backup.rdb"), c.Leader().RespAddr, incompressible(3<<20)
	c.Do("RPUSH", "list", large, large)
	for i := range 30 {
		c.Do("SET", fmt.Sprint("k", i), "v")
	}
	operator.MustRun(t, "backup", "--addr", addr, "-o", file)
	c.Do("LPOP", "list")
	operator.MustFail(t, "no archive-url", "restore", "--before", "LPOP", "--addr", addr)
	_, rest, _ := strings.Cut(operator.MustRun(t, "restore", file, "--addr", addr, "--only-missing", "--as", "*.old"), "and 11 more; all are listed in ")
	listed, _, _ := strings.Cut(rest, "\n")
	defer os.Remove(listed)
	testenv.Contains(t, testenv.ReadText(t, listed), "list (database 0)")
	if got := fmt.Sprint(c.Do("LLEN", "list").Int, c.Do("LLEN", "list.old").Int, c.Do("DBSIZE").Int); got != "1 2 62" {
		t.Error(got)
	}
}
