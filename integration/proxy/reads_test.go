package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// awaitReads reads until the proxy confirms reads itself, or until it has stopped to.
func awaitReads(c client, p *testcluster.Proxy, key string, confirms bool) {
	c.t.Helper()
	testcluster.Await(c.t, "the proxy has changed its way to read", func() bool {
		before := p.Metric("reads_confirmed_total")
		c.expect("GET "+key+"; STRLEN "+key, "1; 1")
		return (p.Metric("reads_confirmed_total") > before) == confirms
	})
}

func TestProxyConfirmsReads(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: "secret"})
	p, without := c.StartProxy(), c.StartProxy("--leader-confirms-reads")
	app, other := dial(t, p.Addr), dial(t, without.Addr)
	app.expect("AUTH secret; SET k 1", "OK; OK")
	other.expect("AUTH secret; GET k", "OK; 1")
	awaitReads(app, p, "k", true)
	dial(t, p.Addr).expect("GET k", "NOAUTH...")
	dial(t, c.Followers()[0].StandaloneAddr).expect("REDOUBT LINK TERM", "NOAUTH...")

	large := strings.Repeat("x", 2<<20)
	app.expect("SET large "+large, "OK")
	app.expect("GET large; GET k; GET large", large+"; 1; "+large)

	for off, on := range map[string]string{
		"read-consistency lease":    "read-consistency linearizable",
		"read-consistency stale":    "read-consistency linearizable",
		"notify-keyspace-events Em": "notify-keyspace-events EA",
	} {
		app.expect("CONFIG SET "+off, "OK")
		awaitReads(app, p, "k", false)
		app.expect("CONFIG SET "+on, "OK")
		awaitReads(app, p, "k", true)
		other.expect("GET k", "1")
	}
	if n := without.Metric("reads_confirmed_total"); n != 0 || without.Metric("reads_left_to_leader_total") != 4 {
		t.Errorf("%d reads were confirmed in spite of the flag", n)
	}

	for _, n := range c.Followers() {
		n.Pause()
		awaitReads(app, p, "k", true)
		n.Continue()
	}
	c.Leader().Kill9()
	awaitReads(app, p, "k", true)
}

func TestProxyConfirmsReadsAtEachShard(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 2, StandalonePorts: true})
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{
		Nodes: []string{s.All[0].Nodes[0].StandaloneAddr}, Flags: []string{"--split-without-atomicity-or-order", "--timeout", "1m"},
	})
	app := dial(t, p.Addr)
	app.expect("MSET a 1 b 2", "OK")
	testcluster.Await(t, "both parts are confirmed by the proxy", func() bool {
		before := p.Metric("reads_confirmed_total")
		app.expect("MGET a b", "1 2")
		return p.Metric("reads_confirmed_total") == before+2
	})
}
