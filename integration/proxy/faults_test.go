package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// counts increment a key by one in every way, and return its new value.
var counts = []func(ctx context.Context, r *redis.Client, key string) (int64, error){
	func(ctx context.Context, r *redis.Client, key string) (int64, error) {
		return r.Incr(ctx, key).Result()
	},
	func(ctx context.Context, r *redis.Client, key string) (int64, error) {
		return redis.NewScript("return redis.call('INCR', KEYS[1])").Run(ctx, r, []string{key}).Int64()
	},
	func(ctx context.Context, r *redis.Client, key string) (int64, error) {
		return countIn(ctx, r.TxPipeline(), key)
	},
	func(ctx context.Context, r *redis.Client, key string) (int64, error) {
		return countIn(ctx, r.Pipeline(), key)
	},
}

// countIn also checks that the reads of a pipeline see exactly the writes in front of them.
func countIn(ctx context.Context, p redis.Pipeliner, key string) (int64, error) {
	before := p.Get(ctx, key)
	p.IncrBy(ctx, key, 3)
	between := p.Get(ctx, key)
	p.DecrBy(ctx, key, 2)
	after := p.Get(ctx, key)
	if _, err := p.Exec(ctx); err != nil {
		return 0, err
	}
	a, _ := before.Int64()
	b, _ := between.Int64()
	c, _ := after.Int64()
	if b != a+3 || c != a+1 {
		return 0, fmt.Errorf("a pipeline has read %d, %d and %d", a, b, c)
	}
	return c, nil
}

// application is go-redis with its default retries, which counts, pushes jobs and pops them.
type application struct {
	t     *testing.T
	redis *redis.Client
	acks  [workers]atomic.Int64
	stop  atomic.Bool
	wg    sync.WaitGroup
	// For a BLPOP of one second, go-redis ignores the client's timeout and gives up after eleven seconds.
	// While patient is set, the client's timeout holds for pops too.
	patient atomic.Bool

	mu             sync.Mutex
	pushed, popped []string
	errors         []error
	miscounts      int
}

// The first workers count, the next push, and the last pop.
const counters, pushers, workers = 8, 4, 16

func startApplication(t *testing.T, dial func(ctx context.Context, network, addr string) (net.Conn, error), addr string) *application {
	if bothways.Secure(t) {
		dial = func(context.Context, string, string) (net.Conn, error) { return bothways.Connect(t, addr) }
	}
	// Only the timeout is not the default. It must be above the proxy's, which is long for the sake of busy machines.
	a := &application{t: t, redis: redis.NewClient(&redis.Options{Addr: addr, Dialer: dial, PoolSize: workers, ReadTimeout: time.Minute})}
	t.Cleanup(func() {
		a.stop.Store(true)
		_ = a.redis.Close()
		a.wg.Wait()
	})
	for w := range workers {
		testenv.Must(t, a.redis.Set(t.Context(), "n"+strconv.Itoa(w), 0, 0).Err())
		a.wg.Go(func() {
			for last := int64(0); !a.stop.Load(); a.acks[w].Add(1) {
				last = a.work(w, last)
			}
		})
	}
	return a
}

func (a *application) work(w int, last int64) (count int64) {
	ctx := context.Background()
	var err error
	var job []string
	switch {
	case w < counters:
		count, err = counts[w%len(counts)](ctx, a.redis, "n"+strconv.Itoa(w))
	case w < counters+pushers:
		job = []string{fmt.Sprint(w, ".", a.acks[w].Load())}
		err = a.redis.RPush(ctx, "jobs", job[0]).Err()
	case a.patient.Load():
		job, err = a.redis.Do(ctx, "BLPOP", "jobs", 1).StringSlice()
	default:
		job, err = a.redis.BLPop(ctx, time.Second, "jobs").Result()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case errors.Is(err, redis.Nil) && w >= counters:
	case err != nil:
		a.errors = append(a.errors, err)
		return last
	case len(job) == 1:
		a.pushed = append(a.pushed, job[0])
	case len(job) == 2:
		a.popped = append(a.popped, job[1])
	case count != last+1:
		a.miscounts++
	}
	return count
}

// awaitProgress waits until every worker has been answered a few times more.
func (a *application) awaitProgress() {
	a.t.Helper()
	for w := range a.acks {
		goal := a.acks[w].Load() + 5
		testcluster.Await(a.t, "a worker goes on", func() bool { return a.acks[w].Load() >= goal })
	}
}

// finish returns the number of counts and jobs that were doubled or lost.
func (a *application) finish() (wrong int) {
	a.stop.Store(true)
	a.wg.Wait()
	left, err := a.redis.LRange(a.t.Context(), "jobs", 0, -1).Result()
	testenv.Must(a.t, err)
	seen := make(map[string]int)
	for _, job := range append(a.popped, left...) {
		seen[job]++
	}
	for _, job := range a.pushed {
		if seen[job] != 1 {
			wrong++
		}
	}
	a.t.Logf("%d jobs, %d of them doubled or lost; %d miscounts; %d errors", len(a.pushed), wrong, a.miscounts, len(a.errors))
	return wrong + a.miscounts
}

func (a *application) expectExact() {
	a.t.Helper()
	if a.finish() > 0 || len(a.errors) > 0 {
		a.t.Errorf("the application has noticed the faults: %v", errors.Join(a.errors[:min(len(a.errors), 5)]...))
	}
}

func killLeader(c *testcluster.Cluster, a *application) {
	a.awaitProgress()
	leader := c.Leader()
	leader.Kill9()
	a.awaitProgress()
	leader.Restart()
	c.AwaitVoters(len(c.Nodes))
}

func startCluster(t *testing.T, o testcluster.Options) *testcluster.Cluster {
	t.Parallel()
	o.StandalonePorts = true
	return testcluster.Start(t, o)
}

func TestKilledLeaderIsOnlyAPause(t *testing.T) {
	bothways.RunParallel(t, testKilledLeaderIsOnlyAPause)
}

func testKilledLeaderIsOnlyAPause(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3})
	p := startEitherWay(t, c)
	a := startApplication(t, nil, p.Addr)
	// A kill proves most if it comes between the commit of a write and its reply.
	for kills := 0; kills < testenv.Size(1, 5) || (p.Metric("replies_recovered_total") == 0 && kills < 20); kills++ {
		killLeader(c, a)
	}
	a.expectExact()
	if p.Metric("replies_recovered_total") == 0 || p.Metric("writes_unprotected_total") != 0 {
		t.Error("no reply was recovered, or writes were not protected")
	}
}

// The same application doubles writes or loses jobs when it follows the leader itself.
func TestKilledLeaderIsNoticedWithoutProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	c := startCluster(t, testcluster.Options{Nodes: 3})
	a := startApplication(t, func(ctx context.Context, network, _ string) (net.Conn, error) {
		for i := 0; ctx.Err() == nil; i++ {
			n := c.Nodes[i%len(c.Nodes)]
			if v, err := testcluster.Ask(n.RespAddr, "ROLE"); err == nil && v.Elems[0].Str == "master" {
				return new(net.Dialer).DialContext(ctx, network, n.StandaloneAddr)
			}
			time.Sleep(5 * time.Millisecond)
		}
		return nil, ctx.Err()
	}, c.Nodes[0].StandaloneAddr)
	for range 10 {
		killLeader(c, a)
	}
	if a.finish() == 0 {
		t.Error("nothing was doubled or lost, so the other tests prove nothing")
	}
}

func TestFrozenOrStoppedLeaderIsOnlyAPause(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.RunParallel(t, testFrozenOrStoppedLeaderIsOnlyAPause)
}

func testFrozenOrStoppedLeaderIsOnlyAPause(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3})
	a := startApplication(t, nil, startEitherWay(t, c).Addr)
	for range 2 {
		a.awaitProgress()
		leader := c.Leader()
		leader.Pause()
		a.awaitProgress()
		leader.Continue() // It now reads, and proposes, what was sent to it long ago.
		c.AwaitVoters(len(c.Nodes))
		a.awaitProgress()
		leader = c.Leader()
		leader.Term()
		a.awaitProgress()
		leader.Restart()
		c.AwaitVoters(len(c.Nodes))
	}
	a.expectExact()
}

func TestCutOffLeaderIsOnlyAPause(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.RunParallel(t, testCutOffLeaderIsOnlyAPause)
}

func testCutOffLeaderIsOnlyAPause(t *testing.T) {
	if !fault.Inside() {
		runIsolated(t)
		return
	}
	testenv.Must(t, fault.Enter())
	shards, err := fault.Start(t.Context(), fault.Options{
		Binary: testcluster.Binary(t), Dir: t.TempDir(), Nodes: 3, Standalone: true, Isolated: true,
		Flags: []string{"--write-timeout-ms", "7000"},
	})
	testenv.Must(t, err)
	defer shards.Close()
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{
		Nodes: []string{shards.StandaloneAddr(shards.Addrs()[0])},
		Flags: append(bothways.ServerFlags(t, "--listen-cert", "--listen-key"), "--timeout", "20s"),
	})
	p.AwaitNodes(3)
	a := startApplication(t, nil, p.Addr)
	for range 2 {
		for _, n := range shards.First().Nodes() { // One after the other, so each leader has its turn.
			a.awaitProgress()
			testenv.Must(t, n.CutOff())
			a.awaitProgress()
			testenv.Must(t, n.Reconnect())
			testenv.Must(t, shards.First().Revive(t.Context()))
		}
	}
	a.expectExact()
	if p.Metric("batches_settled_total") == 0 {
		t.Error("nothing was settled")
	}
}

// runIsolated runs the test again in namespaces of its own.
func runIsolated(t *testing.T) {
	if err := fault.Isolation(); err != nil {
		testenv.Skipf(t, "the network cannot be cut: %v", err)
	}
	t.Parallel()
	var out testenv.Output
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "REDOUBT_BIN="+testcluster.Binary(t))
	cmd.Stdout = &out
	cmd.Stderr = &out
	status, err := fault.Isolated(t.Context(), cmd)
	t.Log(out.String())
	if err != nil || status != 0 {
		t.Errorf("status %d: %v", status, err)
	}
}
