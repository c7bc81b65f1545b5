package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/browser"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// saveState saves a picture of the page if REDOUBT_STATE_SCREENSHOTS names a directory.
func saveState(p *browser.Page, name string) {
	if dir := os.Getenv("REDOUBT_STATE_SCREENSHOTS"); dir != "" {
		p.Screenshot(filepath.Join(dir, name+".png"))
	}
}

func awaitLink(p *browser.Page, within, addr string) {
	p.Await(within+" links to "+addr, fmt.Sprintf(`!!document.querySelector('%s a[href="http://%s"]')`, within, addr))
}

func TestConsoleTellsOfOtherShards(t *testing.T) {
	testenv.FullOnly(t, "TestConsole and TestTargetsCoverAllShards")
	t.Parallel()
	ports := httpPorts{}
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 3, Unchecked: true, Prepare: ports.giver(t)})
	here, there := s.All[0], s.All[1]
	p := browser.Open(t, 1280, 900)
	p.Visit("http://" + ports[here.Leader()])
	awaitShown(p, "health", "Healthy: 2 shards")
	leader, name := there.Leader(), "Shard "+there.ID[:8]+": "
	awaitLink(p, "#shard-rows", ports[leader])
	lookAtKey(p, "foo", "Look it up in the console at "+ports[leader])
	awaitLink(p, "#key-view", ports[leader])

	admin := leader.Dial()
	_, err := admin.Do("CONFIG", "SET", "maxclients", "1")
	testenv.Must(t, err)
	awaitShown(p, "shard-alert", name+leader.ID+": it has reached maxclients")
	awaitShown(p, "health", "Shards need attention")
	awaitShown(p, "shard-rows", "needs attention")
	_, err = admin.Do("CONFIG", "SET", "maxclients", here.Do("CONFIG", "GET", "maxclients").Strings()[1])
	testenv.Must(t, err)

	dead := there.Followers()[0]
	dead.Kill9()
	awaitShown(p, "shard-alert", "redoubt cluster remove "+dead.ID+" --addr "+leader.RespAddr)
	awaitShown(p, "health", "A shard is degraded")
	saveState(p, "other-shard-degraded")
	there.KillAll()
	awaitShown(p, "shard-alert", dead.ID+" at "+dead.RespAddr)
}

func TestConsoleWithoutMajority(t *testing.T) {
	t.Parallel()
	ports := httpPorts{}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Unchecked: true, Prepare: ports.giver(t)})
	watcher, others := c.Leader(), c.Followers()
	p := browser.Open(t, 1280, 1900)
	p.Visit("http://" + ports[watcher])
	awaitShown(p, "health", "Healthy")
	awaitLink(p, "#nodes", ports[others[0]])

	testcluster.Kill9(others...)
	p.Await("the node looks for a leader", `answers.cluster.value.members.some((m) => m.state === "candidate")`)
	awaitShown(p, "health", "No leader: 1 of 3 nodes")
	awaitShown(p, "ops-note", "1 of 3 nodes")
	awaitShown(p, "expiring", "at "+watcher.ID)
	awaitShown(p, "connect", "redis-cli")
	p.Await("no latency is the leader's", `$("latency").innerText === "–" && $("p50").innerText === "no leader"`)
	awaitShown(p, "audit-note", "are missing")
	for _, n := range c.Nodes {
		awaitShown(p, "proxy", n.StandaloneAddr)
	}

	watcher.Kill9()
	awaitLink(p, "#alert", ports[others[1]])
	watcher.Restart()
	awaitShown(p, "events", watcher.ID+"\thas no record of the next")
	awaitShown(p, "proxy-hint", "Add the standalone port of")
	saveState(p, "no-majority")
}

func TestConsoleDoesNotCountItself(t *testing.T) {
	t.Parallel()
	ports := httpPorts{}
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Password: "secret", Prepare: ports.giver(t)})
	node := c.Nodes[0]
	c.Do("SET", "letter", "Chère Zoé,\nà bientôt")
	c.Do("CONFIG", "RESETSTAT")
	p := browser.Open(t, 1280, 900)
	p.Visit("http://" + ports[node])
	p.Await("the page asks for a password", `!$("login").hidden`)
	p.Eval(`logIn("", "secret")`)
	lookAtKey(p, "letter", `"Chère Zoé,\nà bientôt"`)
	p.Eval(`measureUsage({ all: true })`)
	awaitShown(p, "usage-view", "in 1 key,")
	stats := c.Do("INFO", "stats", "commandstats", "errorstats").Str
	testenv.Contains(t, stats, "keyspace_hits:0\r", "keyspace_misses:0\r")
	for _, trace := range []string{"cmdstat_scan", "cmdstat_memory", "cmdstat_type", "errorstat_NOAUTH"} {
		if strings.Contains(stats, trace) {
			t.Errorf("INFO has %s:\n%s", trace, stats)
		}
	}
}

// checkTables tries the console's choice of slow commands and of the proxy's nodes on made-up answers.
func checkTables(t *testing.T, p *browser.Page) {
	t.Helper()
	const makers = `
		const slow = [...Array(30).keys()].map((i) => ({ at_ms: i, us: 30 - i }));
		const node = (id, resp_addr, standalone_port) => ({ id, resp_addr, endpoints: standalone_port && { standalone_port } });
		const listed = (...members) => { const { nodes, unknown } = proxyNodes([], members); return nodes + " " + unknown };`
	for expression, want := range map[string]string{
		`notableCalls([{ picture: { slow } }]).map((s) => s.us).join()`: "30,29,28,27,26,25,24,23,22,21,10,9,8,7,6,5,4,3,2,1",

		`listed(node("n1", "a:1", 7), node("n2", "b:1"))`:                       "a:7,b:7 ",
		`listed(node("n1", "a:1", 7), node("n2", "a:2"))`:                       "a:7 n2",
		`listed(node("n1", "a:1", 7), node("n2", "b:1", 8), node("n3", "c:1"))`: "a:7,b:8 n3",
		`consoleLink({ endpoints: { http: "javascript:1" } }) ?? "none"`:        "none",
	} {
		if got := p.Eval(fmt.Sprintf(`{ %s %s }`, makers, expression)); got != want {
			t.Errorf("%s is %q, want %q", expression, got, want)
		}
	}
}
