package main

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// client is a connection that never reconnects.
type client struct {
	*respclient.Conn
	t *testing.T
}

func dial(t *testing.T, addr string) client {
	conn := respclient.NewConn(bothways.Dial(t, addr))
	conn.Timeout = testcluster.AwaitTimeout
	return client{conn, t}
}

func wrap(t *testing.T, nc net.Conn, err error) client {
	t.Helper()
	testenv.Must(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return client{respclient.NewConn(nc), t}
}

func flat(v respclient.Value) string {
	if v.IsNull() {
		return "nil"
	}
	words := strings.Fields(v.Text())
	for _, e := range v.Elems {
		words = append(words, flat(e))
	}
	return strings.Join(words, " ")
}

// send sends commands that are separated by semicolons, as one pipeline.
func (c client) send(lines string) {
	c.t.Helper()
	var b []byte
	for line := range strings.SplitSeq(lines, ";") {
		b = respclient.AppendCommand(b, strings.Fields(line)...)
	}
	testenv.Must(c.t, c.SendRaw(b))
}

// next checks replies that are separated by semicolons. One that ends in "..." is a prefix.
func (c client) next(replies string) {
	c.t.Helper()
	for want := range strings.SplitSeq(replies, "; ") {
		v, err := c.Receive()
		testenv.Must(c.t, err)
		prefix, open := strings.CutSuffix(want, "...")
		if got := flat(v); got != want && (!open || !strings.HasPrefix(got, prefix)) {
			c.t.Errorf("got %q, want %q", got, want)
		}
	}
}

func (c client) expect(lines, replies string) {
	c.t.Helper()
	c.send(lines)
	c.next(replies)
}

func (c client) expectClosed() {
	c.t.Helper()
	if v, err := c.Receive(); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe) {
		c.t.Errorf("got %q, %v; want the end of the connection", flat(v), err)
	}
}

func awaitBlocked(t *testing.T, n *testcluster.Node, want uint64) {
	t.Helper()
	testcluster.Await(t, "clients wait", func() bool { return n.InfoInt("clients", "blocked_clients") == want })
}

func TestConnectionsOutliveTheirNode(t *testing.T) {
	bothways.RunParallel(t, testConnectionsOutliveTheirNode)
}

func testConnectionsOutliveTheirNode(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: "secret"})
	c.Do("ACL", "SETUSER", "app", "on", ">pass", "~*", "&*", "+@all", "-del")
	p := startEitherWay(t, c)
	dial(t, p.Addr).expect("GET k; SET k v", "NOAUTH...; NOAUTH...") // The proxy's own login is not lent.
	login := func() client {
		conn := dial(t, p.Addr)
		conn.expect("HELLO 3 AUTH app pass SETNAME me; SELECT 2", "server redis...; OK")
		return conn
	}
	plain, inMulti, watcher, worker, subscriber := login(), login(), login(), login(), login()
	plain.expect("SET k 1; DEL k; GET k; INCR k; GET k; REDOUBT LINK OPEN", "OK; NOPERM...; 1; 2; 2; ERR REDOUBT LINK is not...")
	inMulti.expect("MULTI; INCR k", "OK; QUEUED")
	watcher.expect("WATCH other", "OK")
	subscriber.expect("SUBSCRIBE news", "subscribe news 1")
	worker.send("BLPOP jobs 0")
	leader := c.Leader()
	awaitBlocked(t, leader, 1)

	leader.Kill9()
	plain.expect("ACL WHOAMI; CLIENT GETNAME; GET k; RPUSH jobs job; WAIT 1 0", "app; me; 2; 1; 1")
	worker.next("jobs job")
	inMulti.expect("INCR k; EXEC", "QUEUED; 3 4")
	watcher.expect("MULTI; INCR k; EXEC; GET k", "OK; QUEUED; nil; 4")
	plain.expect("PUBLISH news still", "...")
	subscriber.next("message news still")

	id, err := plain.Do("CLIENT", "ID")
	testenv.Must(t, err)
	watcher.expect("CLIENT KILL ID "+id.Text(), "1")
	plain.expectClosed()
}

// A worker of Celery hangs up when its subscription ends. No pop of its may wait at a node by then, even at a healthy one.
func TestSubscriberIsClosedWhileNoPopWaits(t *testing.T) {
	bothways.RunParallel(t, testSubscriberIsClosedWhileNoPopWaits)
}

func testSubscriberIsClosedWhileNoPopWaits(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3})
	p := startEitherWay(t, c)
	subscriber, worker := dial(t, p.Addr), dial(t, p.Addr)
	id, err := subscriber.Do("CLIENT", "ID")
	testenv.Must(t, err)
	// The proxy resumes no subscriber of invalidations.
	subscriber.expect("SUBSCRIBE control __redis__:invalidate", "subscribe control 1; subscribe __redis__:invalidate 2")
	former := c.Leader()
	c.Do("FAILOVER")
	c.Await("the worker has followed the leader, and the subscriber has stayed", func() bool {
		worker.expect("SET k v", "OK")
		return c.Leader() != former && former.InfoInt("clients", "pubsub_clients") == 1 && worker.isAt(c.Leader())
	})
	dial(t, p.Addr).expect("PUBLISH control hello; CLIENT TRACKING ON REDIRECT "+id.Text(), "1; OK")
	subscriber.next("message control hello")
	worker.send("BLPOP jobs 0")
	awaitBlocked(t, c.Leader(), 1)

	former.Kill9()
	subscriber.expectClosed()
	if p.Metric("batches_settled_total") == 0 {
		t.Error("the subscriber was closed while the pop waited")
	}
	c.Do("RPUSH", "jobs", "job")
	worker.next("jobs job") // A worker that stays gets the job after the hold.
}

// isAt reports whether the proxy sends the client's commands to that node.
func (c client) isAt(n *testcluster.Node) bool {
	c.t.Helper()
	info, err := c.Do("INFO", "server")
	testenv.Must(c.t, err)
	return strings.Contains(info.Text(), fmt.Sprintf("process_id:%d\r\n", n.InfoInt("server", "process_id")))
}

func TestWithoutMajority(t *testing.T) {
	testenv.FullOnly(t, "TestSession of package relay")
	bothways.RunParallel(t, testWithoutMajority)
}

func testWithoutMajority(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 2})
	p := startEitherWay(t, c, "--timeout", "1s")
	writer := dial(t, p.Addr)
	writer.expect("INCR n", "1")
	c.Followers()[0].Kill9()
	c.Nodes[0].Pause()
	writer.expect("INCR n; GET n; PING", "UNKNOWN...; CLUSTERDOWN...; CLUSTERDOWN...")
	c.Await("the proxy is not ready", func() bool { status, _ := p.Get("/readyz"); return status == http.StatusServiceUnavailable })
	late := dial(t, p.Addr)
	late.send("INCR late")
	late.expectClosed()
	c.Nodes[0].Continue()
	c.LaunchAll()
	c.AwaitVoters(2)
	p.AwaitNodes(2)
	writer.expect("GET late", "nil")
}

// A node without a leader closes its clients, but answers them first. By then it may be healthy again.
func TestClientOutlivesALongOutage(t *testing.T) {
	testenv.FullOnly(t, "TestNodeThatWasCutOffDismissesOnlyNewerConnections of package members")
	c := startCluster(t, testcluster.Options{Nodes: 2, Flags: []string{"--write-timeout-ms", "60000"}})
	p := c.StartProxy("--timeout", "2m")
	writer := dial(t, p.Addr)
	writer.expect("CLIENT SETNAME writer; INCR n", "OK; 1")
	idle := dial(t, c.Leader().StandaloneAddr)
	idle.expect("PING", "PONG")
	c.Followers()[0].Kill9()
	writer.send("INCR n")
	idle.expectClosed()
	c.LaunchAll()
	writer.next("2")
	writer.expect("INCR n", "3")
	// That reply too may have come on the connection that the node is closing, which has the flag c. The proxy connects
	// again only for the writer's next command, and CLIENT KILL finds only a client that has a connection to the node.
	c.Await("the writer has a new connection", func() bool { return !strings.Contains(writer.field("flags"), "c") })
	if dismissed := p.Metric("clients_dismissed_total"); dismissed != 0 {
		t.Fatalf("%v clients count as dismissed", dismissed)
	}
	dial(t, p.Addr).expect("CLIENT KILL NAME writer", "1")
	writer.expectClosed()
}

func TestTerminationAnswersWhatIsInFlight(t *testing.T) {
	bothways.RunParallel(t, testTerminationAnswersWhatIsInFlight)
}

func testTerminationAnswersWhatIsInFlight(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	socket := filepath.Join(t.TempDir(), "s")
	p := startEitherWay(t, c, "--listen", socket)
	nc, err := net.Dial("unix", socket)
	idle, worker, writer := wrap(t, nc, err), dial(t, p.Addr), dial(t, p.Addr)
	idle.expect("SET n 0", "OK")
	worker.send("BLPOP jobs 0")
	awaitBlocked(t, c.Nodes[0], 1)
	batches := p.Metric("batches_total")
	c.Do("CLIENT", "PAUSE", "600000", "WRITE")
	writer.send("INCR n; KEYS n; INCR n")
	c.Await("the write is in flight", func() bool { return p.Metric("batches_total") > batches })

	exited := make(chan testcluster.Exit)
	go func() { exited <- p.Term() }()
	idle.expectClosed()
	c.Do("CLIENT", "UNPAUSE")
	writer.next("1; n; 2")
	writer.expectClosed()
	worker.expectClosed() // Its wait has no timeout, so it must not get nil.
	if exit := <-exited; exit.Code != 0 {
		t.Errorf("exit status %d", exit.Code)
	}
	if _, err := os.Stat(socket); err == nil {
		t.Error("the socket is left")
	}
}

func TestMemoryIsBounded(t *testing.T) {
	bothways.RunParallel(t, testMemoryIsBounded)
}

func testMemoryIsBounded(t *testing.T) {
	const limitMiB, valueBytes = 48, 1 << 20
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := startEitherWay(t, c, "--max-memory-mb", strconv.Itoa(limitMiB), "--max-clients", "4")
	modest, slow := dial(t, p.Addr), dial(t, p.Addr)
	modest.expect("SET big "+strings.Repeat("x", valueBytes), "OK")

	// A client that reads late is held up, and gets all its replies, although they are far beyond the limit.
	const reads = 3 * limitMiB
	slow.send(strings.Repeat("GET big;", reads) + "PING")
	c.Await("replies wait", func() bool { return p.Metric("buffer_bytes") >= 8<<20 })
	modest.expect("INCR n", "1")
	for range reads {
		if v, err := slow.Receive(); err != nil || len(v.Str) != valueBytes {
			t.Fatalf("%d bytes, %v", len(v.Str), err)
		}
	}
	slow.next("PONG")

	greedy := dial(t, p.Addr)
	err := greedy.SendRaw([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\n"))
	for sent := 0; err == nil && sent < 2*limitMiB; sent++ {
		err = greedy.SendRaw(bytes.Repeat([]byte("x"), 1<<20))
	}
	testenv.Must(t, err)
	greedy.next("OOM the command was not executed...")
	modest.expect("INCR n", "2")
	c.Await("the buffers are freed", func() bool { return p.Metric("buffer_bytes") == 0 && p.Metric("clients") == 2 })

	dial(t, p.Addr).expect("PING", "PONG")
	dial(t, p.Addr).expect("PING", "PONG")
	dial(t, p.Addr).next("ERR max number of clients reached")

	testenv.Must(t, slow.Close())
	c.Await("a client has left", func() bool { return p.Metric("clients") == 3 })
	dial(t, p.Addr).expect("SET big "+strings.Repeat("y", valueBytes), "OK")
}

// A client may send a whole pipeline before it reads, and close its sending side.
func TestLongPipeline(t *testing.T) {
	bothways.RunParallel(t, testLongPipeline)
}

func testLongPipeline(t *testing.T) {
	const commands = 20000
	c := startCluster(t, testcluster.Options{Nodes: 1})
	nc, err := bothways.Connect(t, startEitherWay(t, c).Addr)
	conn := wrap(t, nc, err)
	testenv.Must(t, conn.SendRaw(bytes.Repeat([]byte("INCR n\r\nGET n\r\n"), commands)))
	for n := 1; n <= commands && !t.Failed(); n++ {
		conn.next(strconv.Itoa(n) + "; " + strconv.Itoa(n))
	}
	conn.send("INCR n; PING")
	testenv.Must(t, nc.CloseWrite())
	conn.next(strconv.Itoa(commands+1) + "; PONG")
	conn.expectClosed()
}

func TestCertificateIsNotLent(t *testing.T) {
	dir := t.TempDir()
	ca := testcert.SelfSigned(t, "ca", time.Hour)
	write := func(name string, c *testcert.Cert) (cert, key string) {
		return c.Write(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
	}
	caFile, _ := write("ca", ca)
	serverCert, serverKey := write("server", ca.Issue("localhost", net.IPv4(127, 0, 0, 1)))
	adminCert, adminKey := write("admin", ca.Issue("admin"))
	addr := testcluster.FreeAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	c := startCluster(t, testcluster.Options{Nodes: 1, Password: "secret", Flags: []string{
		"--tls-standalone-port", port, "--tls-cert-file", serverCert, "--tls-key-file", serverKey,
		"--tls-ca-cert-file", caFile, "--tls-auth-clients-user", "CN",
	}})
	c.Do("ACL", "SETUSER", "admin", "on", "~*", "+@all")
	flags := []string{"--tls", "--cacert", caFile, "--cert", adminCert, "--key", adminKey}
	start := func(more ...string) *testcluster.Proxy {
		p := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: []string{"localhost:" + port}, Flags: append(more, flags...)})
		p.AwaitNodes(1)
		return p
	}

	refused := exec.Command(testcluster.Binary(t), append([]string{"proxy", "--listen", "127.0.0.1:0", "--nodes", addr}, flags...)...)
	out, _ := refused.CombinedOutput()
	testenv.Contains(t, string(out), "--share-cert")
	dial(t, start("--share-cert", "access").Addr).expect("INCR n; AUTH secret; INCR n", "NOAUTH...; OK; 1")
	dial(t, start("--share-cert", "login").Addr).expect("ACL WHOAMI; INCR n", "admin; 2")

	p := start("--listen-cert", serverCert, "--listen-key", serverKey, "--listen-cacert", caFile)
	nc, err := tls.Dial("tcp", p.Addr, &tls.Config{RootCAs: ca.Pool()})
	if _, err := wrap(t, nc, err).Do("PING"); err == nil {
		t.Error("a client without a certificate is served")
	}
	nc, err = tls.Dial("tcp", p.Addr, &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue("app").Certificate}})
	wrap(t, nc, err).expect("INCR n; AUTH secret; INCR n", "NOAUTH...; OK; 3")
}

// The manual's script runs once for each token.
func TestScriptWithToken(t *testing.T) {
	page := testenv.ReadText(t, "../../docs/build/FAILURES.md")
	call := regexp.MustCompile(`(?ms)^EVAL "(.*?)" (2 (\S+) (\S+) 100)$`).FindStringSubmatch(page)
	if call == nil {
		t.Fatal("the page has no such script")
	}
	script, args, key, token := call[1], call[2], call[3], call[4]
	conn := dial(t, startCluster(t, testcluster.Options{Nodes: 1}).StartProxy().Addr)
	for _, step := range []struct{ args, reply string }{
		{args, "100"}, {args, "100"}, {strings.Replace(args, token, token+"x", 1), "200"}, {args, "100"},
	} {
		testenv.Must(t, conn.Send(append([]string{"EVAL", script}, strings.Fields(step.args)...)...))
		conn.next(step.reply)
	}
	conn.expect("GET "+key+"; TTL "+token, "200; 86...")
}
