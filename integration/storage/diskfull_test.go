package storage

import (
	"crypto/rand"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// smallDiskBytes is enough for a few log segments and the reserve.
func smallDiskBytes() int { return testenv.Size(40<<20, 112<<20) }

// fillDisks starts writers with values of which about a thousand fill a small disk.
func fillDisks(c *testcluster.Cluster, writers int, idlePause time.Duration) *testcluster.Load {
	return c.StartLoad(testcluster.LoadOptions{
		Writers: writers, ValueBytes: testenv.Size(40_000, 100_000), IdlePause: testenv.Size(idlePause, 0),
	})
}

// smallDisk is a tmpfs that fills up quickly. Mounting it requires root on Linux.
type smallDisk struct {
	t   *testing.T
	dir string
}

func (d *smallDisk) enlarge() {
	d.t.Helper()
	if out, err := exec.Command("mount", "-o", "remount,size=2g", d.dir).CombinedOutput(); err != nil {
		d.t.Fatalf("remount: %v %s", err, out)
	}
}

// addBallast takes a little room, unless the disk is nearly full. The node learns of that late, and may be writing.
func (d *smallDisk) addBallast() {
	var fs syscall.Statfs_t
	testenv.Must(d.t, syscall.Statfs(d.dir, &fs))
	if fs.Bavail > fs.Blocks/8 {
		testenv.WriteFile(d.t, filepath.Join(d.dir, "ballast-"+rand.Text()), make([]byte, smallDiskBytes()/40))
	}
}

// startOnSmallDisks starts three nodes and makes the first one the leader. The given number of nodes, counted from the
// first, get a small disk.
func startOnSmallDisks(t *testing.T, small int, flags ...string) (*testcluster.Cluster, []*smallDisk) {
	t.Helper()
	var disks []*smallDisk
	for range small {
		disks = append(disks, &smallDisk{t, testenv.SmallDisk(t, smallDiskBytes())})
	}
	// The small disks are in memory, and the status would report nodes that differ in their consent to that.
	flags = append([]string{"--snapshot-interval", "1000", "--lose-acknowledged-writes=yes"}, flags...)
	c := testcluster.New(t, testcluster.Options{Flags: flags})
	for i := range 3 {
		n := c.Add()
		if i < small {
			n.Dir = filepath.Join(disks[i].dir, "data")
		}
		n.Flags = []string{"--bootstrap"}
		if i > 0 {
			n.Flags = []string{"--join", c.Nodes[0].RespAddr}
		}
		n.Launch()
	}
	c.AwaitVoters(3)
	if c.Leader() != c.Nodes[0] {
		operator.MustCluster(t, c.Nodes[0], "transfer-leader", "--to", c.Nodes[0].ID)
	}
	return c, disks
}

func lowOnDisk(n *testcluster.Node) bool { return n.Info("raft", "raft_disk_short") == "1" }

// TestDiskNearlyFull fills the leader's disk. The node must transfer leadership, stay in the cluster, decline entries
// before a log write would fail, and catch up once space is available.
func TestDiskNearlyFull(t *testing.T) {
	pace.MeasuresTime(t)
	c, disks := startOnSmallDisks(t, 1, "--disk-reserve-bytes", "48mb")
	full := c.Nodes[0]
	pid := full.Pid()
	load := fillDisks(c, testenv.Size(4, 16), 100*time.Millisecond)
	c.Await("another node leads", func() bool {
		load.AwaitAcks(100)
		return lowOnDisk(full) && full.Info("raft", "raft_state") == "follower" && c.Leader() != full
	})
	load.AwaitAcks(pace.Scaled(50))
	// The first rejection need not be final, because a snapshot that is just being written can make room once more.
	c.Await("the node with the full disk takes no more entries", func() bool {
		declines := strings.Contains(full.Log(), "rejecting data from the leader")
		behind := full.InfoInt("raft", "raft_last_index")
		load.AwaitAcks(pace.Scaled(200))
		return declines && full.InfoInt("raft", "raft_last_index") == behind
	})
	if state := full.Info("raft", "raft_state"); state != "follower" {
		t.Errorf("it is %s", state)
	}
	disks[0].enlarge()
	c.Await("there is room again", func() bool { return !lowOnDisk(full) })
	load.AwaitAcks(pace.Scaled(50))
	record := load.Stop()
	t.Logf("%s; caught up after %s", record, full.AwaitCaughtUp())
	record.VerifyAt(c, full)
	record.Verify(c)
	if !full.Running() || full.Pid() != pid || strings.Contains(full.Log(), "storage has failed") {
		t.Error("the node did not simply go on")
	}
}

// TestDisksFull fills the disks of all nodes. Writes must be refused with a reason, reads must be served, and the
// cluster must recover once space is available.
func TestDisksFull(t *testing.T) {
	pace.MeasuresTime(t)
	c, disks := startOnSmallDisks(t, 3, "--disk-reserve-bytes", "48mb")
	load := fillDisks(c, 4, 4*time.Millisecond)
	withRoom := func() []*testcluster.Node { return slices.DeleteFunc(slices.Clone(c.Nodes), lowOnDisk) }
	c.Await("a majority of the disks are full", func() bool { return len(withRoom()) < 2 })
	// The cluster refuses writes from now on, so they may never fill the last disk.
	c.Await("all disks are full", func() bool {
		nodes := withRoom()
		for _, n := range nodes {
			disks[slices.Index(c.Nodes, n)].addBallast()
		}
		return len(nodes) == 0
	})
	lead := c.Leader()
	if v, err := lead.Try("SET", "k", "v"); err == nil || !strings.Contains(err.Error(), "MISCONF no room on disk") {
		t.Errorf("SET on full disks: %+v, %v", v, err)
	}
	if v, err := lead.Try("DEL", "k"); err != nil || v.Int != 0 {
		t.Errorf("DEL on full disks: %+v, %v", v, err)
	}
	if v := lead.Do("GET", "k"); !v.IsNull() {
		t.Errorf("GET k: %+v: a refused write was applied", v)
	}
	if status := lead.Info("persistence", "aof_last_write_status"); status != "err" {
		t.Errorf("aof_last_write_status is %s", status)
	}
	if out := operator.MustCluster(t, lead, "status"); strings.Count(out, "disk full") != 3 {
		t.Errorf("the status does not tell:\n%s", out)
	}
	for _, d := range disks {
		d.enlarge()
	}
	load.AwaitAcks(pace.Scaled(50))
	record := load.Stop()
	t.Log(record)
	record.Verify(c)
	for _, n := range c.Nodes {
		if strings.Contains(n.Log(), "storage has failed") {
			t.Errorf("%s met the end of its disk", n.ID)
		}
	}
}

// TestDiskFullWithoutReserve makes a leader without a disk reserve hit ENOSPC. The node must stop at once while the
// others continue. Its process must keep running, tell clients the reason, and restart the node once space is
// available.
func TestDiskFullWithoutReserve(t *testing.T) {
	pace.MeasuresTime(t)
	for _, store := range logStores() {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			c, disks := startOnSmallDisks(t, 1, "--disk-reserve-bytes", "0", "--log-store", store)
			full := c.Nodes[0]
			pid := full.Pid()
			load := fillDisks(c, 4, 100*time.Millisecond)
			c.AwaitWithin(4*testcluster.AwaitTimeout, "the node waits for room", func() bool {
				if !strings.Contains(full.Log(), "no space left on device") {
					load.AwaitAcks(100)
					return false
				}
				return strings.Contains(full.Log(), "will restart once there is free space")
			})
			moment := time.Now()
			t.Logf("writes elsewhere %s after that", load.AwaitAckAfter(moment, full.RespAddr))
			load.AwaitAcks(pace.Scaled(50))
			c.Await("it says so", func() bool {
				_, err := full.Try("PING")
				return err != nil && strings.Contains(err.Error(), "MISCONF no room on disk: node "+full.ID)
			})
			disks[0].enlarge()
			full.AwaitUp()
			load.AwaitAcks(pace.Scaled(50))
			record := load.Stop()
			t.Logf("%s; caught up after %s", record, awaitReads(c, full))
			record.VerifyAt(c, full)
			record.Verify(c)
			if !full.Running() || full.Pid() != pid {
				t.Error("another process runs now")
			}
		})
	}
}
