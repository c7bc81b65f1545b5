package pipelines

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// drainer empties a queue of consecutive numbers, while other callers of its connection are refused. A pop that runs
// twice, loses its reply or gets another command's reply breaks the sequence.
type drainer struct {
	conn *respclient.Conn
	key  string
	next int // is the job that the next pop must return
}

const popsInBatch = 4

// send sends one pipeline, in which a pop names another key too.
func (d *drainer) send(otherKey string) error {
	var input []byte
	for _, args := range commands(fmt.Sprintf("RPUSH %[1]s new; LPOP %[1]s; RPUSH %[1]s new; RPUSH %[1]s new; LINDEX %[1]s 0; LPOP %[1]s;"+
		"MULTI; RPUSH %[1]s new; EXEC; PING; LMPOP 2 %[2]s %[1]s LEFT; SET k 1; LPOP %[1]s; RPUSH %[1]s new", d.key, otherKey)) {
		input = respclient.AppendCommand(input, args...)
	}
	return d.conn.SendRaw(input)
}

// receive checks the replies to that pipeline.
func (d *drainer) receive() error {
	const refused = "(OOM|MISCONF|EXECABORT) .*"
	job := func(i int) string { return strconv.Itoa(d.next + i) }
	for i, want := range []string{
		refused, job(0), refused, refused, job(1), job(1), "OK", "QUEUED|OOM .*", refused, "PONG", d.key + " " + job(2), refused, job(3), refused,
	} {
		v, err := d.conn.Receive()
		if err != nil {
			return err
		}
		if got := talk.FlatText(v); !regexp.MustCompile("^(" + want + ")$").MatchString(got) {
			return fmt.Errorf("reply %d of %s is %q; want %s", i+1, d.key, got, want)
		}
	}
	d.next += popsInBatch
	return nil
}

func (d *drainer) exchange() error {
	if err := d.send("none"); err != nil {
		return err
	}
	return d.receive()
}

// crash kills the leader under a batch of refused writes and pops.
type crash struct {
	fullDisk bool
	// replicated says whether the batch reaches a follower, so that the proxy needs the replies of another node.
	replicated bool
	// proxy and followers, unless they are empty, are the programs of an earlier release.
	proxy, followers string
}

func (k crash) run(t *testing.T) {
	t.Parallel()
	o, fill := testcluster.Options{Nodes: 3}, exceedMaxmemory
	if k.fullDisk {
		o.Flags = []string{"--write-timeout-ms", "3000"} // The first write waits for most of that.
		o, fill, _ = onSmallDisk(t, o)
	}
	if k.followers != "" {
		o.Binary = filepath.Join(t.TempDir(), "redoubt")
		testenv.Must(t, os.Symlink(k.followers, o.Binary))
	}
	c, network := startOnSlowNetwork(t, o)
	if k.followers != "" {
		leadWithThisBuild(t, c, o.Binary)
	}
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{
		Nodes: []string{c.Nodes[0].StandaloneAddr}, Flags: []string{"--timeout", "40s"}, Binary: k.proxy,
	})
	p.AwaitNodes(3)
	d := drainer{conn: talk.Dial(t, p.Addr), key: "jobs"}
	fillQueue(c, d.key, 100)
	fill(c)
	if k.followers != "" { // Until the upgrade is final, each node has a maxmemory of its own.
		for _, n := range c.Followers() {
			n.Do("CONFIG", "SET", "maxmemory", "4mb")
		}
	}
	for range 5 { // The proxy's batches grow.
		testenv.Must(t, d.exchange())
	}

	leader, followers := c.Leader(), c.Followers()
	testenv.Must(t, d.send(heldKey))
	<-network.held
	if k.replicated {
		last := leader.InfoInt("raft", "raft_last_index")
		leader.Pause()
		network.release()
		c.Await("a follower has the batch", func() bool {
			return slices.ContainsFunc(followers, func(n *testcluster.Node) bool { return n.InfoInt("raft", "raft_last_index") >= last })
		})
	}
	network.kill(leader)
	c.Leader() // From now on the followers refuse what is held back of the old term.
	network.release()
	testenv.Must(t, d.receive())
	testenv.Must(t, d.exchange())
	expectReplies(t, d.conn, "LLEN jobs; EXISTS k", fmt.Sprint(100-d.next, "$; 0"))
	// Proxies before 1.1.0 begin a new batch behind PING. It still has two pops with a refused write between them.
	if recovered := p.Metric("replies_recovered_total"); k.replicated && recovered < 3 {
		t.Errorf("only %d replies came from another node", recovered)
	}
}

// leadWithThisBuild upgrades one node, and makes it the leader. installed is the link through which the nodes start.
func leadWithThisBuild(t *testing.T, c *testcluster.Cluster, installed string) {
	testenv.Must(t, os.Remove(installed))
	testenv.Must(t, os.Symlink(testcluster.Binary(t), installed))
	n := c.Followers()[0]
	n.Term()
	n.Restart()
	c.AwaitVoters(len(c.Nodes))
	n.Promote()
}

func TestCrashAmongRefusedWritesLosesNoPop(t *testing.T) {
	t.Parallel()
	t.Run("full memory", crash{replicated: true}.run)
	t.Run("full memory, not replicated", crash{}.run)
	t.Run("full disk", crash{fullDisk: true, replicated: true}.run)
}

func TestCrashAmongRefusedWritesWithLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestCrashAmongRefusedWritesLosesNoPop")
	t.Parallel()
	last := testenv.LastRelease(t)
	t.Run("old proxy", crash{replicated: true, proxy: last}.run)
	t.Run("old proxy, not replicated", crash{proxy: last}.run)
	t.Run("old proxy, full disk", crash{fullDisk: true, replicated: true, proxy: last}.run)
	t.Run("old followers", crash{replicated: true, followers: last}.run)
	t.Run("old proxy and followers", crash{replicated: true, proxy: last, followers: last}.run)
}

// The faults come at any stage of the batches.
func TestFullQueuesDrainThroughFaults(t *testing.T) {
	testenv.FullOnly(t, "TestCrashAmongRefusedWritesLosesNoPop")
	t.Parallel()
	const drainers, jobs, rounds = 4, 200_000, 3
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	p := c.StartProxy()
	var all [drainers]drainer
	for i := range all {
		all[i] = drainer{conn: talk.Dial(t, p.Addr), key: fmt.Sprint("jobs", i)}
		fillQueue(c, all[i].key, jobs)
	}
	exceedMaxmemory(c)

	for range rounds {
		for _, end := range []func(*testcluster.Node){func(n *testcluster.Node) { n.Kill9() }, func(n *testcluster.Node) { n.Term() }} {
			leader := c.Leader()
			drainAround(t, all[:], func() { end(leader) })
			leader.Restart("--maxmemory", "4mb")
			c.AwaitVoters(len(c.Nodes))
		}
	}
	t.Logf("%d replies recovered", p.Metric("replies_recovered_total"))
}

// drainAround lets the drainers work from before a fault until after it.
func drainAround(t *testing.T, all []drainer, fault func()) {
	var batches atomic.Int64
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for i := range all {
		running.Go(func() {
			for ; !stop.Load(); batches.Add(1) {
				if err := all[i].exchange(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	awaitProgress := func() {
		goal := batches.Load() + int64(10*len(all))
		testcluster.Await(t, "the queues drain", func() bool { return t.Failed() || batches.Load() >= goal })
	}
	awaitProgress()
	fault()
	awaitProgress()
}
