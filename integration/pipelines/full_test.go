package pipelines

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	pushScript   = "EVAL return(redis.call('rpush',KEYS[1],'new')) 1 jobs"
	popScript    = "EVAL return(redis.call('lpop',KEYS[1])) 1 jobs"
	deleteScript = "EVAL return(redis.call('del',KEYS[1])) 1 large"

	smallDiskBytes, diskReserveBytes = 256 << 20, 8 << 20
)

// fillQueue pushes the numbers from 0 on.
func fillQueue(c *testcluster.Cluster, key string, jobs int) {
	push := []string{"RPUSH", key}
	for job := range jobs {
		push = append(push, strconv.Itoa(job))
	}
	c.Do(push...)
}

// exceedMaxmemory stores the key "large", without which the data would fit. It returns once all nodes know that.
func exceedMaxmemory(c *testcluster.Cluster) {
	c.Do("SETRANGE", "large", "6000000", "x")
	c.Leader().Do("CONFIG", "SET", "maxmemory", "4mb")
	for _, n := range c.Up() {
		n.AwaitCaughtUp()
	}
}

// onSmallDisk puts all nodes on one disk. fill leaves room for deletions only, until empty is called.
func onSmallDisk(t *testing.T, o testcluster.Options) (_ testcluster.Options, fill func(*testcluster.Cluster), empty func()) {
	disk := testenv.SmallDisk(t, smallDiskBytes)
	ballast := filepath.Join(disk, "ballast")
	o.Flags = append(o.Flags, "--disk-reserve-bytes", strconv.Itoa(diskReserveBytes))
	o.Prepare = func(n *testcluster.Node) { n.Dir = filepath.Join(disk, n.ID) }
	fill = func(c *testcluster.Cluster) {
		var space syscall.Statfs_t
		testenv.Must(t, syscall.Statfs(disk, &space))
		testenv.WriteFile(t, ballast, make([]byte, int(space.Bavail)*int(space.Bsize)-diskReserveBytes*3/4))
		t.Cleanup(func() { _ = os.Remove(ballast) })
		conn := c.Leader().Dial()
		c.Await("writes are refused", func() bool { return talk.MustDo(t, conn, "SET", "absent", "0", "XX").IsError() })
	}
	return o, fill, func() { testenv.Must(t, os.Remove(ballast)) }
}

// atEachAddress runs a test at each kind of address of a cluster of two nodes.
func atEachAddress(t *testing.T, test func(*testing.T, *testcluster.Cluster, *respclient.Conn)) {
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, StandalonePorts: true, Flags: []string{"--follower-writes", "forward"}})
	leader, follower := c.Leader(), c.Followers()[0]
	for name, addr := range map[string]string{
		"main port": leader.RespAddr, "standalone port": leader.StandaloneAddr, "proxy": c.StartProxy().Addr,
		"follower's main port": follower.RespAddr, "follower's standalone port": follower.StandaloneAddr,
	} {
		t.Run(name, func(t *testing.T) {
			c.Do("FLUSHALL")
			test(t, c, talk.Dial(t, addr))
		})
	}
}

// repeated returns the arguments of expectReplies for that many copies.
func repeated(count int, lines, patterns string) (string, string) {
	repeat := func(text string) string { return strings.Join(slices.Repeat([]string{text}, count), "; ") }
	return repeat(lines), repeat(patterns)
}

// expectFewEntries sends 100 copies of some commands together. They must take at most four entries, once the batches of
// the connection have grown.
func expectFewEntries(t *testing.T, c *testcluster.Cluster, conn *respclient.Conn, lines, patterns string) {
	t.Helper()
	calls, want := repeated(100, lines, patterns)
	expectReplies(t, conn, calls, want)
	expectReplies(t, conn, calls, want)
	leader := c.Leader()
	before := leader.InfoInt("raft", "raft_last_index")
	expectReplies(t, conn, calls, want)
	if entries := leader.InfoInt("raft", "raft_last_index") - before; entries > 4 {
		t.Errorf("100 times %q took %d entries", lines, entries)
	}
}

//test:core
func TestQueueDrainsInFewEntriesWhileMemoryIsFull(t *testing.T) {
	t.Parallel()
	atEachAddress(t, func(t *testing.T, c *testcluster.Cluster, conn *respclient.Conn) {
		fillQueue(c, "jobs", 3000)
		exceedMaxmemory(c)
		for lines, patterns := range map[string]string{
			"RPUSH jobs new; LPOP jobs":              `OOM; \d+`,
			"RPUSH jobs new; GET none; LPOP jobs":    `OOM; nil; \d+`,
			"RPUSH jobs new; LREM jobs 1 none":       `OOM; 0`,
			"MULTI; RPUSH jobs new; EXEC; LPOP jobs": `OK; OOM|QUEUED; EXECABORT; \d+`,
			"RPUSH jobs new; " + popScript:           `OOM; \d+`,
			pushScript + "; LPOP jobs":               `.*OOM; \d+`,
		} {
			expectFewEntries(t, c, conn, lines, patterns)
		}
		expectReplies(t, conn, "LINDEX jobs 0; LINDEX jobs -1", "1500$; 2999$")
	})
}

//test:core
func TestWriteGetsTheRoomThatWasMadeInFrontOfIt(t *testing.T) {
	t.Parallel()
	inVain, refusals := repeated(5, "LREM jobs 1 none; SET k 0; DEL none; SET k 0", "0; OOM; 0; OOM")
	atEachAddress(t, func(t *testing.T, c *testcluster.Cluster, conn *respclient.Conn) {
		expectReplies(t, conn, pushScript+"; "+deleteScript, "1; 0") // The node learns that they write.
		for _, room := range [][2]string{
			{"DEL large", "1"}, {"UNLINK large; GET none; LPOP none", "1; nil; nil"}, {"MULTI; DEL large; EXEC", "OK; QUEUED; 1"},
			{"PEXPIREAT large 1", "1"}, {deleteScript, "1"}, {inVain + "; DEL large", refusals + "; 1"},
		} {
			for _, write := range [][2]string{{"SET k 1", "OK"}, {pushScript, `\d+$`}, {"MULTI; SET k 1; EXEC", "OK; QUEUED; OK"}} {
				exceedMaxmemory(c)
				expectReplies(t, conn, room[0]+"; "+write[0], room[1]+"; "+write[1])
			}
		}
	})
}

func TestFollowerLearnsOfFullMemoryFromARefusal(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, StandalonePorts: true})
	c.Do("CONFIG", "SET", "maxmemory", "4mb")
	c.Do("SETRANGE", "large", "6000000", "x")
	conn := talk.Dial(t, c.Followers()[0].StandaloneAddr)
	expectReplies(t, conn, "SET k 0", "OOM")
	expectReplies(t, conn, "DEL large; SET k 1", "1; OK")
	expectFewEntries(t, c, conn, "DEL k; SET k 1", "1; OK")
}

func TestQueueDrainsBehindTheProxyWhileTheDiskIsFull(t *testing.T) {
	t.Parallel()
	o, fill, empty := onSmallDisk(t, testcluster.Options{Nodes: 1, StandalonePorts: true})
	o.Flags = append(o.Flags, "--write-timeout-ms", "1000")
	c := testcluster.Start(t, o)
	conn := talk.Dial(t, c.StartProxy().Addr)
	fillQueue(c, "jobs", 1000)
	fill(c)
	expectFewEntries(t, c, conn, "RPUSH jobs new; GET none; LPOP jobs", `MISCONF; nil; \d+`)
	expectFewEntries(t, c, conn, "MULTI; RPUSH jobs new; EXEC; LPOP jobs", `OK; QUEUED; MISCONF; \d+`)
	empty()
	direct := c.Leader().Dial()
	c.Await("the node has room", func() bool { return !talk.MustDo(t, direct, "SET", "k", "1").IsError() })
	expectReplies(t, conn, "RPUSH jobs new; LPOP jobs", "401$; 600$")
}

func TestQueuesOfTwoShardsDrainWhileMemoryIsFull(t *testing.T) {
	t.Parallel()
	shards := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1, StandalonePorts: true}).All
	conn := talk.Dial(t, shards[0].StartProxy("--pipeline-order=slot").Addr)
	fill, _ := repeated(300, "RPUSH {a} 1; RPUSH {b} 2", "")
	talk.SendAll(t, conn, commands(fill)...)
	for _, shard := range shards {
		shard.Nodes[0].Do("CONFIG", "SET", "maxmemory", "1")
	}
	expectFewEntries(t, shards[0].Cluster, conn, "RPUSH {a} new; RPUSH {b} new; LPOP {a}; LPOP {b}", "OOM; OOM; 1$; 2$")
	expectReplies(t, conn, "EXISTS {a}; EXISTS {b}", "0; 0")
}
