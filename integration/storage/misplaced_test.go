package storage

import (
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func awaitDisplaced(c *testcluster.Cluster, nodes ...*testcluster.Node) {
	for _, n := range nodes {
		c.Await(n.ID+" has noticed", func() bool { return n.State() == "failed" })
	}
}

func wantNoWrite(t *testing.T, n *testcluster.Node) {
	t.Helper()
	if _, err := n.Try("SET", "late", "1"); err == nil {
		t.Errorf("%s has acknowledged a write", n.ID)
	}
}

func wantToolFails(t *testing.T, n *testcluster.Node, want string, args ...string) {
	t.Helper()
	stdout, stderr, code := operator.Cluster(t, n, args...)
	if code == 0 {
		t.Errorf("cluster %s has succeeded", args[0])
	}
	testenv.Contains(t, stdout+stderr, want)
}

// TestAllDirectoriesDeleted leaves the only copy of the data in memory, and follows docs/operate/DISASTER.md from
// there.
func TestAllDirectoriesDeleted(t *testing.T) {
	t.Parallel()
	ports := map[string]string{}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Unchecked: true, Prepare: func(n *testcluster.Node) {
		_, ports[n.ID] = talk.SplitAddr(t, testcluster.FreeAddr(t))
		n.Flags = append(n.Flags, "--http-port", ports[n.ID])
	}})
	c.Do("SET", "order", "17")
	leader := c.Leader()
	for _, n := range c.Nodes {
		c.Await("the directory is deleted", func() bool { return os.RemoveAll(n.Dir) == nil }) // The node may add a file.
	}
	awaitDisplaced(c, c.Nodes...)

	for _, n := range c.Nodes {
		wantNoWrite(t, n)
		for page, want := range map[string]int{"/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
			resp, err := http.Get("http://" + net.JoinHostPort("127.0.0.1", ports[n.ID]) + page)
			testenv.Must(t, err)
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s of %s: %s", page, n.ID, resp.Status)
			}
		}
		if _, err := os.Stat(n.Dir); err == nil {
			t.Errorf("%s has made its directory again", n.ID)
		}
	}
	wantToolFails(t, leader, "swapped or deleted", "check")
	wantToolFails(t, leader, "nothing was restarted", "roll", "--restart-command", "false")
	status, _, _ := operator.Cluster(t, leader, "status")
	testenv.Contains(t, status, "stop no node before you have run redoubt backup")
	file := filepath.Join(t.TempDir(), "backup.rdb")
	operator.MustRun(t, "backup", "--lose-recent-writes", "--addr", leader.RespAddr, "-o", file)
	for _, n := range c.Nodes {
		if exit := n.Term(); exit.Code != 0 {
			t.Errorf("%s: exit status %d", n.ID, exit.Code)
		}
	}

	fresh := testcluster.Start(t, testcluster.Options{Nodes: 1})
	operator.MustRun(t, "restore", file, "--addr", fresh.Leader().RespAddr, "--yes")
	if got := fresh.Do("GET", "order"); got.Str != "17" {
		t.Errorf("the backup has %v", got)
	}
}

// TestDirectoryDeletedInAnEntry needs the node to notice the deletion while an entry runs. Slow scripts make that
// likely, and a node that has noticed between two entries is replaced by another.
func TestDirectoryDeletedInAnEntry(t *testing.T) {
	t.Parallel()
	for range 10 {
		c := testcluster.Start(t, testcluster.Options{Nodes: 1, Unchecked: true, Prepare: func(n *testcluster.Node) {
			n.Flags = append(n.Flags, "--read-consistency", "stale", "--follower-read-consistency", "local")
		}})
		c.Do("SET", "order", "17")
		n := c.Leader()
		deleteUnderSlowScripts(t, c, n)
		_, err := n.Try("GET", "order")
		if err == nil || !strings.Contains(err.Error(), "could not apply the log") {
			c.Stop()
			continue
		}
		file := filepath.Join(t.TempDir(), "backup.rdb")
		operator.MustRun(t, "backup", "--lose-recent-writes", "--addr", n.RespAddr, "-o", file)
		if exit := n.Term(); exit.Code != 0 {
			t.Errorf("exit status %d", exit.Code)
		}
		fresh := testcluster.Start(t, testcluster.Options{Nodes: 1})
		operator.MustRun(t, "restore", file, "--addr", fresh.Leader().RespAddr, "--yes")
		if got := fresh.Do("GET", "order"); got.Str != "17" {
			t.Errorf("the backup has %v", got)
		}
		return
	}
	t.Fatal("no node has concealed an entry")
}

// deleteUnderSlowScripts returns once the node has failed, and all its clients have got an error.
func deleteUnderSlowScripts(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	const script = `redis.call('INCR', 'runs') local s = string.rep('x', 1e6) for _ = 1, 20 do redis.sha1hex(s) end return 1`
	// Only an entry that runs for two ticks ends with a write to the stable store. If this file is truncated, as by a
	// copy over the directory, every entry ends so.
	testenv.Must(t, os.Truncate(filepath.Join(n.Dir, "applying"), 0))
	var clients sync.WaitGroup
	defer clients.Wait()
	for range 4 {
		clients.Go(func() {
			for err := error(nil); err == nil; {
				_, err = n.Try("EVAL", script, "0")
			}
		})
	}
	c.Await("the scripts run", func() bool { v, err := n.Try("GET", "runs"); return err == nil && v.Str != "" })
	c.Await("the directory is deleted", func() bool { return os.RemoveAll(n.Dir) == nil })
	awaitDisplaced(c, n)
}

// TestSwappedDirectoryHasNoVote swaps the leader's directory under load. The others go on, but not with its help.
func TestSwappedDirectoryHasNoVote(t *testing.T) {
	testenv.FullOnly(t, "TestAllDirectoriesDeleted and the tests of cluster/storage")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, Prepare: func(n *testcluster.Node) {
		n.Flags = append(n.Flags, "--logfile", filepath.Join(n.Dir, "redoubt.log"))
	}})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
	load.AwaitAcks(pace.Scaled(100))
	swapped, hidden := c.Leader(), filepath.Join(t.TempDir(), "hidden")
	testenv.Must(t, errors.Join(os.Rename(swapped.Dir, hidden), os.Mkdir(swapped.Dir, 0o700)))
	awaitDisplaced(c, swapped)
	load.AwaitAcks(pace.Scaled(100))
	record := load.Stop()

	leader := c.Leader()
	wantToolFails(t, leader, "swapped or deleted", "check")
	for _, n := range c.Nodes {
		if n != leader && n != swapped {
			n.Kill9()
			wantNoWrite(t, leader)
			if _, err := leader.Try("GET", "late"); err == nil {
				t.Error("a read was confirmed by the node without a directory")
			}
			n.Restart()
		}
	}

	swapped.Term()
	testenv.Must(t, os.Remove(swapped.Dir)) // This fails unless it is empty.
	testenv.Must(t, os.Rename(hidden, swapped.Dir))
	swapped.Restart()
	awaitReads(c, swapped)
	record.VerifyAt(c, swapped)
}

func TestRenamedParentFailsOnlyTheCheck(t *testing.T) {
	testenv.FullOnly(t, "TestAllDirectoriesDeleted and the tests of cluster/storage")
	t.Parallel()
	parent := filepath.Join(t.TempDir(), "parent")
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Prepare: func(n *testcluster.Node) { n.Dir = filepath.Join(parent, "data") }})
	n := c.Leader()
	passes := func() bool {
		_, _, code := operator.Cluster(t, n, "check")
		return code == 0
	}
	testenv.Must(t, os.Rename(parent, parent+".new"))
	c.Await("the check fails", func() bool { return !passes() })
	wantToolFails(t, n, "was moved", "roll", "--allow-pause", "--restart-command", "false")
	writeSegments(n)
	operator.MustRun(t, "cluster", "snapshot", "--addr", n.RespAddr)
	testenv.Must(t, os.Rename(parent+".new", parent))
	c.Await("the check passes", passes)
	n.Kill9()
	n.Restart()
	if got := c.Do("DBSIZE"); got.Int != segmentWrites {
		t.Errorf("%d keys after a restart", got.Int)
	}
}

const segmentWrites = 20

// writeSegments writes enough for the log to begin a new segment.
func writeSegments(n *testcluster.Node) {
	for i := range segmentWrites {
		n.Do("SET", strconv.Itoa(i), strings.Repeat("x", 1<<20))
	}
}

// TestMountsUnderARunningNode uses real mounts, in a namespace that ends with the node.
func TestMountsUnderARunningNode(t *testing.T) {
	testenv.FullOnly(t, "TestAllDirectoriesDeleted and the tests of cluster/storage")
	t.Parallel()
	if err := exec.Command(operator.LookPath(t, "unshare"), "--mount", "true").Run(); err != nil {
		testenv.Skipf(t, "cannot make a mount namespace: %v", err)
	}
	volume, newcomer := t.TempDir(), t.TempDir()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Unchecked: true, Prepare: func(n *testcluster.Node) {
		testenv.Must(t, os.MkdirAll(n.Dir, 0o700))
		n.Wrapper = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" "$1" && shift && exec "$@"`, volume, n.Dir}
	}})
	n := c.Leader()
	inNamespace := func(script string) {
		t.Helper()
		cmd := exec.Command(operator.LookPath(t, "nsenter"), "--mount", "--target", strconv.Itoa(n.Pid()), "sh", "-ec", script, n.Dir, volume, newcomer)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	// The pause is how long the node may take to notice anything.
	inNamespace(`mount -o remount,bind,noatime "$0"; mount --bind "$1" "$0"; umount "$0"; sleep 2`)
	writeSegments(n)
	operator.MustRun(t, "cluster", "check", "--addr", n.RespAddr)

	inNamespace(`mount --bind "$2" "$0"`)
	c.Await("writes are refused", func() bool {
		_, err := n.Try("SET", "0", strings.Repeat("y", 1<<20))
		return err != nil
	})
	awaitDisplaced(c, n)
	n.Term()
	if entries, err := os.ReadDir(newcomer); err != nil || len(entries) > 0 {
		t.Errorf("the newcomer has %v, %v", entries, err)
	}
	n.Restart()
	if got := c.Do("DBSIZE"); got.Int != segmentWrites {
		t.Errorf("%d keys after a restart", got.Int)
	}
}
