package members

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// frequentSnapshots makes nodes take snapshots and compact their logs frequently.
var frequentSnapshots = []string{"--snapshot-threshold", "200", "--snapshot-interval", "1", "--trailing-logs", "50"}

// entriesHeld is the largest AppendEntries batch. A leader may still hold that many entries for an unreachable follower
// after it has compacted its log.
const entriesHeld = 1024

// awaitTruncated waits until a node has compacted its log beyond index.
func awaitTruncated(c *testcluster.Cluster, n *testcluster.Node, index uint64) {
	c.Await(fmt.Sprintf("the log of %s begins after %d", n.ID, index), func() bool {
		return n.InfoInt("raft", "raft_first_index") > index
	})
}

// TestSnapshotReachesFollower checks that a follower that has fallen behind the log receives a snapshot under load. It
// must end up with the same keys, expiry times and WATCH versions.
func TestSnapshotReachesFollower(t *testing.T) {
	t.Parallel()
	// raft-wal keeps serving deleted entries until their segment file is removed, but boltdb does not.
	flags := append(slices.Clone(frequentSnapshots), "--log-store", "boltdb")
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: flags})
	lead := c.Leader()
	var sets [][]string
	for i := range 300 {
		sets = append(sets, []string{"SET", fmt.Sprintf("deadline:%d", i), "v", "EX", fmt.Sprint(1000 + i)})
	}
	talk.SendAll(t, lead.Dial(), sets...)
	expiry := lead.Do("PEXPIRETIME", "deadline:299").Int
	lead.Do("SET", "short", "v", "PX", "300")
	watching := lead.Dial()
	for _, words := range [][]string{{"SET", "watched", "1"}, {"WATCH", "watched"}, {"MULTI"}, {"SET", "mine", "1"}} {
		if v, err := watching.Do(words...); err != nil || v.IsError() {
			t.Fatal(words, v, err)
		}
	}

	away := c.Followers()[0]
	index := away.InfoInt("raft", "raft_last_index")
	away.Kill9()
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, ValueBytes: 100})
	c.Await("the log has grown", func() bool {
		load.AwaitAcks(pace.Scaled(500))
		return lead.InfoInt("raft", "raft_last_index") > index+entriesHeld+100
	})
	lead.Do("SAVE")
	awaitTruncated(c, lead, index+entriesHeld)
	start := time.Now()
	away.Restart()
	away.AwaitCaughtUp()
	t.Logf("the follower had caught up by a snapshot %s after its start", time.Since(start))
	if got := away.InfoInt("raft", "raft_snapshot_index"); got <= index {
		t.Errorf("it has a snapshot of index %d, its log ended at %d", got, index)
	}
	if first := away.InfoInt("raft", "raft_first_index"); first != 0 && first <= index {
		t.Errorf("its log begins at %d, so the entries from before the snapshot are still there", first)
	}
	load.AwaitAcks(pace.Scaled(200))
	record := load.Stop()
	c.CheckDigests()
	record.VerifyAt(c, away)
	if got := away.Do("PEXPIRETIME", "deadline:299").Int; got != expiry || got <= 0 {
		t.Errorf("a restored key expires at %d, want %d", got, expiry)
	}
	if v := away.Do("EXISTS", "short"); v.Int != 0 {
		t.Error("an expired key is there")
	}

	// The snapshot contains the key versions, so the follower must reach the same verdict on the transaction.
	if v, err := watching.Do("EXEC"); err != nil || v.IsNull() || v.IsError() {
		t.Errorf("EXEC although nobody has touched the key: %+v %v", v, err)
	}
	c.AwaitVoters(3)
	operator.MustCluster(t, away, "transfer-leader", "--to", away.ID)
	if v := c.Do("GET", "mine"); v.Str != "1" {
		t.Errorf("GET mine: %+v", v)
	}
}

// TestSnapshotOverABadLink joins a node over a slow link that breaks after each tenth of the snapshot. The transfer
// must resume rather than start over.
func TestSnapshotOverABadLink(t *testing.T) {
	t.Parallel()
	flags := append(slices.Clone(frequentSnapshots), "--log-store", "boltdb")
	c := testcluster.Start(t, testcluster.Options{Nodes: testenv.Size(1, 3), Flags: flags})
	lead := c.Leader()
	conn := lead.Dial()
	keys, valueBytes := testenv.Size[int64](1100, 2000), testenv.Size[int64](5000, 10_000)
	value := make([]byte, valueBytes) // random, so that it does not compress
	rng := rand.NewChaCha8([32]byte{})
	for i := range keys {
		_, _ = rng.Read(value)
		talk.SendAll(t, conn, []string{"SET", fmt.Sprintf("key:%d", i), string(value)})
	}
	// Snapshot everything now. A snapshot taken during the transfer would have to be sent as well.
	c.Await("a snapshot", func() bool { return lead.Do("SAVE").Str == "OK" })
	awaitTruncated(c, lead, entriesHeld)

	far := c.Add()
	link := netfault.Start(t, far.RaftAddr, keys*valueBytes/10, 10<<20)
	far.Flags = []string{"--join", lead.RespAddr, "--raft-advertise", link.Addr().String()}
	far.Launch()
	c.AwaitVoters(len(c.Nodes))
	far.AwaitCaughtUp()
	c.CheckDigests()
	if got := strings.Count(lead.Log(), "resuming a snapshot transfer"); got < 5 {
		t.Errorf("the snapshot went on %d times; %d connections were made", got, link.Conns.Load())
	}
	if passed := link.Passed.Load(); passed > keys*valueBytes*3/2 {
		t.Errorf("%d bytes were sent for %d", passed, keys*valueBytes)
	}
}

// TestRestartFromSnapshots checks that all nodes recover the same state from their snapshots and logs.
//
//test:core
func TestRestartFromSnapshots(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: frequentSnapshots})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, ValueBytes: 100})
	load.AwaitAcks(pace.Scaled(2000))
	c.Await("all have taken snapshots", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *testcluster.Node) bool { return n.InfoInt("raft", "raft_snapshot_index") == 0 })
	})
	record := load.Stop()
	c.CheckDigests()
	keys := c.Do("DBSIZE").Int
	c.KillAll()
	c.LaunchAll()
	c.AwaitVoters(3)
	c.CheckDigests()
	record.Verify(c)
	for _, n := range c.Nodes {
		if got := n.Do("DBSIZE").Int; got != keys {
			t.Errorf("%s has %d keys, had %d", n.ID, got, keys)
		}
	}
}

// TestDamagedSnapshot checks that a corrupt snapshot is reported and never served. The node falls back to the previous
// snapshot if its log reaches back that far, and otherwise refuses to start.
func TestDamagedSnapshot(t *testing.T) {
	t.Parallel()
	t.Run("PreviousUsed", func(t *testing.T) {
		t.Parallel()
		c, victim, record := damageSnapshot(t, "100000")
		victim.AwaitUp()
		c.AwaitVoters(3)
		c.CheckDigests()
		record.VerifyAt(c, victim)
	})
	t.Run("Refused", func(t *testing.T) {
		t.Parallel()
		c, victim, record := damageSnapshot(t, "50")
		if exit := victim.Wait(); exit.Code != 1 || !strings.Contains(victim.Log(), "start the node with --rejoin") {
			t.Errorf("exit status %d", exit.Code)
		}
		rejoin(t, c, victim)
		c.CheckDigests()
		record.VerifyAt(c, victim)
	})
}

// damageSnapshot starts a cluster and relaunches a follower with a flipped bit in its newest snapshot.
func damageSnapshot(t *testing.T, trailing string) (*testcluster.Cluster, *testcluster.Node, testcluster.Record) {
	t.Helper()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--trailing-logs", trailing}})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, ValueBytes: 100})
	victim := c.Followers()[0]
	for range 2 {
		// The snapshots are further apart than the shorter of the trailing logs.
		index := victim.InfoInt("raft", "raft_applied_index") + 60
		c.Await("the log has grown", func() bool {
			load.AwaitAcks(pace.Scaled(100))
			return victim.InfoInt("raft", "raft_applied_index") > index
		})
		operator.MustCluster(t, victim, "snapshot")
	}
	victim.Term()
	record := load.Stop()
	newest := testnode.Snapshots(t, victim)[0]
	path := filepath.Join(newest, "state")
	state := testenv.ReadFile(t, path)
	state[len(state)/2] ^= 4
	testenv.Must(t, os.WriteFile(path, state, 0o600))
	victim.Launch()
	c.Await("the node's log names the damaged snapshot", func() bool {
		return strings.Contains(victim.Log(), "damaged") && strings.Contains(victim.Log(), newest)
	})
	return c, victim, record
}

// rejoin restarts a node with --rejoin, as its error message advises, and waits until it has recovered.
func rejoin(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()
	n.Restart("--rejoin")
	c.AwaitVoters(len(c.Nodes))
	c.Await("the old data are removed", func() bool {
		_, err := os.Stat(filepath.Join(n.Dir, "before-rejoin"))
		return errors.Is(err, os.ErrNotExist)
	})
}
