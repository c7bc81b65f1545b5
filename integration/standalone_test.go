package integration

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// standaloneClient is a connection to a node's standalone port. It never reconnects.
type standaloneClient struct {
	*respclient.Conn
	t *testing.T
}

func dialStandalone(t *testing.T, n *testcluster.Node) standaloneClient {
	return standaloneClient{dialEitherWay(t, n.StandaloneAddr), t}
}

// flatText returns the scalars of a reply, separated by spaces.
func flatText(v respclient.Value) string {
	if v.IsNull() {
		return "nil"
	}
	words := strings.Fields(v.Text())
	for _, e := range v.Elems {
		words = append(words, flatText(e))
	}
	return strings.Join(words, " ")
}

// next checks the next reply or push. A want that ends in "..." is a prefix.
func (c standaloneClient) next(want string) {
	c.t.Helper()
	v, err := c.Receive()
	testenv.Must(c.t, err)
	prefix, open := strings.CutSuffix(want, "...")
	if got := flatText(v); got != want && (!open || !strings.HasPrefix(got, prefix)) {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

// send sends a command, whose words are separated by spaces.
func (c standaloneClient) send(line string) {
	c.t.Helper()
	testenv.Must(c.t, c.Send(strings.Fields(line)...))
}

func (c standaloneClient) expect(line, want string) {
	c.t.Helper()
	c.send(line)
	c.next(want)
}

// expectMaster checks what the node says of itself.
func (c standaloneClient) expectMaster(n *testcluster.Node) {
	c.t.Helper()
	_, port := splitAddr(c.t, n.StandaloneAddr)
	testenv.Contains(c.t, mustDo(c.t, c.Conn, "INFO").Str,
		"role:master", "connected_slaves:0", "redis_mode:standalone", "cluster_enabled:0", "tcp_port:"+port)
	testenv.Contains(c.t, flatText(mustDo(c.t, c.Conn, "HELLO")), "mode standalone role master")
	if v := mustDo(c.t, c.Conn, "ROLE"); len(v.Elems) != 3 || v.Elems[0].Str != "master" || len(v.Elems[2].Elems) > 0 {
		c.t.Errorf("ROLE at %s: %s", n.ID, flatText(v))
	}
}

func (c standaloneClient) expectClosed() {
	c.t.Helper()
	if v, err := c.Receive(); !errors.Is(err, io.EOF) {
		c.t.Errorf("got %q, %v; want the end of the connection", flatText(v), err)
	}
}

// TestStandalonePort runs on nodes whose other settings all ask for something else than a standalone master.
func TestStandalonePort(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Flags: []string{
		"--cluster-enabled", "yes", "--follower-writes", "redirect", "--read-consistency", "stale",
		"--enable-debug-command", "yes",
	}})
	leader := c.Leader()
	leader.Do("DEBUG", "SET-ACTIVE-EXPIRE", "0")
	for i, n := range c.Nodes {
		a, other := dialStandalone(t, n), dialStandalone(t, c.Nodes[(i+1)%len(c.Nodes)])
		a.expect("CLIENT CAPA redirect", "OK")
		a.expectMaster(n)
		a.expect("REDOUBT CONSISTENCY", "linearizable")
		a.expect("SENTINEL MASTERS", "ERR unknown command...")
		a.expect("CLUSTER SLOTS", "ERR This instance has cluster support disabled")
		a.expect("REPLICAOF NO ONE", "OK")
		a.expect("REPLICAOF "+strings.Replace(c.Followers()[0].RespAddr, ":", " ", 1), "ERR roles cannot be changed...")
		a.expect("FAILOVER", "ERR FAILOVER requires connected replicas.")

		a.expect("WAIT 2 0", "2")
		a.expect("MSET k "+n.ID+" l 1", "OK")
		a.expect("WAIT 2 0", "2")
		a.expect("WAITAOF 1 2 0", "1 2")
		a.expect("WAIT 3 1", "2")
		for round := range 20 { // A follower that watched or read its own state would lag in some rounds.
			value := strconv.Itoa(round)
			other.expect("SET k "+value, "OK")
			if round%2 == 0 {
				a.expect("WATCH k", "OK")
			}
			a.expect("GET k", value)
			a.expect("MULTI", "OK")
			a.expect("SET k mine", "QUEUED")
			a.expect("EXEC", "OK")
		}
		a.expect("WATCH k", "OK")
		other.expect("SET k theirs", "OK")
		a.expect("MULTI", "OK")
		a.expect("SET k mine", "QUEUED")
		a.expect("EXEC", "nil")

		a.expect("SCRIPT FLUSH", "OK")
		a.expect("EVAL return(1) 0", "1")
		other.expect("EVALSHA 930269f31393d0be681588b6ab08dccee7d6bb67 0", "1")
		a.expect("EVAL return(redis.call('INCR',KEYS[1])) 1 l", "2")

		// Nothing else moves log time here, so the read has to.
		a.expect("SET brief v PX 20", "OK")
		c.Await("the key's time is over", func() bool { return mustDo(t, a.Conn, "PTTL", "brief").Int <= 0 })
		a.expect("GET brief", "nil")
		a.expect("SELECT 1", "OK")
	}
	if c.Leader() != leader {
		t.Error("leadership has moved")
	}
	for _, n := range c.Followers() {
		if _, err := n.Try("SET", "k", "v"); n.Info("replication", "role") != "slave" || !strings.Contains(err.Error(), leader.RespAddr) {
			t.Errorf("the data port of %s hides its role: %v", n.ID, err)
		}
	}
}

// listeners are clients of one node that wait for others' writes.
type listeners struct {
	node                              *testcluster.Node
	writer, subscriber, cache, worker standaloneClient
}

func startListeners(t *testing.T, n *testcluster.Node) listeners {
	l := listeners{n, dialStandalone(t, n), dialStandalone(t, n), dialStandalone(t, n), dialStandalone(t, n)}
	l.subscriber.expect("PSUBSCRIBE *", "psubscribe * 1")
	l.cache.expect("HELLO 3", "...")
	l.cache.expect("CLIENT TRACKING ON", "OK")
	l.arm()
	return l
}

func (l listeners) arm() {
	l.cache.expect("EXISTS jobs:"+l.node.ID, "0")
	l.worker.send("BLPOP jobs:" + l.node.ID + " 0")
	testcluster.Await(l.writer.t, "the worker waits", func() bool { return l.node.Info("clients", "blocked_clients") == "1" })
}

// serveAll pushes a job at each node, and checks that every listener hears of it and of nothing else.
func serveAll(all []listeners) {
	for _, l := range all {
		key := "jobs:" + l.node.ID
		l.writer.expectMaster(l.node)
		l.writer.expect("RPUSH "+key+" job", "1")
		l.writer.expect("WAIT 1 0", "...")
		l.worker.next(key + " job") // After a failover its pop may reach the leader later than the push.
		l.writer.expect("PUBLISH news "+key, "1")
		l.cache.next("invalidate " + key)
		for _, each := range all {
			each.subscriber.next("pmessage * __keyevent@0__:rpush " + key)
			each.subscriber.next("pmessage * __keyevent@0__:lpop " + key)
			each.subscriber.next("pmessage * news " + key)
		}
		l.arm()
	}
}

// TestStandalonePortFailover keeps the same connections through every kind of leader change.
//
//test:core
func TestStandalonePortFailover(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, StandalonePorts: true, DefaultTimeouts: true,
		Flags: []string{"--notify-keyspace-events", "El", "--write-timeout-ms", "20000"},
	})
	byNode := map[*testcluster.Node]listeners{}
	for _, n := range c.Nodes {
		byNode[n] = startListeners(t, n)
	}
	serve := func() {
		var all []listeners
		for _, n := range c.Up() {
			all = append(all, byNode[n])
		}
		serveAll(all)
	}
	serve()

	c.Followers()[0].Promote()
	serve()

	if !testing.Short() {
		frozen := c.Leader()
		frozen.Pause()
		// These are sent while the nodes still take the leader for alive.
		reader, writer := byNode[c.Up()[0]].writer, byNode[c.Up()[1]].writer
		writer.send("INCR once")
		reader.expect("EXISTS absent", "0")
		writer.next("1")
		c.Leader()
		frozen.Continue()
		c.AwaitVoters(len(c.Nodes))
		serve()
		writer.expect("GET once", "1")
	}

	c.Leader().Kill9()
	serve()

	if !testing.Short() { // The last node cannot know what the others do, so its listeners must not stay.
		c.Leader().Kill9()
		last := byNode[c.Up()[0]]
		last.subscriber.expectClosed()
		last.cache.expectClosed()
	}
	c.LaunchAll()
	c.AwaitVoters(len(c.Nodes))
}

func TestStandalonePortOfShard(t *testing.T) {
	t.Parallel()
	o := testcluster.Options{Nodes: 1, StandalonePorts: true}
	s := testcluster.StartShards(t, 1, o)
	first := s.All[0].Nodes[0]
	subscriber := dialStandalone(t, first)
	subscriber.expect("SUBSCRIBE news", "subscribe news 1")
	second := s.Add(testcluster.Start(t, o)).Nodes[0]
	subscriber.expectClosed()
	for _, n := range []*testcluster.Node{first, second} {
		for _, line := range []string{"SET k v", "GET k", "PING", "HELLO 3", "INFO"} {
			dialStandalone(t, n).expect(line, "ERR the standalone port serves no cluster of several shards...")
		}
	}
}

// The TLS port needs no other TLS port, and asks for the client's certificate and password as tls-port does.
func TestStandalonePortWithTLS(t *testing.T) {
	t.Parallel()
	s := &secureNode{dir: t.TempDir(), addr: testcluster.FreeAddr(t)}
	runCert(t, "ca", "--dir", s.dir)
	runCert(t, "client", "app", "--dir", s.dir)
	runCert(t, "node", "n1", "--host", "127.0.0.1", "--dir", s.dir)
	_, port := splitAddr(t, s.addr)
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 1, Password: "secret", Flags: append(s.files("n1"), "--tls-standalone-port", port),
	})
	c.Nodes[0].StandaloneAddr = s.addr
	client := standaloneClient{dialTLS(t, s.addr, s.dir), t}
	client.expect("SET k v", "NOAUTH...")
	client.expect("AUTH secret", "OK")
	client.expectMaster(c.Nodes[0])
	if out, _ := redisCLITLS(s.addr, s.file("ca.crt"), "", ""); strings.Contains(out, "NOAUTH") {
		t.Errorf("a client without a certificate got %q", out)
	}
}

// A follower's standalone port gives the replies that the scripts have recorded from a standalone Redis.
func TestScriptsAtStandalonePort(t *testing.T) {
	testenv.FullOnly(t, "TestStandalonePort")
	t.Parallel()
	// One script has the replies of WAIT on a server without replicas.
	scripts := loadScripts(t, func(s *replytest.Script) bool { return s.Mode == "" && s.Name != "server_connection.txt" })
	runScripts(t, scripts, func(string) string {
		return testcluster.Start(t, testcluster.Options{Nodes: 2, StandalonePorts: true}).Followers()[0].StandaloneAddr
	}, checkReplies)
}
