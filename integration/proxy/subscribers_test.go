package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSubscribersMissNothingWhileTheirNodesAreKilled(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: "secret"})
	c.Do("ACL", "SETUSER", "app", "on", ">pass", "~*", "&*", "+@all")
	c.Do("ACL", "SETUSER", "leaver", "on", ">old", "&*", "+@all")
	p := c.StartProxy()
	login := func(words string) client {
		conn := dial(t, p.Addr)
		conn.expect(words, "...")
		return conn
	}
	publisher, old, mixed := login("AUTH secret"), login("AUTH app pass"), login("HELLO 3 AUTH app pass")
	leaver := login("AUTH leaver old")
	leaver.expect("SUBSCRIBE other", "subscribe other 1")
	publisher.expect("CONFIG SET notify-keyspace-events E$; ACL SETUSER leaver resetpass >new", "OK; OK")
	old.expect("SUBSCRIBE news; PSUBSCRIBE *; SSUBSCRIBE s", "subscribe news 1; psubscribe * 2; ssubscribe s 1")
	mixed.expect("SUBSCRIBE __keyevent@0__:set", "subscribe __keyevent@0__:set 1")
	publish := func(n string) {
		publisher.expect(strings.ReplaceAll("PUBLISH news #; SET k# v; SPUBLISH s #", "#", n), "...; OK; ...")
	}
	expect := func(n string) {
		old.next(strings.ReplaceAll("message news #; pmessage * news #; pmessage * __keyevent@0__:set k#; smessage s #", "#", n))
		mixed.next("message __keyevent@0__:set k" + n)
	}
	publish("1")
	expect("1")

	// The proxy is stopped, so that these messages are committed while the subscribers are at no node.
	former := c.Leader()
	p.Pause()
	former.Kill9()
	for _, words := range []string{"PUBLISH news 2", "SET k2 v", "SPUBLISH s 2"} {
		c.Leader().Do(strings.Fields(words)...)
	}
	p.Continue()
	expect("2")
	leaver.expectClosed()
	old.expect("PING x", "pong x")
	mixed.expect("INCR n", "1")
	old.next("pmessage * __keyevent@0__:incrby n")
	if resumed := p.Metric("subscribers_resumed_total"); resumed < 2 {
		t.Errorf("%v subscribers were resumed", resumed)
	}
}

func TestKilledSubscriberIsNotResumed(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy()
	subscriber := dial(t, p.Addr)
	subscriber.expect("SUBSCRIBE news", "subscribe news 1")
	dial(t, p.Addr).expect("CLIENT KILL TYPE pubsub", "1")
	subscriber.expectClosed()
}

func TestResumptionNeedsThePermissionsOfASubscription(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	c.Do("ACL", "SETUSER", "app", "on", ">pass", "resetchannels", "&open", "+subscribe")
	first := dial(t, c.Nodes[0].StandaloneAddr)
	first.expect("REDOUBT LINK MARKS", "OK")
	first.send("SUBSCRIBE open")
	mark, err := first.Receive()
	testenv.Must(t, err)
	c.Do("PUBLISH", "closed", "secret")
	c.Do("PUBLISH", "open", "news")

	second, resume := dial(t, c.Nodes[0].StandaloneAddr), "REDOUBT LINK RESUME "+flat(mark)+" 0 0 "
	second.expect("AUTH app pass", "OK")
	second.expect(resume+"2 0 open closed", "NOPERM...")
	second.expect(resume+"0 1 open", "NOPERM...")
	second.expect(resume+"1 1 open", "ERR syntax...")
	second.expect(resume+"1 0 open", "OK")
	if t.Failed() {
		return
	}
	for got := ""; got != "message open news"; {
		v, err := second.Receive()
		testenv.Must(t, err)
		got = flat(v)
		if len(v.Elems) > 1 && got != "message open news" {
			t.Fatalf("got %q", got)
		}
	}
}

func TestSubscriberOfAllShardsOutlivesANodeOfEach(t *testing.T) {
	testenv.FullOnly(t, "TestSubscribersMissNothingWhileTheirNodesAreKilled")
	t.Parallel()
	launcher.Reserve(t, 6)
	three := testcluster.Options{Nodes: 3, StandalonePorts: true}
	s := testcluster.StartShards(t, 2, three)
	p := s.All[0].StartProxy()
	c, all := dial(t, p.Addr), dial(t, p.Addr)
	c.expect("CONFIG SET notify-keyspace-events E$", "OK")
	all.expect("PSUBSCRIBE *; SSUBSCRIBE a; SSUBSCRIBE b", "psubscribe * 1; ssubscribe a 1; ssubscribe b 2")
	for _, shard := range s.All {
		// The leadership moves first, because a home shard without a leader would close the subscriber after two seconds.
		at := shard.Leader()
		shard.Do("FAILOVER")
		shard.Await("another node leads", func() bool { return shard.Leader() != at })
		at.Kill9()
		for _, key := range []string{"a", "b"} {
			c.do("PUBLISH", "news", key)
			all.next("pmessage * news " + key)
			c.do("SET", key, "1")
			all.next("pmessage * __keyevent@0__:set " + key)
			c.do("SPUBLISH", key, "1")
			all.next("smessage " + key + " 1")
		}
	}
	all.expect("PING x", "pong x")
}
