package shards

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// All clients share their host with a cluster client, which must excuse none of them.
func TestAddShardNamesWhatWillBreak(t *testing.T) {
	t.Parallel()
	options := testcluster.Options{Nodes: 1, StandalonePorts: true, HTTPAPIPorts: true, Flags: []string{"--cluster-enabled", "yes"}}
	c := testcluster.Start(t, options)
	node, added := c.Nodes[0], testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	operate := func(line string) string {
		args := strings.Fields("cluster " + line + " --addr " + node.RespAddr)
		out, _ := exec.Command(testcluster.Binary(t), args...).CombinedOutput() // The output tells a refusal.
		return string(out)
	}
	add := "add-shard --yes " + added.RespAddr
	c.Do("CLUSTER", "SLOTS")
	testenv.Contains(t, operate(add+" --protect-clients --dry-run"), "This was a dry run")

	talk.MustDo(t, talk.Dial(t, node.StandaloneAddr), "SUBSCRIBE", "news")
	c.Do("CONFIG", "RESETSTAT") // That hides no client that is still connected.
	web := talk.DialHTTP(t, node.HTTPAPIAddr, "any")
	_, err := web.Do("GET", "k")
	testenv.Must(t, err)
	web.Close()
	talk.MustDo(t, talk.Dial(t, node.StandaloneAddr), "REDOUBT", "LINK", "INFO") // An idle proxy of 0.6.0 does no more.
	router := talk.Dial(t, node.StandaloneAddr)
	talk.MustDo(t, router, "REDOUBT", "LINK", "ROUTES", "plain", "SPLITS")
	talk.MustDo(t, router, "MGET", "a", "b")
	talk.MustDo(t, router, "SUNION", "a", "b")
	testenv.Contains(t, operate(add+" --protect-clients"), "nothing was changed", "Proxies that cannot route",
		"Clients of the standalone port", "Clients of the nodes' HTTP API", "their applications get CROSSSLOT",
		"CROSSSLOT: SUNION (1)\n", "has no standalone-port")
	testenv.Contains(t, operate(add), "WHAT WILL BREAK", "has 2 shards")
	_, _ = testcluster.Ask(node.StandaloneAddr, "GET", "k") // It is refused.
	testenv.Contains(t, operate("check --strict"), "the shards have refused a standalone client")
	testenv.Contains(t, operate("remove-shard --dry-run "+node.RespAddr), "could find no other shard")
}

// Each application has a connection of its own, and all of them work without shards.
func TestAddShardNamesWhatTheProxyWillRefuse(t *testing.T) {
	t.Parallel()
	options := testcluster.Options{Nodes: 1, StandalonePorts: true}
	c, added := testcluster.Start(t, options), testcluster.Start(t, options).Nodes[0]
	p := c.StartProxy()
	operate := func(line string) string {
		args := strings.Fields("cluster " + line + " --addr " + c.Nodes[0].RespAddr)
		out, _ := exec.Command(testcluster.Binary(t), args...).CombinedOutput() // The output tells a refusal.
		return string(out)
	}
	application := func(addr string, lines ...string) *respclient.Conn {
		conn := talk.Dial(t, addr)
		for _, line := range lines {
			talk.MustDo(t, conn, strings.Fields(line)...)
		}
		return conn
	}
	add := "add-shard --yes --protect-clients " + added.RespAddr
	application(p.Addr, "HELLO 3", "CLIENT TRACKING ON OPTIN")
	application(p.Addr, "CLIENT TRACKING ON", "CLIENT TRACKING OFF", "MULTI", "GET k", "EXEC")
	testenv.Contains(t, operate(add+" --dry-run"), "This was a dry run")

	target := talk.FlatText(talk.MustDo(t, application(p.Addr), "CLIENT", "ID"))
	application(p.Addr, "HELLO 3", "CLIENT TRACKING ON REDIRECT "+target)
	application(p.Addr, "CLIENT TRACKING ON")
	application(p.Addr, "MONITOR")
	application(c.Nodes[0].StandaloneAddr, "REDOUBT LINK ROUTES plain", "HELLO 3", "CLIENT TRACKING ON") // as a proxy of 1.1.0
	lasting := []string{"use CLIENT TRACKING with REDIRECT,", "use CLIENT TRACKING in RESP2,", "use MONITOR,",
		"use CLIENT TRACKING through a proxy that needs an upgrade,"}
	application(p.Addr, "CLIENT REPLY ON").Close()
	application(p.Addr, "CLIENT UNBLOCK "+target, "MULTI", "DBSIZE", "EXEC").Close()
	refusal := operate(add)
	testenv.Contains(t, refusal, lasting...)
	testenv.Contains(t, refusal, "nothing was changed", "use CLIENT REPLY,", "use CLIENT UNBLOCK,", "use DBSIZE in a transaction,")
	if strings.Contains(refusal, "cannot route") {
		t.Errorf("the proxy can route:\n%s", refusal)
	}

	c.Do("CONFIG", "RESETSTAT")
	warning := operate("config set cluster-enforce-slots yes")
	testenv.Contains(t, warning, lasting...)
	testenv.Contains(t, warning, "WHAT WILL BREAK", "all nodes have the new values")
	if strings.Contains(warning, "UNBLOCK") {
		t.Errorf("RESETSTAT has not started the list anew:\n%s", warning)
	}
}
