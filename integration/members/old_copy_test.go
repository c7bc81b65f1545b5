package members

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// forgetWrite leaves an acknowledged write on the leader alone: the node that shared it is put back from a copy, and
// the third was down all along, so it cannot know. All three are stopped.
func forgetWrite(t *testing.T) (c *testcluster.Cluster, leader, behind, old *testcluster.Node) {
	c = testcluster.Start(t, testcluster.Options{Nodes: 3})
	behind, old = c.Followers()[0], c.Followers()[1]
	behind.AwaitCaughtUp()
	behind.Kill9()
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	old.Term()
	testenv.Must(t, os.CopyFS(snapshot, os.DirFS(old.Dir)))
	old.Restart()
	c.Do("SET", "order", "paid")
	leader = c.Leader()
	if leader == old {
		leader = c.Followers()[0]
	}
	leader.AwaitCaughtUp()
	old.Kill9()
	leader.Term()
	testenv.Must(t, os.RemoveAll(old.Dir))
	testenv.Must(t, os.Rename(snapshot, old.Dir))
	return c, leader, behind, old
}

func TestOldCopyFlag(t *testing.T) {
	t.Parallel()
	testenv.FullOnly(t, "TestOldCopyDoesNotVote in package cluster")
	c, leader, behind, old := forgetWrite(t)
	old.Restart("--old-copy")
	behind.Restart()
	c.Await("the status to name the old copy", func() bool {
		return strings.Contains(behind.Do("REDOUBT", "STATUS").Text(), "old copy")
	})
	leader.Restart()
	if got := c.Do("GET", "order").Text(); got != "paid" {
		t.Errorf("GET order: %q", got)
	}
	c.Await("the old copy to catch up", func() bool { return strings.Contains(old.Log(), "votes again") })
	c.CheckDigests()
}

// TestLostWritesAreKept follows docs/operate/DISASTER.md after an old copy has gone unnoticed.
func TestLostWritesAreKept(t *testing.T) {
	t.Parallel()
	c, leader, behind, old := forgetWrite(t)
	old.Restart()
	behind.Restart()
	c.Do("SET", "other", "branch")
	for range 2 { // The second start is refused from the directory alone.
		testenv.Contains(t, testnode.MustNotStart(t, leader), "ACKNOWLEDGED WRITES THAT THE CLUSTER HAS LOST", leader.Dir)
	}
	leader.Restart("--rejoin")
	var kept []string
	c.Await("the node to catch up", func() bool {
		kept, _ = filepath.Glob(filepath.Join(leader.Dir, "lost-writes-*"))
		return len(kept) == 1
	})
	out, err := exec.Command(testcluster.Binary(t), "inspect", "log", kept[0]).CombinedOutput()
	testenv.Must(t, err)
	testenv.Contains(t, string(out), "SET order paid")
	c.AwaitVoters(3)
	c.CheckDigests()

	c.Await("the status to name the folder", func() bool { return strings.Contains(operator.MustCluster(t, old, "status"), kept[0]) })
	if _, errs, code := operator.Cluster(t, old, "discard", leader.ID); code != 1 || !strings.Contains(errs, "--yes") {
		t.Errorf("discard without --yes: exit status %d, %s", code, errs)
	}
	operator.RefusedCluster(t, old, "keeps no", "discard", leader.ID, filepath.Join(leader.Dir, "log"), "--yes")
	testenv.Contains(t, operator.MustCluster(t, old, "discard", leader.ID, "--yes"), "deleted 1 folder")
	if left, _ := filepath.Glob(filepath.Join(leader.Dir, "lost-writes-*")); len(left) > 0 {
		t.Errorf("discard has left %q", left)
	}
}
