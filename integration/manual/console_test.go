package manual

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/browser"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// serveConsole restarts a node with an HTTP port, and returns the port.
func serveConsole(t *testing.T, n *testcluster.Node) string {
	t.Helper()
	_, port := talk.SplitAddr(t, testcluster.FreeAddr(t))
	n.Term()
	n.Flags = append(slices.Clip(n.Flags), "--http-port", port)
	n.Restart()
	n.AwaitCaughtUp()
	return port
}

// serveConsoles gives all nodes an HTTP port, since the status would name those that lack one. It returns a follower
// and its port.
func serveConsoles(t *testing.T, c *testcluster.Cluster) (follower *testcluster.Node, port string) {
	t.Helper()
	ports := map[*testcluster.Node]string{}
	for _, n := range c.Nodes {
		ports[n] = serveConsole(t, n)
	}
	follower = c.Followers()[0]
	return follower, ports[follower]
}

// awaitShown waits until the element with the given ID contains text.
func awaitShown(p *browser.Page, id, text string) {
	p.Await(id+" shows "+text, fmt.Sprintf(`document.getElementById(%q).innerText.includes(%q)`, id, text))
}

func lookAtKey(p *browser.Page, key, want string) {
	p.Eval(fmt.Sprintf(`document.getElementById("key-name").value = %q; document.querySelector("#key-form button").click()`, key))
	awaitShown(p, "key-view", want)
}

// TestConsole drives the web console in a browser, first on a healthy cluster and then after a node has failed.
// With REDOUBT_SCREENSHOTS=docs/images it takes the pictures for the manual instead.
func TestConsole(t *testing.T) {
	t.Parallel()
	launcher.Reserve(t, 4)
	if dir := os.Getenv("REDOUBT_SCREENSHOTS"); dir != "" {
		saveScreenshots(t, filepath.Join("../..", dir))
		return
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: "open sesame"})
	watcher, port := serveConsoles(t, c)
	url := "http://127.0.0.1:" + port
	p := browser.Open(t, 1200, 1000)
	p.Visit(url)
	p.Await("the page asks for a password", `!document.getElementById("login").hidden`)
	logIn := func(user, password string) {
		p.Eval(fmt.Sprintf(`document.getElementById("user").value = %q`, user))
		p.Eval(fmt.Sprintf(`document.getElementById("password").value = %q; document.querySelector("#login button").click()`, password))
	}
	logIn("", "wrong")
	p.Await("a wrong one is refused", `document.getElementById("login-error").textContent.includes("do not fit")`)
	logIn("", "open sesame")
	p.Await("three nodes are well", `document.querySelectorAll(".node .chip.good").length === 3`)
	checkVerdicts(t, p)
	checkTables(t, p)

	downloads := t.TempDir()
	p.SaveDownloads(downloads)
	// A backup that no leader has confirmed gets a second question. It is declined, so only the next one is saved.
	p.Eval(`window.realCall = call; call = (path, body) => path === "api/backup" ? { unconfirmed: "no leader" } : realCall(path, body)`)
	p.Eval(`document.querySelector("[data-do=backup]").click(); document.getElementById("ask-yes").click()`)
	p.Await("it asks about the recent writes", `$("ask").open && $("ask-text").textContent.includes("may lack acknowledged writes")`)
	p.Eval(`call = realCall; document.getElementById("ask").close()`)
	p.Await("the button is free again", `!document.querySelector("[data-do=backup]").disabled`)
	p.Eval(`document.querySelector("[data-do=backup]").click()`)
	p.Await("it asks before it downloads", `document.getElementById("ask").open`)
	p.Eval(`document.getElementById("ask-yes").click()`)
	c.Await("the browser has saved a backup", func() bool {
		saved, _ := filepath.Glob(filepath.Join(downloads, "redoubt-"+watcher.ID+"-*.rdb")) // the pattern is well formed
		return len(saved) == 1
	})
	saved, _ := filepath.Glob(filepath.Join(downloads, "*.rdb"))
	operator.MustRun(t, "backup", "verify", saved[0])
	lead := c.Leader()
	next, victim := watcher, c.Followers()[1]
	card := fmt.Sprintf(`document.querySelector("[data-node=%s]")`, next.ID)
	p.Eval(card + `.querySelector("[data-do=transfer-leader]").click()`)
	p.Await("it asks first", `document.getElementById("ask").open`)
	if c.Leader() != lead {
		t.Error("leadership moved before it was confirmed")
	}
	p.Eval(`document.getElementById("ask-yes").click()`)
	p.Await("the other node leads", card+`.querySelector(".chip").textContent === "leader"`)
	if now := c.Leader(); now != next {
		t.Errorf("%s leads, not %s", now.ID, next.ID)
	}

	p.Eval(`document.oncopy = () => { window.clip = String(getSelection()) }`)
	host, respPort, _ := net.SplitHostPort(next.RespAddr)
	p.Await("a click copies how to connect", fmt.Sprintf(`document.querySelector("#connect button").click();
		window.clip === "redis-cli -h %s -p %s --askpass"`, host, respPort))

	const markup = `<img/src=x/onerror=alert(1)>`
	c.Do("HSET", "private", markup, "\x00\xff")
	c.Do("SET", "app:1", "visible")
	c.Do("ACL", "SETUSER", "viewer", "on", ">look", "~app:*", "+@read", "+redoubt|status")
	lookAtKey(p, "private", markup+"\t"+`"\x00\xff"`)
	c.Do("FT.CREATE", markup, "PREFIX", "1", "priced:", "SCHEMA", "price", "NUMERIC")
	c.Do("HSET", "priced:1", "price", "cheap")
	p.Await("the index shows its failure", `indexesDue === Infinity || (indexesDue = 0, refreshIndexes());
		document.querySelector("#index-rows .chip.warn") && document.querySelector("#index-rows button").innerText === "priced:1"`)
	awaitShown(p, "index-rows", markup)
	c.Do("FEED", "CREATE", "orders", "PREFIX", "1", "order:", "MAXBYTES", "64kb")
	c.Do("XGROUP", "CREATE", "__feed__:orders", markup+"\xff", "$")
	for range 10 {
		c.Do("SET", "order:1", fmt.Sprintf("%4000d", 1))
	}
	awaitShown(p, "feed-rows", `"`+markup+`\xff"`+"\tfar behind\t10")
	awaitShown(p, "alert", `Group "`+markup+`\xff" of feed orders is`)
	c.Do("FEED", "DROP", "orders")
	c.Do("JSON.SET", "doc:1", "$", `{"id":9007199254740993,"a":{"b":{"c":"`+markup+`"}}}`)
	p.Eval(`document.getElementById("key-name").value = "doc:*"; document.querySelector("#key-form button").click()`)
	awaitShown(p, "key-list", "1 key matches.")
	p.Eval(`document.querySelector("#key-list .key").click()`)
	awaitShown(p, "key-view", `"id": 9007199254740993`)
	p.Eval(`document.querySelector(".json details:not([open]) summary").click()`)
	awaitShown(p, "key-view", `"c": "`+markup)
	p.Await("a healthy standby has no warning's colour, and a failing archive has",
		`showArchive({ state: "failing" }); stateOf({ state: "follower", standby: true })[0] === "good" && $("archive").className === "warn"`)
	victim.Do("CONFIG", "SET", "slowlog-log-slower-than", "0")
	if _, err := victim.Dial().Do("CLIENT", "SETNAME", markup); err != nil {
		t.Fatal(err)
	}
	awaitShown(p, "slow", "SETNAME "+markup)
	awaitShown(p, "slow", markup+" (127.0.0.1:")
	checkFullMemory(t, c, p, markup)
	p.Eval(`document.getElementById("logout").click()`)
	p.Await("the key has left with its reader", `!document.getElementById("login").hidden && !document.getElementById("key-view").textContent`)
	logIn("viewer", "look")
	awaitShown(p, "connect", "--user viewer")
	const pressDrain = `document.querySelector("[data-do=drain]").click()`
	p.Eval(pressDrain + `; $("ask-yes").click()`)
	awaitShown(p, "alert", "NOPERM")
	p.Eval(pressDrain + `; call("api/logout", {}).then(look)`) // The login expires behind the dialog.
	p.Await("the error and the dialog have left with their user",
		`!$("login").hidden && !$("ask").open && !document.body.textContent.includes("NOPERM")`)
	logIn("viewer", "look")
	awaitShown(p, "health", "nodes")
	p.Await("the error does not come back", `!$("alert").textContent.includes("NOPERM")`)
	lookAtKey(p, "app:1", "visible")
	p.Eval(`document.querySelector('nav [href="#usage"]').click()`)
	awaitShown(p, "usage-view", "in 1 key that you may read")
	p.Await("slow commands have no arguments", `!!$("slow").querySelector(".arg") && !$("slow").querySelector(".arg + .arg")`)
	lookAtKey(p, "private", "NOPERM")

	// The history of a node must survive when it dies while the node that serves the console is down.
	charted := fmt.Sprintf(`["ops", "lag", "data", "memory", "disk"].every((id) =>
		/^M[\d.]+ [\d.]+h0/.test(document.querySelector("#" + id + "-chart [data-line=%s]").getAttribute("d")))`, victim.ID)
	p.Await("the node is in the charts", charted)
	p.Await("the stages of writes are drawn", `!$("write-time").hidden && /Sync\t.*\t[\d.]+ .?s/.test($("write-means").innerText)`)
	p.Visit("about:blank")
	watcher.Term()
	victim.Kill9()
	watcher.Restart()
	watcher.AwaitCaughtUp()
	p.Visit(url)
	p.Await("the page asks for a password", `!document.getElementById("login").hidden`)
	logIn("", "open sesame")
	awaitShown(p, "events", victim.ID+"\tdoes not answer")
	awaitShown(p, "events", watcher.ID+"\trestarted")
	awaitShown(p, "events", "leads in term")
	p.Await("the dead node is still in the charts", charted)
	p.Eval(`document.getElementById("span").value = "604800"; document.getElementById("span").dispatchEvent(new Event("change"))`)
	p.Await("a week is asked for", `performance.getEntriesByType("resource").some((r) => r.name.endsWith("span=604800s"))`)
	p.Await("the pointer shows each node's value", `[...Array(400).keys()].some((clientX) => {
		document.getElementById("ops-chart").dispatchEvent(new PointerEvent("pointermove", { clientX }));
		return document.querySelectorAll("#ops-chart .axis b").length === 3 })`)
	p.Resize(390, 844)
	p.Await("the page fits a phone", `document.documentElement.scrollWidth <= 390`)

	alone := testcluster.Start(t, testcluster.Options{Nodes: 1})
	p.Visit("http://127.0.0.1:" + serveConsole(t, alone.Nodes[0]))
	awaitShown(p, "alert", "the only copy")
	p.Await("without a password there is no logout", `document.getElementById("logout").hidden`)
}

// checkFullMemory follows the console from the refusal of writes to the key that has caused it.
func checkFullMemory(t *testing.T, c *testcluster.Cluster, p *browser.Page, prefix string) {
	t.Helper()
	setMaxmemory := func(value string) {
		c.Do("CONFIG", "SET", "maxmemory", value)
		for _, n := range c.Up() {
			n.AwaitCaughtUp()
		}
	}
	c.Do("SET", prefix+":17", strings.Repeat("x", 2<<20))
	setMaxmemory("2mb")
	defer setMaxmemory("0")
	p.Eval(`look()`)
	awaitShown(p, "health", "Writes are refused")
	p.Await("the refusal comes first", `$("alert").innerText.startsWith("Writes are refused with OOM")`)
	p.Eval(`document.querySelector("#alert a").click()`)
	awaitShown(p, "usage-view", ":*\t2.0 MB\t1\t100 %\tstring")
	p.Await("the prefix fills the picture, as text", `{ const block = document.querySelector("#usage .label");
		block.innerText.startsWith("<img") && block.offsetWidth > 0.9 * $("usage").offsetWidth }`)
	p.Eval(`document.querySelector("#usage .key").click()`)
	awaitShown(p, "key-view", "2.0 MB in memory")
}

func startWithArchiveAndProxyPorts(t *testing.T) *testcluster.Cluster {
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	o.Nodes, o.StandalonePorts = 3, true
	c := testcluster.Start(t, o)
	testnode.AwaitArchive(t, c.Leader())
	return c
}

// The console of a follower shows who has flushed at the leader, and a command that undoes it.
func TestConsoleUndo(t *testing.T) {
	t.Parallel()
	c := startWithArchiveAndProxyPorts(t)
	watcher := c.Followers()[0]
	url := "http://127.0.0.1:" + serveConsole(t, watcher)
	c.Do("ACL", "SETUSER", "viewer", "on", ">look", "+redoubt|status")
	c.Do("SET", "k", "v")
	c.Do("FLUSHDB")
	p := browser.Open(t, 1200, 1000)
	p.Visit(url)
	awaitShown(p, "audit-rows", "FLUSHDB (database 0)\tapplied\tdefault")
	awaitShown(p, "proxy", c.Leader().StandaloneAddr)
	awaitShown(p, "proxy", "--listen 127.0.0.1:6420")
	proxy := c.StartProxy()
	awaitShown(p, "proxy-rows", proxy.Addr)
	p.Await("the proxy is listed once", `$("proxy-rows").rows.length === 1 && !$("proxying").textContent.includes("make run")`)
	p.Eval(`document.querySelector("#audit-rows button:not([hidden])").click()`)
	undo := p.Eval(`document.querySelector("#undo tr:last-child code").textContent`)
	output := newPageRunner(t, "").run(strings.Trim(undo, `"`))
	if c.Do("GET", "k").Str != "v" {
		t.Errorf("%s: %s", undo, output)
	}
	p.Eval(`$("logout").click()`)
	awaitShown(p, "login-error", "logged out")
	p.Eval(`logIn("viewer", "look")`)
	p.Await("a viewer is refused the trail", `!mayAudit && $("audit").hidden && !$("audit-rows").textContent`)
	p.Eval(`call("api/activity").then((reports) => { window.reports = reports })`)
	p.Await("and gets the rest without it", `window.reports?.length === 3 && !reports.some((r) => r.audit)`)
}

// useSessions is one client of a session store, until the test ends. It reads a session about 200 times a second, and
// writes it if it is missing and on every fifth use.
func useSessions(t *testing.T, conn *respclient.Conn) {
	for t.Context().Err() == nil {
		key := fmt.Sprint("session:", rand.IntN(20_000))
		session, err := conn.Do("GET", key)
		if err == nil && (session.Str == "" || rand.IntN(5) == 0) {
			_, err = conn.Do("SET", key, strings.Repeat("x", 256), "EX", "3600")
		}
		if err != nil {
			t.Error(err)
			return
		}
		time.Sleep(rand.N(8 * time.Millisecond))
	}
}

// saveScreenshots first runs 20 clients through the proxy for a minute, in which the leader is killed and restarted.
func saveScreenshots(t *testing.T, dir string) {
	p := browser.Open(t, 1200, 560)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, DefaultTimeouts: true, Unchecked: true,
		Flags: []string{"--archive-url", objstore.FolderURL(t.TempDir()), "--maxmemory", "1gb"}})
	_, port := serveConsoles(t, c)
	url := "http://127.0.0.1:" + port
	c.Do("HSET", "user:42", "name", "Ada", "plan", "team")
	fillShop(c)
	proxy := c.StartProxy()
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for range 20 {
		conn, err := respclient.Dial(proxy.Addr)
		testenv.Must(t, err)
		clients.Go(func() {
			defer conn.Close()
			useSessions(t, conn)
		})
	}
	time.Sleep(20 * time.Second)
	lead := c.Leader()
	lead.Kill9()
	time.Sleep(12 * time.Second)
	lead.Restart()
	p.Visit(url)
	awaitShown(p, "events", "answers again")
	talk.SendAll(t, c.Leader().Dial(), []string{"ACL", "SETUSER", "reports", "+@read"}, []string{"SELECT", "2"}, []string{"FLUSHDB"})
	awaitShown(p, "audit-rows", "FLUSHDB")
	lookAtKey(p, "user:42", "Ada")
	time.Sleep(20 * time.Second)
	p.Screenshot(filepath.Join(dir, "console-top.png"))
	p.Resize(390, 844)
	p.Screenshot(filepath.Join(dir, "console-phone.png"))
	p.Resize(1200, 1000)
	p.Dark(true)
	p.Screenshot(filepath.Join(dir, "console-dark.png"))
	p.Dark(false)
	p.Resize(1200, 3400)
	p.Eval(`look().then(() => { clearTimeout(timer); return measureUsage({}) })`) // The figures stay those of the clients.
	p.Screenshot(filepath.Join(dir, "console.png"))
	p.Resize(1200, 730)
	p.Eval(`$("usage").scrollIntoView()`)
	p.Await("the link is marked", `document.querySelector("nav [aria-current]").hash === "#usage"`)
	p.Screenshot(filepath.Join(dir, "console-usage.png"))
}

// fillShop gives the picture of the memory something to show.
func fillShop(c *testcluster.Cluster) {
	const script = `for i = ARGV[1], ARGV[1] + 99 do
		redis.call('HSET', 'user:' .. i .. ':cart', 'items', string.rep('x', 2000))
		redis.call('SADD', 'user:' .. i .. ':seen', string.rep('x', 700))
		redis.call('SET', 'cache:page:' .. i, string.rep('x', 900), 'EX', 3600)
		redis.call('SET', 'cache:price:' .. i, string.rep('x', 500))
		redis.call('RPUSH', 'queue:mail', string.rep('x', 600))
	end`
	for first := 0; first < 5000; first += 100 {
		c.Do("EVAL", script, "0", fmt.Sprint(first))
	}
}
