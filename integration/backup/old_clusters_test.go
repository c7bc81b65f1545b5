package backup

import (
	"flag"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var makeCluster = flag.String("make-cluster", "", "write testdata/cluster-`RELEASE` with the program in REDOUBT_BIN")

// An oldCluster is a stopped cluster of three nodes that a released program wrote. n1 led first, and n2 led last. Both
// have a snapshot and a log after it. n3 was stopped before the change of leader, and lacks the later writes.
type oldCluster struct {
	release string
	level   fsm.Level
	// scripts is the folder of testdata whose scripts wrote the data, and say what must be found.
	scripts string
	// firstPort begins the ports that the directories name. They lie between those of package testport and the ephemeral
	// ones, and on 127.0.0.1, since macOS has no other loopback address.
	firstPort int
	// killed means that n1 and n2 ended by SIGKILL.
	killed bool
	// compacted means that the logs of n1 and n2 have dropped entries which n3 lacks, so that n3 needs a snapshot.
	compacted bool
	// keeps means that the cluster keeps its settings, so that its snapshots have version 13.
	keeps bool
}

var oldClusters = []oldCluster{
	{release: "0.1.0", level: 1, scripts: "format-1", firstPort: 31710, killed: true, compacted: true},
	{release: "0.3.0", level: 11, scripts: "format-3", firstPort: 31720},
	{release: "1.1.0", level: 17, scripts: "format-4", firstPort: 31730, killed: true},
	{release: "1.2.0", level: 18, scripts: "format-4", firstPort: 31740, compacted: true, keeps: true},
}

// TestOldClusters upgrades clusters by stopping all nodes and starting them with this build, which is how a release
// that cannot run beside this build is upgraded in one step.
//
// The stored directories never change. To add a cluster, give it a line in oldClusters, name the release's program in
// REDOUBT_BIN, and run go test ./integration/backup -run TestOldClusters -make-cluster RELEASE.
//
//test:core
func TestOldClusters(t *testing.T) {
	t.Parallel()
	for _, old := range oldClusters {
		t.Run(old.release, func(t *testing.T) {
			t.Parallel()
			if *makeCluster != "" {
				if *makeCluster == old.release {
					old.record(t)
				}
				return
			}
			// The cases of one cluster need the same ports, so they take turns.
			t.Run("all nodes", old.checkUpgrade)
			t.Run("auto-finalize-upgrade no", old.checkWithoutFinalizing)
			t.Run("the last leader comes late", old.checkLateLeader)
		})
	}
}

func (old oldCluster) checkUpgrade(t *testing.T) {
	c := old.load(t)
	c.LaunchAll()
	awaitNewestLevel(c)
	old.checkServes(t, c)
	if old.compacted && c.ByID("n3").InfoInt("raft", "raft_snapshot_index") == 0 {
		t.Error("n3 has caught up without a snapshot, so the sample does not test that path")
	}

	leader := c.Leader()
	leader.Kill9()
	old.checkServes(t, c)
	leader.Restart()
	c.AwaitVoters(3)

	c.Stop()
	c.LaunchAll()
	awaitNewestLevel(c)
	old.checkServes(t, c)
}

func (old oldCluster) checkWithoutFinalizing(t *testing.T) {
	c := old.load(t, "--auto-finalize-upgrade", "no")
	c.LaunchAll()
	c.AwaitVoters(3)
	old.checkServes(t, c)
	if !runsAt(c.Leader(), release.LevelMin) {
		t.Error("the cluster is not at the level of the last release, so it cannot be rolled back to that")
	}
}

// checkLateLeader starts with a majority in which only n1 has the last writes.
func (old oldCluster) checkLateLeader(t *testing.T) {
	c := old.load(t)
	c.ByID("n1").Launch()
	c.ByID("n3").Launch()
	old.checkServes(t, c)

	c.LaunchAll()
	awaitNewestLevel(c)
	old.checkServes(t, c)
}

// checkServes checks that the cluster takes a write, and that each running node has that write and the old data.
func (old oldCluster) checkServes(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	c.Do("SET", "upgraded", "yes")
	for _, n := range c.Up() {
		n.AwaitCaughtUp()
		c.Await(n.ID+" has loaded", func() bool { return n.Info("persistence", "loading") == "0" })
		if got := n.Do("GET", "upgraded").Str; got != "yes" {
			t.Errorf("%s reads the new write as %q", n.ID, got)
		}
		if got := n.Do("CONFIG", "GET", "lfu-log-factor").Elems[1].Str; old.keeps && got != "7" {
			t.Errorf("%s has lost a kept setting, and has %s instead", n.ID, got)
		}
	}
	c.Do("DEL", "upgraded") // The script counts the keys.
	for _, n := range c.Up() {
		n.AwaitCaughtUp()
		runScriptOnData(t, old.script("read.txt"), n.RespAddr)
	}
	c.CheckDigests()
}

func awaitNewestLevel(c *testcluster.Cluster) {
	c.AwaitVoters(3)
	for _, n := range c.Nodes {
		c.Await(n.ID+" is at this build's level", func() bool { return runsAt(n, fsm.LevelNewest) })
	}
}

func runsAt(n *testcluster.Node, level fsm.Level) bool {
	status, err := n.Status()
	return err == nil && fsm.Level(status.Level) == level
}

func (old oldCluster) script(name string) string { return filepath.Join("testdata", old.scripts, name) }

func (old oldCluster) file(n *testcluster.Node) string {
	return filepath.Join("testdata", "cluster-"+old.release, n.ID+".tgz")
}

// load returns the cluster with its stored directories, and with the flags of its first start. No node runs yet.
func (old oldCluster) load(t *testing.T, flags ...string) *testcluster.Cluster {
	c := testcluster.New(t, testcluster.Options{Flags: flags, Prepare: old.reservePorts(t)})
	first := c.Add()
	first.Flags = []string{"--bootstrap"}
	for range 2 {
		c.Add().Flags = []string{"--join", first.RespAddr}
	}
	for _, n := range c.Nodes {
		// A majority that drops a line undoes its value. So two nodes keep the line, and n3 has only the kept value.
		if old.keeps && n.ID != "n3" {
			n.Flags = append(n.Flags, "--lfu-log-factor", "7")
		}
		unpack(t, old.file(n), n.Dir)
	}
	return c
}

// reservePorts returns a function that gives each new node its stored addresses. Another process may run the same test,
// so a listener on firstPort serves as a lock. The nodes dial each other's ports, so the test fails before any node
// starts if an unrelated program has one of them.
func (old oldCluster) reservePorts(t *testing.T) func(*testcluster.Node) {
	addr := func(offset int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(old.firstPort+offset)) }
	testcluster.Await(t, addr(0)+" is free", func() bool {
		lock, err := net.Listen("tcp", addr(0))
		if err == nil {
			t.Cleanup(func() { lock.Close() })
		}
		return err == nil
	})
	offset := 0
	next := func() string {
		offset++
		probe, err := net.Listen("tcp", addr(offset))
		testenv.Must(t, err)
		testenv.Must(t, probe.Close())
		// A child of another test holds a copy of the probe between fork and exec, so wait for such children.
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
		return addr(offset)
	}
	return func(n *testcluster.Node) { n.RespAddr, n.RaftAddr = next(), next() }
}

// record writes the cluster's directories with the program under test, which must be that of the release.
func (old oldCluster) record(t *testing.T) {
	o := testcluster.Options{Nodes: 3, Binary: testcluster.Binary(t), Prepare: old.reservePorts(t)}
	if old.level > release.Level010 {
		o.Flags = []string{"--raft-max-entry-bytes", "64kb"} // The scripts' large writes are then staged.
	}
	if old.compacted {
		o.Flags = append(o.Flags, "--trailing-logs", "1")
	}
	if old.keeps {
		o.Flags = append(o.Flags, "--initial-keep-settings", "yes", "--lfu-log-factor", "7")
	}
	c := testcluster.Start(t, o)
	first, last, lagging := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.Await("the cluster is at the release's level", func() bool { return runsAt(first, old.level) })
	if old.compacted {
		lagging.Term()
	}
	// A write's reply may contain the time, so only the replies of read.txt are compared.
	playScript(t, old.script("write.txt"), first.RespAddr)
	last.AwaitCaughtUp()
	last.Do("BGSAVE")
	for _, n := range []*testcluster.Node{first, last} {
		c.Await(n.ID+" has a snapshot", func() bool { return n.InfoInt("raft", "raft_snapshot_index") > 0 })
	}
	if !old.compacted {
		lagging.AwaitCaughtUp()
		lagging.Term()
	}
	last.Promote()
	playScript(t, old.script("tail.txt"), last.RespAddr)
	runScriptOnData(t, old.script("read.txt"), last.RespAddr)
	if old.killed {
		testcluster.Kill9(first, last)
	} else {
		c.Stop()
	}
	for _, n := range c.Nodes {
		testenv.Must(t, os.MkdirAll(filepath.Dir(old.file(n)), 0o755))
		pack(t, n.Dir, old.file(n))
	}
}
