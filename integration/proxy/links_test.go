package main

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The pause keeps the first write at its node, outside the log.
func TestAbandonedWriteIsFencedAtTheSameNode(t *testing.T) {
	bothways.RunParallel(t, testAbandonedWriteIsFencedAtTheSameNode)
}

func testAbandonedWriteIsFencedAtTheSameNode(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1, Password: password})
	c.Do("ACL", "SETUSER", "app", "on", ">pass", "~*", "+incr")
	p := startEitherWay(t, c)
	first, second := dial(t, p.Addr), dial(t, p.Addr)
	first.expect("AUTH app pass", "OK")
	second.expect("AUTH "+password+"; FLUSHALL", "OK; OK")
	c.Do("CLIENT", "PAUSE", "600000", "WRITE")
	first.send("INCR n")
	c.Await("the write is in flight", func() bool { return p.Metric("batches_total") == 2 })
	testenv.Must(t, first.Close())
	c.Await("the hang-up is counted", func() bool { return p.Metric("writes_hung_up_total") == 1 })
	second.send("INCR n")
	c.Await("the batch is fenced", func() bool { return p.Metric("batches_fenced_total") == 1 })
	c.Do("CLIENT", "UNPAUSE")
	second.next("1")
	second.expect("INCR n", "2")
	testenv.Contains(t, c.Nodes[0].Log(), "proxy_says_client=127.0.0.1:")

	// A fence that cannot be had does not hold up the others, and no password is tried twice. The fencer is still logged in
	// as app, so it needs no password of that user.
	users := []string{"app", "ann", "bob", "ann", "bob"}
	var workers []client
	for i, user := range users {
		workers = append(workers, dial(t, p.Addr))
		c.Do("ACL", "SETUSER", user, "on", ">old", "~*", "+blpop")
		workers[i].expect("AUTH "+user+" old", "OK")
	}
	for i, worker := range workers {
		worker.send("BLPOP q 0")
		awaitBlocked(t, c.Nodes[0], 1)
		c.Do("ACL", "SETUSER", users[i], "resetpass")
		testenv.Must(t, worker.Close())
		c.Await("the fence has ended", func() bool {
			return p.Metric("batches_fenced_total") == 2 && p.Metric("batches_unfenced_total") == int64(i)
		})
		awaitBlocked(t, c.Nodes[0], 0)
	}
	second.expect("INCR n", "3")
	testenv.Contains(t, c.Do("INFO", "errorstats").Text(), "errorstat_WRONGPASS:count=2\r")
}

func TestCancellationsWithoutNewConnections(t *testing.T) {
	testenv.FullOnly(t, "TestSession of package relay")
	bothways.RunParallel(t, testCancellationsWithoutNewConnections)
}

func testCancellationsWithoutNewConnections(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	c.Do("ACL", "SETUSER", "ann", "on", ">pass", "~*", "+blpop")
	p := startEitherWay(t, c, "--timeout", "2s")
	admin, writer := client{connect(t, c.Nodes[0].StandaloneAddr), t}, dial(t, p.Addr)
	writer.expect("INCR n", "1")
	workers := []client{dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)}
	for i := 0; i < len(workers); i += 2 {
		workers[i].expect("AUTH ann pass; BLPOP q 0", "OK")
		workers[i+1].send("BLPOP q 0")
	}
	awaitBlocked(t, c.Nodes[0], 4)
	admin.expect("CONFIG SET maxclients 1", "OK")
	for i, worker := range workers[:3] {
		testenv.Must(t, worker.Close())
		c.Await("the pop is cancelled", func() bool { return p.Metric("batches_fenced_total") == int64(i+1) })
	}
	writer.expect("INCR n", "2")

	admin.expect("CLIENT KILL USER ann", "...") // That is the canceller's login by now.
	testenv.Must(t, workers[3].Close())
	c.Await("the proxy is not ready", func() bool {
		status, reason := p.Get("/readyz")
		return status == http.StatusServiceUnavailable && strings.Contains(reason, "cancelled")
	})
	writer.expect("INCR n", "CLUSTERDOWN the command was not executed...")
	writer.expect("GET n", "2")
	testenv.Contains(t, p.Log(), "the node has reached maxclients")
	if p.Metric("dials_failed_total") < 1 {
		t.Error("no failed dial is counted")
	}

	admin.expect("CONFIG SET maxclients 100", "OK")
	c.Await("the proxy is ready", func() bool { return p.Metric("ready") == 1 && p.Metric("batches_fenced_total") == 4 })
	writer.expect("INCR n", "3")
}

func TestErrorsOfScriptsArePassedOn(t *testing.T) {
	conn := dial(t, startCluster(t, testcluster.Options{Nodes: 1}).StartProxy().Addr)
	for _, text := range []string{link.ErrSkipped, link.ErrNoLink, "TRYAGAIN later", "UNKNOWN job"} {
		for _, call := range []string{"get", "incr"} {
			testenv.Must(t, conn.Send("EVAL", "redis.call('"+call+"', 'runs') return {err = ARGV[1]}", "0", text))
			conn.next(text)
		}
	}
	conn.expect("GET runs", "4")
}

func TestCommandWithManyArguments(t *testing.T) {
	testenv.FullOnly(t, "TestOversizedCommandsAreLeftToTheNode of package relay")
	p := startCluster(t, testcluster.Options{Nodes: 1, Password: password}).StartProxy()
	del := append([]string{"DEL"}, slices.Repeat([]string{"some-key"}, 1_100_000)...)
	stranger, member := dial(t, p.Addr), dial(t, p.Addr)
	testenv.Must(t, stranger.Send(del...))
	stranger.next("ERR Protocol error: unauthenticated multibulk length")
	member.expect("AUTH "+password+"; SET some-key v", "OK; OK")
	testenv.Must(t, member.Send(del...))
	member.next("1")
	if p.Metric("clients_unprotected_total") != 0 {
		t.Error("the command was not protected")
	}
}

// Proxies and nodes of the last release work with those of this one.
func TestLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	last, this := testenv.LastRelease(t), testcluster.Binary(t)
	for name, programs := range map[string][2]string{"old nodes": {last, this}, "old proxy": {this, last}} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, testcluster.Options{Nodes: 3, Binary: programs[0]})
			p := testcluster.StartProxy(t, testcluster.ProxyOptions{
				Nodes: []string{c.Nodes[0].StandaloneAddr}, Flags: []string{"--timeout", "20s"}, Binary: programs[1],
			})
			p.AwaitNodes(3)
			a := startApplication(t, nil, p.Addr)
			killLeader(c, a)
			a.expectExact()
			killLeaderUnderLongPipeline(t, c, p.Addr)
		})
	}
}
