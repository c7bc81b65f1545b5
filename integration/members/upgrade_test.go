package members

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestUpgradeAndRollback takes a cluster under load from the last release to this build, back, and forward for good.
// The two builds are compared after each restart.
func TestUpgradeAndRollback(t *testing.T) {
	testenv.FullOnly(t, "TestRollingRestart")
	t.Parallel()
	released, current := testenv.LastRelease(t), testcluster.Binary(t)
	installed := filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(released, installed))
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Binary: installed, Flags: []string{"--auto-finalize-upgrade", "no"}})
	rng := rand.New(rand.NewPCG(1, 2))
	var records []testcluster.Record
	install := func(program string) {
		testenv.Must(t, os.Remove(installed))
		testenv.Must(t, os.Symlink(program, installed))
	}
	for _, program := range []string{current, released, current} {
		install(program)
		for _, n := range append(c.Followers(), c.Leader()) {
			n.Do("SAVE") // The other build loads this snapshot, and replays the load's entries behind it.
			load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, Pause: time.Millisecond})
			load.AwaitAcks(100)
			n.Term()
			n.Restart()
			c.AwaitVoters(3)
			load.AwaitAcks(100)
			records = append(records, load.Stop())
			churnSmallKeys(t, c, rng)
			checkNodesAlike(t, c)
		}
		if level := testnode.MustStatus(t, c.Leader()).Level; level != release.LevelMin {
			t.Fatalf("the level has risen to %d without consent", level)
		}
	}
	for _, n := range c.Nodes {
		n.Do("CONFIG", "SET", "auto-finalize-upgrade", "yes")
	}
	c.Await("the upgrade is final", func() bool { return testnode.MustStatus(t, c.Leader()).Level == uint32(fsm.LevelNewest) })
	churnSmallKeys(t, c, rng)
	c.KillAll()
	c.LaunchAll()
	c.AwaitVoters(3)
	checkNodesAlike(t, c)
	for _, record := range records {
		if record.Unknown > 0 {
			t.Errorf("writes have an unknown end although every stop was orderly: %s", record)
		}
		record.Verify(c)
	}

	// A final upgrade cannot be rolled back, and the attempt does the node no harm.
	late := c.Followers()[0]
	late.Term()
	install(released)
	late.Launch()
	if exit := late.Wait(); exit.Code != 1 || !strings.Contains(late.Log(), fsm.ErrLevel.Error()) {
		t.Errorf("the last release ends with %+v:\n%s", exit, late.Log())
	}
	install(current)
	late.Restart()
	c.AwaitVoters(3)
	checkNodesAlike(t, c)
}

// churnSmallKeys writes more data than a database holds outside of segments, in each form that an item can pack. It
// returns once its short deadlines have passed.
func churnSmallKeys(t *testing.T, c *testcluster.Cluster, rng *rand.Rand) {
	const keysOfEachType, batches, keysInBatch = 10_000, 50, 100
	conn := c.Leader().Dial()
	defer conn.Close()
	for range batches {
		var calls [][]string
		for range keysInBatch {
			id := strconv.Itoa(rng.IntN(keysOfEachType))
			value := strings.Repeat("v", rng.IntN(800))
			seconds := strconv.Itoa(3600 + rng.IntN(3600))
			calls = append(calls,
				[]string{"SET", "string:" + id, value, "EX", seconds},
				[]string{"SET", "brief:" + id, value, "PX", strconv.Itoa(1 + rng.IntN(100))},
				[]string{"HSET", "hash:" + id, "data", value}, []string{"EXPIRE", "hash:" + id, seconds},
				[]string{"HINCRBY", "hash:" + id, "visits", "1"},
				[]string{"SADD", "set:" + id, seconds, value[:len(value)/20]}, []string{"SPOP", "set:" + id},
				[]string{"RPUSH", "list:" + id, value[:len(value)/10]},
			)
		}
		talk.SendAll(t, conn, calls...)
	}
	c.Await("the brief keys are removed", func() bool {
		lasting := len(c.Do("KEYS", "string:*").Strings()) + len(c.Do("KEYS", "hash:*").Strings())
		return strings.Contains(c.Leader().Info("keyspace", "db0"), fmt.Sprintf("expires=%d,", lasting))
	})
}

// checkNodesAlike compares the digests, and what clients see of a node beyond its data.
func checkNodesAlike(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	c.CheckDigests()
	for what, read := range map[string]func(*testcluster.Node) string{
		"used_memory":       func(n *testcluster.Node) string { return n.Info("memory", "used_memory") },
		"the order of keys": func(n *testcluster.Node) string { return strings.Join(n.Do("KEYS", "*").Strings(), " ") },
	} {
		want := read(c.Nodes[0])
		for _, n := range c.Nodes[1:] {
			if got := read(n); got != want || got == "" {
				t.Fatalf("%s is %.100q on %s, and %.100q on %s", what, got, n.ID, want, c.Nodes[0].ID)
			}
		}
	}
}
