package members

import (
	"os/exec"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClonedNode starts a copy of a node's data directory at other addresses. The copy must exit with an explanation.
// It must not replace the original later either, because it lacks the entries that the original has acknowledged since.
func TestClonedNode(t *testing.T) {
	t.Parallel()
	launcher.Reserve(t, 4)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	original := c.Followers()[0]
	c.Do("SET", "key", "value")
	original.AwaitCaughtUp()
	original.Term()
	clone := c.Add()
	clone.Flags = []string{"--node-id", original.ID}
	if out, err := exec.Command("cp", "-a", original.Dir, clone.Dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	original.Restart()
	c.AwaitVoters(3)
	for _, state := range []string{"runs", "is gone"} {
		testenv.Contains(t, testnode.MustNotStart(t, clone), "this node is a copy of one that runs: ", original.RaftAddr)
		if state == "runs" {
			original.Kill9()
		}
	}
	original.Restart()
	c.AwaitVoters(3)

	// When nothing else is left, the clone is better than no data.
	c.KillAll()
	operator.MustFail(t, "it is a clone", "cluster", "recover", clone.Dir, "--yes")
	operator.MustRun(t, "cluster", "recover", clone.Dir, "--yes", "--risk-two-clusters")
	clone.Restart()
	c.Await("the recovered clone serves its data", func() bool {
		v, err := clone.Try("GET", "key")
		return err == nil && v.Text() == "value"
	})
}
