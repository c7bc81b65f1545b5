package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// marker is a value that a test can find in the files.
const marker = "the-value-that-goes-bad-on-the-disk"

// spoil changes a byte of the marker in the files that match a pattern, in place.
func spoil(t *testing.T, n *testcluster.Node, pattern string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(n.Dir, pattern))
	spoiled := false
	for _, path := range paths {
		content := testenv.ReadFile(t, path)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		testenv.Must(t, err)
		for at := bytes.Index(content, []byte(marker)); at >= 0; at = bytes.Index(content, []byte(marker)) {
			content[at] = 'X'
			_, err = f.WriteAt(content[at:at+1], int64(at))
			testenv.Must(t, err)
			spoiled = true
		}
		testenv.Must(t, f.Close())
	}
	if !spoiled {
		t.Fatalf("no file %s of %s has the marker", pattern, n.ID)
	}
}

func awaitRepair(c *testcluster.Cluster, nodes ...*testcluster.Node) {
	for _, n := range nodes {
		c.Await(n.ID+" has repaired its files", func() bool {
			return strings.Contains(n.Log(), "no longer depends on the damaged file")
		})
	}
}

// writeMarker writes the marker, and enough entries to push it out of a short trailing log.
func writeMarker(c *testcluster.Cluster) {
	c.Do("SET", "marker", marker)
	for range 30 {
		c.Do("INCR", "later")
	}
	c.CheckDigests()
}

// restartAllAndCheck kills all nodes, and requires that they come back with the marker.
func restartAllAndCheck(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	c.KillAll()
	c.LaunchAll()
	c.AwaitVoters(len(c.Nodes))
	if got := c.Do("GET", "marker").Str; got != marker {
		t.Errorf("the marker is %q", got)
	}
	c.CheckDigests()
}

// TestNewNodeGetsPastDamage adds a node that needs what has gone bad on the leader's disk.
func TestNewNodeGetsPastDamage(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ store, pattern, kept string }{
		"Snapshot":  {"wal", "snapshots/*/state", "damaged/snapshot/state"},
		"Entry":     {"wal", "log/*.wal", "damaged/log/*.wal"},
		"BoltEntry": {"boltdb", "log/log.db", "damaged/log/log.db"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--trailing-logs", "10", "--log-store", tc.store}})
			leader := c.Leader()
			writeMarker(c)
			if name == "Snapshot" {
				operator.MustCluster(t, leader, "snapshot")
			}
			restartAllAndCheck(t, c) // No entry is left in memory.
			spoil(t, leader, tc.pattern)
			c.Join(leader)
			c.AwaitVoters(2)
			awaitRepair(c, leader)
			kept, _ := filepath.Glob(filepath.Join(leader.Dir, tc.kept))
			if len(kept) != 1 || !bytes.Contains(testenv.ReadFile(t, kept[0]), []byte("X"+marker[1:])) {
				t.Errorf("the damaged file is not among %v", kept)
			}
			restartAllAndCheck(t, c)
		})
	}
}

// TestDamagedEntryThatIsNotApplied damages an entry while a restarted node waits for a majority. Its memory lacks that
// entry, so the node can only stop.
func TestDamagedEntryThatIsNotApplied(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"wal", "boltdb"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--log-store", store}})
			writeMarker(c)
			c.KillAll()
			victim := c.Nodes[0]
			victim.Restart()
			spoil(t, victim, "log/*")
			c.Await("the node has read its log back", func() bool { return strings.Contains(victim.Log(), "is damaged") })
			c.LaunchAll()
			if exit := victim.Wait(); exit.Code != 1 {
				t.Errorf("exit status %d", exit.Code)
			}
			testenv.Contains(t, victim.Log(), "this node stops", "start the node with --rejoin")
			if got := c.Do("GET", "marker").Str; got != marker {
				t.Errorf("the marker is %q", got)
			}
		})
	}
}

// TestAllNodesFindDamageByThemselves damages the same data on all nodes of a cluster that has no reason to read them.
func TestAllNodesFindDamageByThemselves(t *testing.T) {
	testenv.FullOnly(t, "TestNewNodeGetsPastDamage")
	t.Parallel()
	for _, name := range []string{"Snapshot", "Idle", "Busy"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--trailing-logs", "10"}})
			writeMarker(c)
			for _, n := range c.Nodes {
				if name == "Snapshot" {
					operator.MustCluster(t, n, "snapshot")
					spoil(t, n, "snapshots/*/state")
				} else {
					spoil(t, n, "log/*.wal")
				}
			}
			if name == "Busy" {
				load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2})
				awaitRepair(c, c.Nodes...)
				defer load.Stop().Verify(c)
			}
			awaitRepair(c, c.Nodes...)
			restartAllAndCheck(t, c)
		})
	}
}

// TestIdleNodeRewritesItsSnapshot deletes the snapshot of a node that has applied nothing since its start.
func TestIdleNodeRewritesItsSnapshot(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, Flags: []string{"--trailing-logs", "10"}})
	writeMarker(c)
	n := c.Followers()[0]
	operator.MustCluster(t, n, "snapshot")
	c.KillAll()
	n.Launch() // It has no leader, and so gets no entry.
	n.AwaitUp()
	testenv.Must(t, os.RemoveAll(testnode.Snapshots(t, n)[0]))
	awaitRepair(c, n)
	restartAllAndCheck(t, c)
}

// TestDamageOnAFullDisk damages the snapshot of a leader that has no room for another.
func TestDamageOnAFullDisk(t *testing.T) {
	testenv.FullOnly(t, "TestNewNodeGetsPastDamage")
	t.Parallel()
	c, disks := startOnSmallDisks(t, 1, "--trailing-logs", "10")
	n, other := c.Nodes[0], c.Nodes[1]
	writeMarker(c)
	operator.MustCluster(t, n, "snapshot")
	filler := filepath.Join(disks[0].dir, "filler")
	n.Pause() // A node that saw the disk half filled would begin a log segment, and stop if the rest went meanwhile.
	free, _, err := storage.DiskSpace(n.Dir)
	testenv.Must(t, err)
	testenv.Must(t, os.WriteFile(filler, make([]byte, free-256<<10), 0o600))
	n.Continue()
	spoil(t, n, "snapshots/*/state") // Not earlier, because the node may take a snapshot while its disk fills up.
	c.Await("the status says that the snapshot cannot be replaced", func() bool {
		st, err := other.Status()
		if err != nil {
			return false
		}
		m, _ := st.Member(n.ID)
		return strings.Contains(strings.Join(m.Problems, "\n"), "no new snapshot has replaced it yet")
	})
	c.Await("another node leads", func() bool { return c.Leader() != n })
	testenv.Must(t, os.Remove(filler))
	awaitRepair(c, n)
	restartAllAndCheck(t, c)
}

// TestDamagedIdentityIsNotHealthy damages a file that nothing replaces.
func TestDamagedIdentityIsNotHealthy(t *testing.T) {
	testenv.FullOnly(t, "TestNewNodeGetsPastDamage")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	n := c.Followers()[0]
	path := filepath.Join(n.Dir, "identity")
	intact := testenv.ReadFile(t, path)
	testenv.Must(t, os.WriteFile(path, intact[:len(intact)/2], 0o600))
	check := func() (string, bool) {
		out, errs, code := operator.Cluster(t, c.Leader(), "check", "--patience", "1s")
		return out + errs, code == 0
	}
	c.Await("the check names the file", func() bool {
		out, healthy := check()
		return !healthy && strings.Contains(out, path+" is damaged")
	})
	testenv.Must(t, os.WriteFile(path, intact, 0o600))
	c.Await("the check passes", func() bool {
		_, healthy := check()
		return healthy
	})
}
