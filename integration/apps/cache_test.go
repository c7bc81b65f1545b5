package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	floodedMaxmemory = 16 << 20
	floodValueBytes  = 8 << 10
	floodClients     = 16
)

func TestQueuesBesideAFloodedCache(t *testing.T) {
	testenv.FullOnly(t, "TestChaosOfANamedCache of package cluster")
	if _, err := os.Stat("programs/node_modules"); err != nil {
		testenv.Skipf(t, "scripts/test-deps.sh --applications installs what is needed: %v", err)
	}
	t.Run("one shard", func(t *testing.T) {
		f := startFlooded(t, 1, "bullmq", "sidekiq")
		f.run("ruby", "-rsidekiq", "-e", `Sidekiq::Client.push_bulk("class" => "Idle", "queue" => "idle", "args" => [[]] * 1000)`)
		f.floodThroughFailovers()
		f.checkQueues()
		if n := f.shards[0].Do("LLEN", "queue:idle").Int; n != 1000 {
			t.Errorf("%d jobs of Sidekiq's backlog are left", n)
		}
		if out := f.operate("usage"); !strings.Contains(out, "The cache that maxmemory-evict-keys names takes 15") {
			t.Errorf("usage does not show the cache:\n%s", out)
		}
		f.operate("cluster", "config", "set", "maxmemory", "8mb")
	})
	t.Run("two shards", func(t *testing.T) { // Sidekiq crosses slots, so it cannot use shards.
		f := startFlooded(t, 2, "bullmq")
		f.floodThroughFailovers()
		f.operate("cluster", "remove-shard", f.shards[1].Nodes[0].RespAddr, "--yes", "--lose-evicted-keys") // Both are full.
		f.checkQueues()
	})
}

// flooded is a cluster with a named cache, which queues use through a proxy.
type flooded struct {
	t      *testing.T
	shards []*testcluster.Shard
	addr   string
	queues []*deployment
}

func startFlooded(t *testing.T, shards int, apps ...string) *flooded {
	t.Setenv("GOMEMLIMIT", "128MiB") // The budget must not refuse a write either.
	f := &flooded{t: t, shards: testcluster.StartShards(t, shards, testcluster.Options{
		Nodes: 3, StandalonePorts: true,
		Flags: []string{"--maxmemory", strconv.Itoa(floodedMaxmemory), "--maxmemory-evict-keys", "cache:*"},
	}).All}
	f.addr = f.shards[0].StartProxy().Addr
	f.run("node", "programs/bullmq_lock.js", "take", f.addr)
	for _, a := range applications(root) {
		if slices.Contains(apps, a.name) {
			env := []string{"APP_PREFIX={jobs}"}
			a.producer = slices.Concat(env, a.producer)
			a.workers = [][]string{slices.Concat(env, a.workers[0])}
			f.queues = append(f.queues, deploy(t, a, t.TempDir(), startTap(t, new(net.Dialer), f.addr)))
		}
	}
	awaitStart(t, f.queues)
	return f
}

func (f *flooded) run(program string, args ...string) string {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "REDIS_URL=redis://"+f.addr)
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func (f *flooded) operate(args ...string) string {
	f.t.Helper()
	return f.run(testcluster.Binary(f.t), append(args, "--addr", f.shards[0].Leader().RespAddr)...)
}

// floodThroughFailovers writes ten times maxmemory to each shard, and twice kills a leader that is evicting.
func (f *flooded) floodThroughFailovers() {
	const rounds = 2
	writes := 10 * floodedMaxmemory * len(f.shards) / floodValueBytes / floodClients / rounds
	var clients sync.WaitGroup
	defer clients.Wait()
	for round := range rounds {
		shard := f.shards[round%len(f.shards)]
		leader := shard.Leader()
		before := leader.InfoInt("stats", "evicted_keys")
		for client := range floodClients {
			clients.Go(func() {
				if err := f.flood(fmt.Sprintf("cache:%d:%d:", round, client), writes); err != nil {
					f.t.Errorf("a write to the cache: %v", err)
				}
			})
		}
		shard.Await("the leader evicts", func() bool { return leader.InfoInt("stats", "evicted_keys") > before+1000 })
		testcluster.Kill9(leader)
		shard.Leader()
		leader.Restart()
		clients.Wait()
		leader.AwaitCaughtUp()
		awaitRecovery(f.t, f.queues)
	}
}

func (f *flooded) flood(prefix string, writes int) error {
	nc, err := net.Dial("tcp", f.addr)
	if err != nil {
		return err
	}
	defer nc.Close()
	conn, value := respclient.NewConn(nc), strings.Repeat("x", floodValueBytes)
	conn.Timeout = testcluster.AwaitTimeout
	for i := 0; i < writes && err == nil; i++ {
		_, err = respclient.Check(conn.Do("SET", prefix+strconv.Itoa(i), value, "EX", "3600"))
	}
	return err
}

// checkQueues requires that each job was done once and without an error, and that the idle lock still holds.
func (f *flooded) checkQueues() {
	f.run("node", "programs/bullmq_lock.js", "finish", f.addr)
	ended := time.Now()
	for _, d := range f.queues {
		expectUnharmed(f.t, d, ended)
	}
}
