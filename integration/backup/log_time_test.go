package backup

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const year = 365 * 24 * time.Hour

// A time server puts the clocks a year ahead, and is corrected. One way out is a restore with shifted deadlines.
func TestWayOutOfALogTimeThatIsAhead(t *testing.T) {
	testenv.FullOnly(t, "TestExtractDeadlinesOfAShardThatIsAhead and TestLogTimeFarAhead")
	t.Parallel()
	url := objstore.FolderURL(t.TempDir())
	flags := append(archiveFlags(url), "--enable-debug-command", "yes")
	old := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: flags})
	check := []string{"cluster", "check", "--strict", "--except", "archive", "--addr", old.Nodes[0].RespAddr}
	setClocks := func(offset time.Duration) {
		for _, n := range old.Nodes {
			n.Do("DEBUG", "CLOCK-OFFSET", strconv.FormatInt(offset.Milliseconds(), 10))
		}
	}
	testnode.AwaitArchive(t, old.Leader())
	operator.MustRun(t, append(check, "--patience", "20s")...)

	setClocks(year)
	old.Await("log time follows the clocks", func() bool {
		old.Do("SET", "plain", "v")
		return time.Until(time.UnixMilli(int64(old.Leader().InfoInt("raft", "raft_log_time_ms")))) > year/2
	})
	operator.MustFail(t, finding.LogTimePage, check...)
	setClocks(0)
	old.Await("the leader sees the corrected clocks", func() bool {
		return int64(old.Leader().InfoInt("raft", "raft_log_time_ahead_ms")) > (year / 2).Milliseconds()
	})
	operator.MustFail(t, "ahead of the clocks", check...)
	operator.MustRun(t, append(check, "--except", "clocks")...)

	old.Do("SET", "session", "v", "EX", "3600")
	old.Do("HSETEX", "hash", "EX", "3600", "FIELDS", "1", "f", "v")
	old.Do("XADD", "jobs", "*", "f", "v")
	old.Do("XGROUP", "CREATE", "jobs", "workers", "0")
	old.Do("XREADGROUP", "GROUP", "workers", "dead", "STREAMS", "jobs", ">")
	file := filepath.Join(t.TempDir(), "ahead.rdb")
	operator.MustRun(t, "backup", "--addr", old.Leader().RespAddr, "-o", file)
	restore := func(t *testing.T, into *testcluster.Node, args ...string) string {
		return operator.MustRun(t, append([]string{"restore", "--yes", "--addr", into.RespAddr}, args...)...)
	}

	// The old cluster's own time counts when its keys come back there.
	old.Do("UNLINK", "session", "hash")
	position := awaitPosition(t, "UNLINK", url)
	restore(t, old.Leader(), file, "--only-missing", "--shift-deadlines")
	expectAnHourLeft(t, old.Leader())
	if output := restore(t, old.Leader(), file); strings.Contains(output, "--shift-deadlines") {
		t.Error("a restore into the same cluster needs no shift")
	}
	old.Stop()

	for name, source := range map[string][]string{
		"backup":      {file},
		"chosen keys": {file, "--keys", "*"},
		"archive":     {"--archive", url, "--before", position},
	} {
		t.Run(name, func(t *testing.T) {
			n := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
			testenv.Contains(t, restore(t, n, source...), "in the future", "--shift-deadlines")
			restore(t, n, append(source, "--shift-deadlines")...)
			expectAnHourLeft(t, n)
			if claimed := n.Do("XAUTOCLAIM", "jobs", "workers", "new", "1", "0", "JUSTID").Elems[1]; len(claimed.Elems) != 1 {
				t.Error("the pending entry cannot be claimed")
			}
			n.Do("SET", "new", "v", "EXAT", strconv.FormatInt(time.Now().Unix()+600, 10))
			if n.Do("EXISTS", "plain", "new").Int != 2 {
				t.Error("a key is missing")
			}
			operator.MustRun(t, "cluster", "check", "--strict", "--addr", n.RespAddr)
		})
	}
}

// One shard's clock has gone wrong. A backup of both must not judge the other's keys by that time.
func TestWayOutWithOneShardAhead(t *testing.T) {
	testenv.FullOnly(t, "TestExtractDeadlinesOfAShardThatIsAhead")
	t.Parallel()
	start := func(flags ...string) *testcluster.Node {
		return testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: flags}).Nodes[0]
	}
	right, ahead := start(), start("--enable-debug-command", "yes")
	operator.MustRun(t, "cluster", "add-shard", ahead.RespAddr, "--addr", right.RespAddr, "--yes")
	slot := strconv.FormatInt(right.Do("CLUSTER", "KEYSLOT", "session").Int, 10)
	operator.MustRun(t, "cluster", "move-slots", slot, "--to", ahead.RespAddr, "--addr", right.RespAddr, "--yes")
	ahead.Do("DEBUG", "CLOCK-OFFSET", strconv.FormatInt(year.Milliseconds(), 10))
	testcluster.Await(t, "log time follows the clock", func() bool { // A sole voter needs to be told.
		operator.MustRun(t, "cluster", "correct-time", "--yes", "--addr", right.RespAddr)
		ahead.Do("SET", "session", "v", "EX", "3600")
		return time.Until(time.UnixMilli(ahead.Do("PEXPIRETIME", "session").Int)) > year
	})
	right.Do("HSETEX", "hash", "EX", "3600", "FIELDS", "1", "f", "v")
	operator.MustFail(t, finding.LogTimePage, "cluster", "check", "--strict", "--addr", right.RespAddr)
	file := filepath.Join(t.TempDir(), "ahead.rdb")
	operator.MustRun(t, "backup", "--addr", right.RespAddr, "-o", file)
	restore := []string{"restore", file, "--shift-deadlines", "--addr"}
	testenv.Contains(t, operator.MustRun(t, append(restore, right.RespAddr, "--dry-run")...), "apart")

	n := start("--await-restore", "yes")
	operator.MustRun(t, append(restore, n.RespAddr)...)
	expectAnHourLeft(t, n)
}

// The way out of docs/operate/DISASTER.md, for the one shard of two whose clock was wrong.
func TestCorrectTimeOfOneShard(t *testing.T) {
	t.Parallel()
	url := objstore.FolderURL(t.TempDir())
	start := func() *testcluster.Node {
		flags := append(archiveFlags(url), "--enable-debug-command", "yes")
		return testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: flags}).Nodes[0]
	}
	first, n := start(), start()
	operator.MustRun(t, "cluster", "add-shard", n.RespAddr, "--addr", first.RespAddr, "--yes")
	operator.MustRun(t, "cluster", "move-slots", "0-16383", "--to", n.RespAddr, "--addr", first.RespAddr, "--yes")
	n.Do("SET", "session", "v", "EX", "3600")
	n.Do("HSETEX", "hash", "EX", "3600", "FIELDS", "1", "f", "v")
	correct := []string{"cluster", "correct-time", "--addr", first.RespAddr}
	for _, step := range []struct {
		offset time.Duration
		says   string
	}{{year, "forward by 365.0 days"}, {0, "back by 365.0 days"}} {
		n.Do("DEBUG", "CLOCK-OFFSET", strconv.FormatInt(step.offset.Milliseconds(), 10))
		testcluster.Await(t, "the node has seen the jump, and no slot moves", func() bool {
			out, _, _ := operator.Cluster(t, first, "correct-time")
			return strings.Contains(out, step.says)
		})
		operator.MustFail(t, "pass --yes", correct...)
		testenv.Contains(t, operator.MustRun(t, append(correct, "--yes")...), "is corrected")
		testenv.Contains(t, operator.MustRun(t, correct...), "nothing was changed")
		expectAnHourLeft(t, n)
	}
	n.Do("SET", "new", "v", "EXAT", strconv.FormatInt(time.Now().Unix()+600, 10))
	testnode.AwaitArchive(t, n)
	into := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	operator.MustRun(t, "restore", "--archive", url, "--yes", "--addr", into.RespAddr)
	expectAnHourLeft(t, into)
	if into.Do("EXISTS", "new").Int != 1 {
		t.Error("the archive lacks the key that was written after the correction")
	}
}

func expectAnHourLeft(t *testing.T, n *testcluster.Node) {
	t.Helper()
	for what, seconds := range map[string]int64{
		"key":   n.Do("TTL", "session").Int,
		"field": n.Do("HTTL", "hash", "FIELDS", "1", "f").Elems[0].Int,
	} {
		if seconds < 3000 || seconds > 3601 {
			t.Errorf("the %s has %d seconds left of an hour", what, seconds)
		}
	}
}
