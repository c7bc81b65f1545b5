package clients

import (
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests hold a cluster to what programs assume of Redis without saying so.

//test:core
func TestWaitsAtATransfer(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	leader := c.Leader()
	c.Do("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	wait := func(call string) standalone.Client {
		client := standalone.Client{Conn: talk.Dial(t, leader.RespAddr), T: t}
		testenv.Must(t, client.Send(strings.Fields(call)...))
		return client
	}
	endless := map[string]standalone.Client{}
	for _, call := range []string{
		"BLPOP q 0", "BLMOVE q r LEFT LEFT 0.0", "BZMPOP 0 1 z MIN", "XREAD BLOCK 0 STREAMS s $",
		"XREADGROUP GROUP g c BLOCK 0 STREAMS s >",
	} {
		endless[call] = wait(call)
	}
	timed := wait("BLPOP q 600")
	c.Await("all wait", func() bool { return int(leader.InfoInt("clients", "blocked_clients")) == len(endless)+1 })
	c.Followers()[0].Promote()
	timed.Next("nil")
	for call, client := range endless {
		if v, err := client.Receive(); !errors.Is(err, io.EOF) {
			t.Errorf("%s got %s, %v", call, talk.FlatText(v), err)
		}
	}
}

// A library sends a pipeline again if its connection ends, so nothing of that pipeline may have run.
func TestPromotionClosesClientsBetweenTheirWrites(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	next := c.Followers()[0]
	var acknowledged atomic.Int64
	var clients sync.WaitGroup
	promoted := make(chan struct{})
	for range 8 {
		conn := talk.Dial(t, next.RespAddr)
		_, err := conn.Do("INFO", "replication")
		testenv.Must(t, err)
		clients.Go(func() {
			<-promoted
			for range 1_000_000 {
				_ = conn.SendRaw([]byte("INCR n\r\nECHO between\r\nINCR n\r\n")) // A failure shows in the reply.
				for range 3 {
					if _, err := conn.Receive(); err != nil {
						return
					}
				}
				acknowledged.Add(2)
			}
			t.Error("the client is never closed")
		})
	}
	subscriber := standalone.Client{Conn: talk.Dial(t, next.RespAddr), T: t}
	subscriber.Expect("HELLO 3", "server redis...")
	subscriber.Expect("SUBSCRIBE news", "subscribe...")
	next.Promote()
	close(promoted)
	clients.Wait()
	subscriber.Expect("ROLE", "master...")
	if got := c.Do("INCRBY", "n", "0").Int; got != acknowledged.Load() {
		t.Errorf("%d writes have run, and whole pipelines had %d", got, acknowledged.Load())
	}
}

func TestWaitAOFCountsOnlyNodesThatSync(t *testing.T) {
	t.Parallel()
	launcher.NeedDisk(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	client := standalone.Client{Conn: talk.Dial(t, c.Leader().RespAddr), T: t}
	client.Expect("SET k 1", "OK")
	client.Expect("WAITAOF 1 2 0", "1 2")
	c.Followers()[0].Do("CONFIG", "SET", "lose-acknowledged-writes", "yes", "appendfsync", "no")
	client.Expect("SET k 2", "OK")
	client.Expect("WAIT 2 0", "2")
	client.Expect("WAITAOF 1 1 0", "1 1")
	client.Expect("CONFIG SET lose-acknowledged-writes yes appendfsync no", "OK")
	client.Expect("WAITAOF 0 1 0", "0 1")
}

func TestGuestsOfTheSentinelPort(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, SentinelPorts: true, Password: "correct-horse"})
	sentinels := c.SentinelAddrs()
	guest := standalone.Client{Conn: talk.Dial(t, sentinels[0]), T: t}
	guest.Expect("SENTINEL MASTERS", "NOAUTH...")
	for _, n := range c.Nodes {
		n.Do("CONFIG", "SET", "sentinel-open-discovery", "yes")
	}
	standalone.Client{Conn: talk.Dial(t, c.Nodes[0].RespAddr), T: t}.Expect("SENTINEL MASTERS", "NOAUTH...")
	for _, call := range []string{
		"SENTINEL FAILOVER mymaster", "SENTINEL INFO-CACHE mymaster", "SENTINEL CONFIG GET *", "CLIENT LIST",
		"CLIENT TRACKING ON BCAST", "CLIENT NO-EVICT ON", "SUBSCRIBE " + strings.Repeat("x", 65),
	} {
		guest.Expect(call, "NOAUTH...")
	}
	guest.Expect("GET k", "ERR unknown command...")
	guest.Expect("HELLO 3 SETNAME app", "server redis...")
	guest.Expect("INFO keyspace", "")
	guest.Expect("ROLE", "sentinel mymaster")
	guest.Expect("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", strings.Replace(c.Leader().RespAddr, ":", " ", 1))
	c.Await("the guest learns the other Sentinel ports", func() bool {
		v, err := guest.Do("SENTINEL", "SENTINELS", "mymaster")
		testenv.Must(t, err)
		var others []string
		for _, other := range v.Elems {
			others = append(others, net.JoinHostPort(other.Fields()["ip"], other.Fields()["port"]))
		}
		return len(others) == 2 && slices.Contains(others, sentinels[1]) && slices.Contains(others, sentinels[2])
	})
	guest.Expect("SUBSCRIBE news", "subscribe news 1")
	guest.Expect("SUBSCRIBE +switch-master", "subscribe +switch-master 2")
	c.Do("PUBLISH", "news", "not for guests")
	c.Followers()[0].Promote()
	guest.Next("message +switch-master...")
}

func TestMoreThanAMillionArguments(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--write-timeout-ms", "60000"}})
	call := []string{"DEL"}
	for i := range 1_100_000 {
		call = append(call, strconv.Itoa(i))
	}
	c.Do("SET", call[len(call)-1], "v")
	if got := c.Do(call...); got.Int != 1 {
		t.Errorf("DEL answers %s", talk.FlatText(got))
	}
}
