package security

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const adminSecret, appSecret, monitorSecret = "admin-secret", "app-secret", "monitor-secret"

func hashOf(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

// withInitUsers returns the options for nodes whose configuration declares the users of init.
func withInitUsers(t *testing.T, nodes int) testcluster.Options {
	lines := "user " + initusers.App + " on >" + appSecret + " " + initusers.AppRules + "\n" +
		"user " + initusers.Monitor + " on >" + monitorSecret + " " + initusers.MonitorRules + "\n"
	return testcluster.Options{
		Nodes: nodes, Password: adminSecret, StandalonePorts: true, HTTPAPIPorts: true,
		Flags: []string{"--config", testenv.WriteFile(t, t.TempDir()+"/users.conf", lines)},
	}
}

func dialAs(t *testing.T, addr, user, password string) *respclient.Conn {
	t.Helper()
	c := talk.Dial(t, addr)
	talk.SendAll(t, c, []string{"AUTH", user, password})
	return c
}

type asker interface {
	Do(args ...string) (respclient.Value, error)
}

// expectReplies takes a command in each line, followed by "=>" and a part of its reply. It returns all replies.
func expectReplies(t *testing.T, way string, c asker, lines string) (all string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		call, want, _ := strings.Cut(line, "=>")
		want = strings.TrimSpace(want)
		reply, err := c.Do(strings.Fields(call)...)
		testenv.Must(t, err)
		got := talk.FlatText(reply)
		if !strings.Contains(got, want) || reply.IsError() != strings.HasPrefix(want, "NOPERM") && !strings.Contains(want, "script") {
			t.Errorf("%s: %s: %.200s", way, call, got)
		}
		all += got
	}
	return all
}

const appCalls = `
	SET k v => OK
	KEYS * => k
	EVAL return(redis.call('get',KEYS[1])) 1 k => v
	PUBLISH news x => 0
	INFO everything => redis_version
	CONFIG SET notify-keyspace-events Egx => OK
	CONFIG GET NOTIFY-keyspace-events => gxE
	FLUSHDB => OK
	CONFIG GET * => NOPERM
	CONFIG GET masterauth => NOPERM
	CONFIG GET notify-keyspace-events masterauth => NOPERM
	CONFIG SET notify-keyspace-events Egx maxmemory 1 => NOPERM
	CONFIG SET requirepass notify-keyspace-events => NOPERM
	ACL LIST => NOPERM
	REDOUBT STATUS => NOPERM
	REDOUBT PASSWORDS => NOPERM
	REDOUBT SHARDS STATUS => NOPERM
	EVAL return(redis.call('config','get','masterauth')) 0 => script
	EVAL return(redis.call('config','get','notify-keyspace-events')) 0 => script`

// appConnectionCalls need a connection of their own, which the HTTP API does not give.
const appConnectionCalls = `
	CLIENT SETNAME worker => OK
	CLIENT SETINFO LIB-NAME queue => OK
	CLIENT LIST => name=worker
	ROLE => master
	REDOUBT CONSISTENCY stale => NOPERM
	MONITOR => NOPERM`

func expectNoSecret(t *testing.T, way, text string, more ...string) {
	t.Helper()
	for _, secret := range append(more, adminSecret, hashOf(adminSecret), hashOf(appSecret)) {
		if strings.Contains(text, secret) {
			t.Errorf("%s shows %s", way, secret)
		}
	}
}

func checkMonitor(t *testing.T, n *testcluster.Node) {
	t.Helper()
	var all string
	for _, line := range []string{"status", "status --output json", "check --strict", "shards"} {
		args := slices.Concat(strings.Fields(line), []string{"--user", initusers.Monitor, "--password", monitorSecret})
		all += operator.MustCluster(t, n, args...)
	}
	all += expectReplies(t, "monitor", dialAs(t, n.RespAddr, initusers.Monitor, monitorSecret), `
		REDOUBT STATUS DETAIL => members
		REDOUBT SHARDS CLIENTS => proxies
		INFO everything => redis_version
		GET private-key => NOPERM
		DEL private-key => NOPERM
		SCAN 0 => NOPERM
		SUBSCRIBE news => NOPERM
		CONFIG GET notify-keyspace-events => NOPERM
		REDOUBT SHARDS ADMIN {} => NOPERM
		REDOUBT PASSWORDS => NOPERM`)
	expectNoSecret(t, "monitor", all, "private-key", "private-value")
}

func scrape(t *testing.T, port, user, password string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:"+port+"/metrics", nil)
	testenv.Must(t, err)
	request.SetBasicAuth(user, password)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	testenv.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", response.Status, body, err)
	}
	return string(body)
}

func showPasswords(t *testing.T, n *testcluster.Node, user string) string {
	t.Helper()
	return strings.Join(strings.Fields(operator.MustCluster(t, n, "acl", "passwords", user, "--password", adminSecret)), " ")
}

func TestInitUsers(t *testing.T) {
	t.Parallel()
	o := withInitUsers(t, 1)
	_, port := talk.SplitAddr(t, testcluster.FreeAddr(t))
	o.Flags = append(o.Flags, "--http-port", port, "--slowlog-log-slower-than", "0")
	c := testcluster.Start(t, o)
	n := c.Leader()

	testenv.Contains(t, showPasswords(t, n, initusers.App), "none seen")
	expectNoSecret(t, "HTTP", expectReplies(t, "HTTP", talk.DialHTTP(t, n.HTTPAPIAddr, initusers.App+":"+appSecret), appCalls))
	testenv.Contains(t, showPasswords(t, n, initusers.App), hashOf(appSecret)[:12]+" connected 127.0.0.1:")
	for way, addr := range map[string]string{"node": n.RespAddr, "proxy": c.StartProxy().Addr} {
		app := dialAs(t, addr, initusers.App, appSecret)
		expectNoSecret(t, way, expectReplies(t, way, app, appCalls+appConnectionCalls))
		expectReplies(t, way, app, "MULTI => OK\nCONFIG GET notify-keyspace-events => QUEUED\nEXEC => gxE")
	}
	c.Do("ACL", "SETUSER", "other", "on", ">x", "~*", "+@all", "-@admin")
	expectReplies(t, "without the selector", dialAs(t, n.RespAddr, "other", "x"), "CONFIG GET notify-keyspace-events => NOPERM")

	c.Do("SET", "private-key", "private-value")
	expectNoSecret(t, "/metrics", scrape(t, port, initusers.Monitor, monitorSecret), "private-key")
	testenv.Contains(t, showPasswords(t, n, initusers.Monitor), " 127.0.0.1:")
	checkMonitor(t, n)
}

func TestInitUsersOnShards(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, withInitUsers(t, 1))
	app := dialAs(t, s.All[0].StartProxy().Addr, initusers.App, appSecret)
	expectNoSecret(t, "shards", expectReplies(t, "shards", app, appCalls+strings.TrimSuffix(appConnectionCalls, "MONITOR => NOPERM")))
	talk.SendAll(t, app, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"})
	expectReplies(t, "shards", app, `
		FCALL f 1 k => 7
		FT.CREATE books ON HASH SCHEMA title TEXT => OK
		HSET book title dune => 1
		FT.SEARCH books dune => book
		SET private-key private-value => OK`)
	for _, shard := range s.All {
		expectReplies(t, "a shard", dialAs(t, shard.Leader().RespAddr, initusers.App, appSecret), `
			CLUSTER SLOTS => 16383
			CONFIG GET notify-keyspace-events => gxE
			CLUSTER FAILOVER => NOPERM`)
	}
	checkMonitor(t, s.All[1].Leader())
}

// The last release must start with the same files, and allow no more. It keeps no record of passwords.
func TestInitUsersOnTheLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestInitUsers")
	t.Parallel()
	o := withInitUsers(t, 1)
	o.Binary = testenv.LastRelease(t)
	n := testcluster.Start(t, o).Leader()
	expectReplies(t, "1.2.0", dialAs(t, n.RespAddr, initusers.App, appSecret), appConnectionCalls+`
		SET k v => OK
		CONFIG GET notify-keyspace-events => NOPERM
		REDOUBT BACKUP => NOPERM`)
	operator.MustCluster(t, n, "check", "--strict", "--user", initusers.Monitor, "--password", monitorSecret)
	testenv.Contains(t, showPasswords(t, n, initusers.App), "warning: n1 runs", "keeps no record")
	operator.MustFail(t, "keeps no record", "cluster", "acl", "passwords", initusers.App, "--until-unused", hashOf(appSecret),
		"--patience", "0", "--addr", n.RespAddr, "--password", adminSecret)
}

// After a restart no node has ever seen the client, which has sent nothing since.
func TestIdleClientOfAProxyUsesItsPassword(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, withInitUsers(t, 1))
	n, proxy := c.Leader(), c.StartProxy()
	app := dialAs(t, proxy.Addr, initusers.App, appSecret)
	shows := func(text string) func() bool {
		return func() bool { return strings.Contains(showPasswords(t, n, initusers.App), text) }
	}
	testenv.Contains(t, showPasswords(t, n, initusers.App), "connected 127.0.0.1:", "through its proxy")
	n.Kill9()
	n.Restart()
	c.AwaitVoters(1)
	c.Await("the proxy names its client", shows("connected 127.0.0.1:"))

	// The proxy cancels a pop that is given up, and its connection for that keeps the client's login.
	testenv.Must(t, app.SendRaw(respclient.AppendCommand(nil, "BLPOP", "jobs", "0")))
	c.Await("the pop waits", func() bool { return n.Info("clients", "blocked_clients") == "1" })
	testenv.Must(t, app.Close())
	c.Await("the pop is cancelled", func() bool { return proxy.Metric("batches_fenced_total") > 0 })
	c.Await("the use has ended", shows("s ago"))
	if text := showPasswords(t, n, initusers.App); strings.Contains(text, "warning") {
		t.Error(text)
	}

	anonymous := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: []string{n.StandaloneAddr}})
	dialAs(t, anonymous.Addr, initusers.App, appSecret)
	proxy.Term()
	c.Await("a proxy without a login is named", shows("warning: a proxy on 127.0.0.1"))
}
