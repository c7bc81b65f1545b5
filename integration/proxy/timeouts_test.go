package main

import (
	"net"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// giveUpOn sends commands while the leader can log them but not commit them, and closes as a library does that times
// out. The result ends the outage.
func giveUpOn(t *testing.T, c *testcluster.Cluster, p *testcluster.Proxy, commands ...string) (resume func()) {
	var clients []client
	for range commands {
		nc, err := net.Dial("tcp", p.Addr)
		clients = append(clients, wrap(t, nc, err))
		clients[len(clients)-1].expect("SET other 1", "OK")
	}
	follower := c.Followers()[0]
	follower.Pause()
	for i, command := range commands {
		clients[i].send(command)
	}
	time.Sleep(2 * relay.HangUpCountsAfter)
	for _, gone := range clients {
		_ = gone.Close()
	}
	c.Await("the proxy has seen the clients leave", func() bool { return p.Metric("clients") == 0 })
	return follower.Continue
}

func TestClientsThatTimeOutLoseAndDoubleNothing(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 2})
	p := c.StartProxy("--timeout", "1m")
	c.Do("RPUSH", "jobs", "a", "b", "c")
	resume := giveUpOn(t, c, p, "LPOP jobs", "BLPOP jobs 1", "INCR n")
	again := dial(t, p.Addr)
	resume()
	// The first INCR may have been refused with the leader's term, and the second then runs in its place.
	reply, err := again.Do("INCR", "n")
	testenv.Must(t, err)
	if reply.Int != 1 && !strings.HasPrefix(reply.Str, "UNKNOWN the write was not run again") {
		t.Errorf("the second copy gets %s", flat(reply))
	}
	again.expect("INCR n; RPUSH jobs d; LRANGE jobs 0 -1", "2; 4; a b c d")
}

func TestJobLargerThanTheProxysMemory(t *testing.T) {
	const limitMiB = 16
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy("--max-memory-mb", strconv.Itoa(limitMiB))
	job := strings.Repeat("x", 2*limitMiB<<20)
	c.Do("RPUSH", "jobs", job, "next")
	worker := dial(t, p.Addr)
	if got := worker.do("LPOP", "jobs"); got.Str != job {
		t.Errorf("the job has %d bytes: %.60s", len(got.Str), got.Str)
	}
	worker.expect("LPOP jobs", "next")
}

// The proxy then reads each command together with the end of its connection.
func TestClientsThatTimeOutAtAFrozenProxy(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells how long input has waited")
	}
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy("--timeout", "1m")
	first := dial(t, p.Addr)
	first.expect("SET other 1", "OK")
	p.Pause()
	first.send("INCR n")
	time.Sleep(2 * relay.HangUpCountsAfter)
	_ = first.Close()
	p.Continue()
	c.Await("the proxy has seen the client leave", func() bool { return p.Metric("clients") == 0 })
	again := dial(t, p.Addr)
	_, err := again.Do("INCR", "n")
	testenv.Must(t, err)
	again.expect("GET n", "1")
}

func TestJobsOfOneShardGoBackWhileAnotherHangs(t *testing.T) {
	s := startShards(t, 2)
	p := s.All[0].StartProxy("--pipeline-order", "slot", "--timeout", "1m")
	worker, other := dial(t, p.Addr), dial(t, p.Addr)
	worker.expect("RPUSH b 1 2 3; GET a", "3; nil")
	hung := s.All[1].Nodes[0]
	hung.Pause()
	defer hung.Continue()
	worker.send("GET a; LPOP b; LPOP b")
	s.All[0].Await("the jobs are popped", func() bool { return other.do("LLEN", "b").Int == 1 })
	time.Sleep(relay.HangUpCountsAfter)
	_ = worker.Close()
	s.All[0].Await("the jobs are back", func() bool { return flat(other.do("LRANGE", "b", "0", "-1")) == "1 2 3" })
}
