package main

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// alternating returns a pipeline whose shard changes with every command.
func alternating(pairs int) []byte {
	return bytes.Repeat(respclient.AppendCommand(respclient.AppendCommand(nil, "INCR", "a"), "INCR", "b"), pairs)
}

func (c client) receive(replies int) (last respclient.Value) {
	c.t.Helper()
	for range replies {
		var err error
		last, err = respclient.Check(c.Receive())
		testenv.Must(c.t, err)
	}
	return last
}

func TestPipelineGoesToItsShardsSideBySide(t *testing.T) {
	p := startShards(t, 2).All[0].StartProxy("--pipeline-order", "slot")
	c := dial(t, p.Addr)
	testenv.Must(t, c.SendRaw(alternating(5000)))
	c.receive(10000)
	c.expect("GET a; GET b; MGET a b", "5000; 5000; CROSSSLOT...")
	if batches := p.Metric("batches_total"); batches > 200 || p.Metric("pipelines_slow_total") != 0 {
		t.Errorf("%d batches, or the pipeline counts as slow", batches)
	}
}

func TestSlowPipelinesAreNamedInTime(t *testing.T) {
	testenv.FullOnly(t, "TestOrderOfPipelines of package route")
	only := startShards(t, 1).All[0]
	p := only.StartProxy()
	c := dial(t, p.Addr)
	only.Do("CONFIG", "SET", "cluster-enforce-slots", "yes")
	only.Await("the proxy counts a pipeline in the rehearsal", func() bool {
		testenv.Must(t, c.SendRaw(alternating(100)))
		c.receive(200)
		return p.Metric("pipelines_slow_total") > 0
	})
	added := testcluster.Start(t, smallShard)
	only.Await("add-shard warns", func() bool {
		plan := operate(t, testcluster.Binary(t), "cluster", "add-shard", added.Nodes[0].RespAddr, "--dry-run", "--addr", only.Nodes[0].RespAddr)
		return strings.Contains(plan, "get long pipelines")
	})
	only.StartProxy("--pipeline-order", "slot")
	only.Await("add-shard names the proxy that gives up the order", func() bool {
		plan := operate(t, testcluster.Binary(t), "cluster", "add-shard", added.Nodes[0].RespAddr, "--dry-run", "--addr", only.Nodes[0].RespAddr)
		return strings.Contains(plan, "have --pipeline-order slot")
	})
}

func TestRestOfAPipelineIsDroppedOnlyIfItsClientHasGivenUp(t *testing.T) {
	testenv.FullOnly(t, "TestPipelineGoesToItsShardsSideBySide")
	const pairs = 20000
	p := startShards(t, 2).All[0].StartProxy()
	other := dial(t, p.Addr)
	// begin returns once a pipeline has run for longer than a client must have waited.
	begin := func(pairs int) (*net.TCPConn, client) {
		nc, err := net.Dial("tcp", p.Addr)
		c := wrap(t, nc, err)
		testenv.Must(t, c.SendRaw(alternating(pairs)))
		time.Sleep(2 * relay.HangUpCountsAfter)
		return nc.(*net.TCPConn), c
	}
	nc, _ := begin(pairs)
	testenv.Must(t, nc.Close())
	testcluster.Await(t, "the client is gone", func() bool { return p.Metric("clients") == 1 })
	if ran := other.do("GET", "b").Str; ran == fmt.Sprint(pairs) {
		t.Error("the whole pipeline has run")
	}

	// A library sends the pipeline again. What has run is refused, and only the rest runs.
	again := dial(t, p.Addr)
	testenv.Must(t, again.SendRaw(alternating(pairs)))
	for range 2 * pairs {
		_, err := again.Receive()
		testenv.Must(t, err)
	}
	other.expect("GET a; GET b", fmt.Sprintf("%d; %[1]d", pairs))

	other.do("SET", "b", "0")
	nc, c := begin(pairs / 4)
	testenv.Must(t, nc.CloseWrite())
	if last := c.receive(pairs / 2); last.Int != pairs/4 {
		t.Errorf("the last reply is %d", last.Int)
	}
}

// redis-py sends a whole pipeline before it reads.
func TestPipelineThatIsSentWhole(t *testing.T) {
	testenv.FullOnly(t, "the scripts of package relay")
	const commands = 100 << 10
	c := startCluster(t, testcluster.Options{Nodes: 1})
	pipeline := bytes.Repeat(respclient.AppendCommand(nil, "ECHO", strings.Repeat("x", 1<<10)), commands)
	fitting := dial(t, c.StartProxy().Addr)
	testenv.Must(t, fitting.SendRaw(pipeline))
	fitting.receive(commands)

	excessive := dial(t, c.StartProxy("--max-memory-mb", "48").Addr)
	testenv.Must(t, excessive.SendRaw(pipeline))
	var err error
	for err == nil {
		_, err = respclient.Check(excessive.Receive())
	}
	testenv.Contains(t, err.Error(), "OOM", "--max-memory-mb")
	excessive.expectClosed()
}

func TestSlowReadersStayWithinTwiceTheMemory(t *testing.T) {
	testenv.FullOnly(t, "TestPipelineThatIsSentWhole")
	const limitMiB, readers = 128, 40
	s := startShards(t, 2)
	for _, key := range []string{"a", "b"} {
		s.Owner(key).Do("SET", key, strings.Repeat("x", 256<<10))
	}
	for flag, commands := range map[string]string{
		splitFlag: "MGET a b a b", "--pipeline-order=slot": "GET a; GET b", "--pipeline-order=connection": "GET a; GET b",
	} {
		p := s.All[0].StartProxy(flag, "--max-memory-mb", fmt.Sprint(limitMiB))
		for range readers {
			dial(t, p.Addr).send(strings.Repeat(commands+";", 500) + "PING")
		}
		testcluster.Await(t, "most readers are closed", func() bool { return p.Metric("clients_evicted_total") >= readers/2 })
		dial(t, p.Addr).expect("PING", "PONG")
		if peak := testcluster.PeakMemory(p.Pid()) >> 20; peak >= 2*limitMiB {
			t.Errorf("with %s, the proxy has taken %d MiB", flag, peak)
		}
		p.Kill9()
	}
}

func TestKilledLeaderIsOnlyAPauseInALongPipeline(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3})
	p := c.StartProxy("--timeout", "20s")
	p.AwaitNodes(3)
	killLeaderUnderLongPipeline(t, c, p.Addr)
}

// killLeaderUnderLongPipeline kills the leader among batches of the largest size, and expects each write to run once.
func killLeaderUnderLongPipeline(t *testing.T, c *testcluster.Cluster, proxyAddr string) {
	const commands, killAt = 100_000, 20_000
	conn, leader := dial(t, proxyAddr), c.Leader()
	testenv.Must(t, conn.SendRaw(bytes.Repeat([]byte("INCR ln\r\n"), commands)))
	for n := int64(1); n <= commands; n++ {
		if got := conn.receive(1).Int; got != n {
			t.Fatalf("increment %d returns %d", n, got)
		}
		if n == killAt {
			leader.Kill9()
		}
	}
	conn.expect("GET ln", fmt.Sprint(commands))
}
