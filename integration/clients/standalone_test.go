package clients

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/scripted"
	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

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
		a, other := standalone.Dial(t, n), standalone.Dial(t, c.Nodes[(i+1)%len(c.Nodes)])
		a.Expect("CLIENT CAPA redirect", "OK")
		a.ExpectMaster(n)
		a.Expect("REDOUBT CONSISTENCY", "linearizable")
		a.Expect("SENTINEL MASTERS", "ERR unknown command...")
		a.Expect("CLUSTER SLOTS", "ERR This instance has cluster support disabled")
		a.Expect("REPLICAOF NO ONE", "OK")
		a.Expect("REPLICAOF "+strings.Replace(c.Followers()[0].RespAddr, ":", " ", 1), "ERR roles cannot be changed...")
		a.Expect("FAILOVER", "ERR FAILOVER requires connected replicas.")

		a.Expect("WAIT 2 0", "2")
		a.Expect("MSET k "+n.ID+" l 1", "OK")
		a.Expect("WAIT 2 0", "2")
		a.Expect("WAITAOF 1 2 0", "1 2")
		a.Expect("WAIT 3 1", "2")
		for round := range 20 { // A follower that watched or read its own state would lag in some rounds.
			value := strconv.Itoa(round)
			other.Expect("SET k "+value, "OK")
			if round%2 == 0 {
				a.Expect("WATCH k", "OK")
			}
			a.Expect("GET k", value)
			a.Expect("MULTI", "OK")
			a.Expect("SET k mine", "QUEUED")
			a.Expect("EXEC", "OK")
		}
		a.Expect("WATCH k", "OK")
		other.Expect("SET k theirs", "OK")
		a.Expect("MULTI", "OK")
		a.Expect("SET k mine", "QUEUED")
		a.Expect("EXEC", "nil")

		a.Expect("SCRIPT FLUSH", "OK")
		a.Expect("EVAL return(1) 0", "1")
		other.Expect("EVALSHA 930269f31393d0be681588b6ab08dccee7d6bb67 0", "1")
		a.Expect("EVAL return(redis.call('INCR',KEYS[1])) 1 l", "2")

		// Nothing else moves log time here, so the read has to.
		a.Expect("SET brief v PX 20", "OK")
		c.Await("the key's time is over", func() bool { return talk.MustDo(t, a.Conn, "PTTL", "brief").Int <= 0 })
		a.Expect("GET brief", "nil")
		a.Expect("SELECT 1", "OK")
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
	writer, subscriber, cache, worker standalone.Client
}

func startListeners(t *testing.T, n *testcluster.Node) listeners {
	l := listeners{n, standalone.Dial(t, n), standalone.Dial(t, n), standalone.Dial(t, n), standalone.Dial(t, n)}
	l.subscriber.Expect("PSUBSCRIBE *", "psubscribe * 1")
	l.cache.Expect("HELLO 3", "...")
	l.cache.Expect("CLIENT TRACKING ON", "OK")
	l.arm()
	return l
}

func (l listeners) arm() {
	l.cache.Expect("EXISTS jobs:"+l.node.ID, "0")
	l.worker.SendLine("BLPOP jobs:" + l.node.ID + " 0")
	testcluster.Await(l.writer.T, "the worker waits", func() bool { return l.node.Info("clients", "blocked_clients") == "1" })
}

// serveAll pushes a job at each node, and checks that every listener hears of it and of nothing else.
func serveAll(all []listeners) {
	for _, l := range all {
		key := "jobs:" + l.node.ID
		l.writer.ExpectMaster(l.node)
		l.writer.Expect("RPUSH "+key+" job", "1")
		l.writer.Expect("WAIT 1 0", "...")
		l.worker.Next(key + " job")                 // After a failover its pop may reach the leader later than the push.
		l.writer.Expect("PUBLISH news "+key, "...") // The counts of other nodes may lag just after a failover.
		l.cache.Next("invalidate " + key)
		for _, each := range all {
			each.subscriber.Next("pmessage * __keyevent@0__:rpush " + key)
			each.subscriber.Next("pmessage * __keyevent@0__:lpop " + key)
			each.subscriber.Next("pmessage * news " + key)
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
		writer.SendLine("INCR once")
		reader.Expect("EXISTS absent", "0")
		writer.Next("1")
		c.Leader()
		frozen.Continue()
		c.AwaitVoters(len(c.Nodes))
		serve()
		writer.Expect("GET once", "1")
	}

	c.Leader().Kill9()
	serve()

	if !testing.Short() { // The last node cannot know what the others do, so its listeners must not stay.
		c.Leader().Kill9()
		last := byNode[c.Up()[0]]
		last.subscriber.ExpectClosed()
		last.cache.Next("invalidate nil")
		last.cache.ExpectClosed()
	}
	c.LaunchAll()
	c.AwaitVoters(len(c.Nodes))
}

func TestStandalonePortOfShard(t *testing.T) {
	t.Parallel()
	o := testcluster.Options{Nodes: 1, StandalonePorts: true}
	s := testcluster.StartShards(t, 1, o)
	first := s.All[0].Nodes[0]
	subscriber := standalone.Dial(t, first)
	subscriber.Expect("SUBSCRIBE news", "subscribe news 1")
	second := s.Add(testcluster.Start(t, o)).Nodes[0]
	subscriber.ExpectClosed()
	for _, n := range []*testcluster.Node{first, second} {
		for _, line := range []string{"SET k v", "GET k", "PING", "HELLO 3", "INFO"} {
			standalone.Dial(t, n).Expect(line, "ERR the standalone port serves no cluster of several shards...")
		}
	}
}

// The TLS port needs no other TLS port, and asks for the client's certificate and password as tls-port does.
func TestStandalonePortWithTLS(t *testing.T) {
	t.Parallel()
	s := &testnode.Secure{Dir: t.TempDir(), Addr: testcluster.FreeAddr(t)}
	operator.Cert(t, "ca", "--dir", s.Dir)
	operator.Cert(t, "client", "app", "--dir", s.Dir)
	operator.Cert(t, "node", "n1", "--host", "127.0.0.1", "--dir", s.Dir)
	_, port := talk.SplitAddr(t, s.Addr)
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 1, Password: "secret", Flags: append(s.Files("n1"), "--tls-standalone-port", port),
	})
	c.Nodes[0].StandaloneAddr = s.Addr
	client := standalone.Client{Conn: talk.DialTLS(t, s.Addr, s.Dir), T: t}
	client.Expect("SET k v", "NOAUTH...")
	client.Expect("AUTH secret", "OK")
	client.ExpectMaster(c.Nodes[0])
	if out, _ := operator.RedisCLITLS(s.Addr, s.File("ca.crt"), "", ""); strings.Contains(out, "NOAUTH") {
		t.Errorf("a client without a certificate got %q", out)
	}
}

// A follower's standalone port gives the replies that the scripts have recorded from a standalone Redis.
func TestScriptsAtStandalonePort(t *testing.T) {
	testenv.FullOnly(t, "TestStandalonePort")
	t.Parallel()
	// One script has the replies of WAIT on a server without replicas.
	scripts := scripted.Load(t, func(s *replytest.Script) bool { return s.Mode == "" && s.Name != "server_connection.txt" })
	scripted.Run(t, scripts, func(string) string {
		return testcluster.Start(t, testcluster.Options{Nodes: 2, StandalonePorts: true}).Followers()[0].StandaloneAddr
	}, scripted.CheckReplies)
}
