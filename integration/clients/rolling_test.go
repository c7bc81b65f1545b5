package clients

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// goRedis adapts a go-redis client to testcluster.Client.
type goRedis struct {
	rdb     *redis.Client
	retries bool
}

// dialGoRedis returns a dialer of go-redis clients, with the default retries or without any.
func dialGoRedis(retries bool) func(addr string) (testcluster.Client, error) {
	return func(addr string) (testcluster.Client, error) {
		o := &redis.Options{Addr: addr, Protocol: 2}
		if !retries {
			o.MaxRetries, o.DialerRetries = -1, 1
		}
		return &goRedis{redis.NewClient(o), retries}, nil
	}
}

func (g *goRedis) Close() error { return g.rdb.Close() }

func (g *goRedis) Do(args ...string) (respclient.Value, error) {
	words := make([]any, len(args))
	for i, a := range args {
		words[i] = a
	}
	reply, err := g.rdb.Do(context.Background(), words...).Result()
	var output redis.Error
	var op *net.OpError
	switch {
	case errors.As(err, &output):
		return respclient.Value{Kind: respclient.Error, Str: output.Error()}, nil
	case !g.retries && errors.As(err, &op) && op.Op == "dial":
		return respclient.Value{}, errors.Join(testcluster.ErrNotSent, err)
	case err != nil:
		return respclient.Value{}, err
	}
	if n, ok := reply.(int64); ok {
		return respclient.Value{Kind: respclient.Int, Int: n}, nil
	}
	return respclient.Value{Kind: respclient.Simple}, nil
}

// TestRollingRestart gracefully restarts every node under load. No write may be lost, have an unknown outcome, or be
// applied twice, even if the clients retry.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	t.Run("FollowersFirst", func(t *testing.T) {
		testenv.FullOnly(t, "TestRoll")
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{Nodes: 3})
		rolling(t, c, append(c.Followers(), c.Leader()), true)
	})
	t.Run("LeaderFirst", func(t *testing.T) {
		t.Parallel()
		c := testcluster.Start(t, testcluster.Options{Nodes: 3})
		rolling(t, c, append([]*testcluster.Node{c.Leader()}, c.Followers()...), false)
	})
}

const orderlyStopMax = 4 * time.Second // far above the usual time, but below every shutdown timeout

func rolling(t *testing.T, c *testcluster.Cluster, order []*testcluster.Node, retries bool) {
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, Dial: dialGoRedis(retries), Pause: time.Millisecond})
	for _, n := range order {
		load.AwaitAcks(pace.Scaled(300))
		led := c.Leader() == n
		from := time.Now()
		exit := n.Term()
		if exit.Code != 0 || pace.TooSlow(exit.Took, orderlyStopMax) {
			t.Errorf("%s: exit status %d after %s", n.ID, exit.Code, exit.Took)
		}
		load.AwaitAcks(pace.Scaled(100))
		pause := load.LongestPause(from, time.Now())
		start := time.Now()
		n.Restart()
		c.AwaitVoters(len(order))
		t.Logf("%s (led: %v) stopped in %s, longest pause in writes %s; back in %s", n.ID, led, exit.Took, pause, time.Since(start))
	}
	record := load.Stop()
	t.Log(record)
	if record.Unknown > 0 {
		t.Errorf("%d writes have an unknown end although every stop was orderly", record.Unknown)
	}
	record.Verify(c)
	for _, n := range c.Nodes {
		c.CheckDigests()
		record.VerifyAt(c, n)
	}
}

// TestHandOverUnderLoad transfers leadership while clients write. They must be refused cleanly and move on.
//
//test:core
func TestHandOverUnderLoad(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
	for range testenv.Size(2, 5) {
		load.AwaitAcks(pace.Scaled(300))
		to := c.Followers()[0]
		from := time.Now()
		to.Promote()
		if state := to.State(); state != "leader" {
			t.Errorf("REPLICAOF NO ONE was answered by %s, whose state is %s", to.ID, state)
		}
		load.AwaitAcks(pace.Scaled(100))
		t.Logf("hand-over: longest pause in writes %s", load.LongestPause(from, time.Now()))
	}
	record := load.Stop()
	t.Log(record)
	if record.Unknown > 0 { // unanswered writes are fine: the connection was closed before they were read
		t.Errorf("hand-overs left writes with an unknown end: %s", record)
	}
	record.Verify(c)
}

// TestPipelinesAtHandOver checks that every executed command is answered across leadership transfers, so that the
// clients' counts are exact. Commands that the old leader has not read when it closes the connection are neither
// executed nor answered.
func TestPipelinesAtHandOver(t *testing.T) {
	bothways.RunParallel(t, testPipelinesAtHandOver)
}

func testPipelinesAtHandOver(t *testing.T) {
	t.Parallel()
	const depth = 100
	clients, handOvers := testenv.Size(2, 4), testenv.Size(2, 5)
	c := testnode.StartEitherWay(t, testcluster.Options{Nodes: 3})
	stop := make(chan struct{})
	var wg sync.WaitGroup
	counts := make([]int, clients)
	torn := make([]int, clients)
	for i := range clients {
		addrs := c.Addrs()
		wg.Go(func() {
			pipeline := bytes.Repeat(respclient.AppendCommand(nil, "INCR", fmt.Sprintf("pipelined:%d", i)), depth)
			for at := 0; ; at = (at + 1) % len(addrs) {
				counted, partly := countUntilRefused(t, addrs[at], pipeline, depth, stop)
				counts[i] += counted
				if partly {
					torn[i]++
				}
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}
	for range handOvers {
		to := c.Followers()[0]
		to.Promote()
		key := fmt.Sprintf("pipelined:%d", 0)
		v := to.Do("GET", key).Str
		c.Await("the pipelines go on at the new leader", func() bool { return to.Do("GET", key).Str != v })
	}
	close(stop)
	wg.Wait()
	for i, count := range counts {
		got := c.Do("GET", fmt.Sprintf("pipelined:%d", i)).Str
		if got != strconv.Itoa(count) {
			t.Errorf("client %d: %d increments were acknowledged, the counter is %s", i, count, got)
		}
	}
	t.Logf("acknowledged: %v; pipelines answered in part: %v", counts, torn)
}

// countUntilRefused sends pipelines to addr until a write fails, and counts the acknowledged writes. It also reports
// whether the last pipeline was only partly answered.
func countUntilRefused(t *testing.T, addr string, pipeline []byte, depth int, stop <-chan struct{}) (count int, partly bool) {
	nc, err := bothways.Connect(t, addr)
	if err != nil {
		return 0, false
	}
	conn := respclient.NewConn(nc)
	defer conn.Close()
	for {
		if conn.SendRaw(pipeline) != nil {
			return count, false
		}
		refused := false
		for i := range depth {
			v, err := conn.Receive()
			if err != nil {
				return count, i > 0
			}
			if v.IsError() {
				refused = true
			} else {
				count++
			}
		}
		select {
		case <-stop:
			return count, false
		default:
		}
		if refused {
			return count, false
		}
	}
}
