package main

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The pause keeps the first write at its node, outside the log.
func TestAbandonedWriteIsFencedAtTheSameNode(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1, Password: password})
	c.Do("ACL", "SETUSER", "app", "on", ">pass", "~*", "+incr")
	p := c.StartProxy()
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

	// A fence that cannot be had does not hold up the others.
	worker := dial(t, p.Addr)
	c.Do("ACL", "SETUSER", "app", ">old", "+blpop")
	worker.expect("AUTH app old; BLPOP q 0", "OK")
	awaitBlocked(t, c.Nodes[0], 1)
	c.Do("ACL", "SETUSER", "app", "<old")
	testenv.Must(t, worker.Close())
	c.Await("the fence is refused", func() bool { return p.Metric("batches_unfenced_total") == 1 })
	second.expect("INCR n", "3")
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
		})
	}
}
