package security

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// malformed lists inputs that the server must reject promptly and cheaply. After head, body is repeated until the
// server closes the connection or bodyBytes have been sent.
var malformed = []struct {
	name, head string
	body       string
	bodyBytes  int
	want       string
}{
	{"longest bulk", "*1\r\n$9223372036854775807\r\n", "", 0, "-ERR Protocol error: invalid bulk length: an argument is longer than proto-max-bulk-len\r\n"},
	{"longest multibulk", "*9223372036854775807\r\n", "", 0, "-ERR Protocol error: invalid multibulk length\r\n"},
	{"long multibulk", "*1000000000\r\n", "$1\r\na\r\n", 1 << 10, "-ERR the command or transaction is larger than client-query-buffer-limit\r\n"},
	{"negative bulk", "*1\r\n$-5\r\n", "", 0, "-ERR Protocol error: invalid bulk length\r\n"},
	{"bulk beyond the limit", "*2\r\n$3\r\nGET\r\n$2000000000\r\n", strings.Repeat("x", 64<<10), 4 << 20, "-ERR Protocol error: invalid bulk length: an argument is longer than proto-max-bulk-len\r\n"},
	{"endless inline", "", strings.Repeat("x", 64<<10), 4 << 20, "-ERR Protocol error: too big inline request\r\n"},
	{"endless length", "*", strings.Repeat("1", 64<<10), 4 << 20, "-ERR Protocol error: too big mbulk count string\r\n"},
	{"no dollar", "*1\r\nPING\r\n", "", 0, "-ERR Protocol error: expected '$', got 'P'\r\n"},
	{"unbalanced quotes", "GET \"k\r\n", "", 0, "-ERR Protocol error: unbalanced quotes in request\r\n"},
	{"HTTP POST", "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET owned 1\r\n", "", 0, ""},
	{"HTTP Host", "GET / HTTP/1.1\r\nHost: localhost\r\n\r\nSET owned 1\r\n", "", 0, "-ERR wrong number of arguments for 'get' command\r\n"},
}

// Each of hostileClients concurrent clients sends an input hostileRounds times, on a new connection each time.
const (
	hostileClients = 4
	hostileRounds  = 25
)

// TestHostileBytes sends input that would crash or exhaust a naive parser.
func TestHostileBytes(t *testing.T) {
	pace.MeasuresTime(t)
	attackAll(t, testcluster.Start(t, testcluster.Options{Nodes: 1}), testenv.Size(1, hostileRounds))
}

// TestHostileBytesWithAllOn sends the same input with ACL users, cluster mode, forwarding and a Sentinel port enabled.
func TestHostileBytesWithAllOn(t *testing.T) {
	testenv.FullOnly(t, "TestHostileBytes")
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: openToClients, SentinelPorts: true})
	c.Do("ACL", "SETUSER", "app", "on", ">x", "~app:*", "+@all")
	attackAll(t, c, 1)
}

func attackAll(t *testing.T, c *testcluster.Cluster, rounds int) {
	n := c.Leader()
	for _, a := range malformed {
		t.Run(a.name, func(t *testing.T) {
			measureAttack(t, c, cpuMax, func() {
				var wg sync.WaitGroup
				for range hostileClients {
					wg.Go(func() {
						for range rounds {
							attackOnce(t, n, a.head, a.body, a.bodyBytes, a.want)
						}
					})
				}
				wg.Wait()
			})
		})
	}
	if v := n.Do("EXISTS", "owned"); v.Int != 0 {
		t.Error("a command in the body of an HTTP request was executed")
	}
}

// attackOnce sends an input on a new connection and checks everything that the server replies.
func attackOnce(t *testing.T, n *testcluster.Node, head, body string, bodyBytes int, want string) {
	conn, err := bothways.Connect(t, n.RespAddr)
	if err != nil {
		t.Error(err)
		return
	}
	_ = conn.SetDeadline(time.Now().Add(talk.RawTimeout))
	if got := attack(conn, head, body, bodyBytes); got != want {
		t.Errorf("answer %q, want %q", got, want)
	}
}

// attack sends an input and returns what the server replies until it closes the connection.
func attack(conn net.Conn, head, body string, bodyBytes int) string {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if _, err := io.WriteString(conn, head); err != nil {
			return
		}
		for n := 0; n < bodyBytes; n += len(body) {
			if _, err := io.WriteString(conn, body); err != nil {
				return
			}
		}
	}()
	answer, err := io.ReadAll(conn)
	_ = conn.Close()
	<-sent
	if err != nil && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		return fmt.Sprintf("%s (%v)", answer, err)
	}
	return string(answer)
}

// TestOneBytePerPacket sends a long argument byte by byte. Parsing must take linear time and constant stack.
func TestOneBytePerPacket(t *testing.T) {
	pace.MeasuresTime(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	size := pace.Scaled(100_000)
	measureAttack(t, c, talk.RawTimeout, func() {
		conn := talk.DialRaw(t, n)
		for _, b := range respclient.AppendCommand(nil, "SET", "k", strings.Repeat("v", size)) {
			if _, err := conn.Write([]byte{b}); err != nil { // TCP_NODELAY makes most bytes a packet of their own
				t.Fatal(err)
			}
		}
		reply := make([]byte, 5)
		if _, err := io.ReadFull(conn, reply); err != nil || string(reply) != "+OK\r\n" {
			t.Errorf("%q, %v", reply, err)
		}
	})
	if v := n.Do("STRLEN", "k"); v.Int != int64(size) {
		t.Errorf("STRLEN: %d", v.Int)
	}
}

// TestUnreadReplies has clients request far more than they read. The server may buffer only one run of replies per
// client, and must still shut down cleanly. The limit allows six times that size, for a buffer that grows by doubling,
// the buffers that it outgrew, and garbage that has not been collected yet.
func TestUnreadReplies(t *testing.T) {
	pace.MeasuresTime(t)
	clients := testenv.Size(2, 20)
	const (
		gets   = 1000
		value  = 256 << 10
		runMax = 32 // resp.readRunMax
	)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--shutdown-timeout", "1"}})
	n := c.Leader()
	n.Do("SET", "k", strings.Repeat("v", value))
	before := usageOf(t, n.Pid())
	ping := startPinger(n.Dial())
	pipeline := bytes.Repeat(respclient.AppendCommand(nil, "GET", "k"), gets)
	var stuck []net.Conn
	for range clients {
		conn := talk.DialRaw(t, n)
		if _, err := conn.Write(pipeline); err != nil {
			t.Fatal(err)
		}
		stuck = append(stuck, conn)
	}
	c.Await("all clients have replies that they do not read", func() bool {
		v, err := n.Try("CLIENT", "LIST") // faulting in this much memory can take seconds
		return err == nil && strings.Count(v.Str, " events=w ") == clients
	})
	now := awaitSteady(t, n, "its memory has stopped growing", func(from, to usage) bool { return to.rss > from.rss+1<<20 })
	seen := ping.end(t)
	t.Logf("%d clients that do not read %d GiB: %d MiB; %s", clients, clients*gets*value>>30, (now.rss-before.rss)>>20, seen)
	if pace.TooSlow(seen.p50, pingMax) {
		t.Errorf("%s", seen)
	}
	if limit := int64(clients*6*runMax*value + rssSlack); now.rss > before.rss+limit {
		t.Errorf("it cost %d MiB", (now.rss-before.rss)>>20)
	}
	if exit := n.Term(); exit.Code != 0 || pace.TooSlow(exit.Took, talk.RawTimeout/2) {
		t.Errorf("with clients that do not read: exit status %d after %s", exit.Code, exit.Took)
	}
	for _, conn := range stuck {
		_ = conn.Close()
	}
	n.Restart()
	c.AwaitVoters(1)
}

// TestBeforeAuthentication checks the tighter request limits for unauthenticated clients.
func TestBeforeAuthentication(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Password: testnode.Secret})
	n := c.Leader()
	big := strings.Repeat("x", 64<<10)
	for _, a := range []struct{ head, body, want string }{
		{"*2\r\n$4\r\nAUTH\r\n$1000000\r\n", big, "-ERR Protocol error: unauthenticated bulk length\r\n"},
		{"*11\r\n", "$1\r\na\r\n", "-ERR Protocol error: unauthenticated multibulk length\r\n"},
	} {
		measureAttack(t, c, cpuMax, func() { attackOnce(t, n, a.head, a.body, 300<<20, a.want) })
	}
	conn := talk.DialRaw(t, n)
	if _, err := io.WriteString(conn, "SET k v\r\n"); err != nil {
		t.Fatal(err)
	}
	want := "-NOAUTH Authentication required.\r\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Errorf("%q, %v", got, err)
	}
}

// TestDeclaredLengthsAllocateNothing checks that the lengths in a request's headers allocate no memory before the data
// arrives.
func TestDeclaredLengthsAllocateNothing(t *testing.T) {
	pace.MeasuresTime(t)
	const clients = 200
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	measureAttack(t, c, cpuMax, func() {
		var open []net.Conn
		for _, head := range []string{"*2\r\n$3\r\nGET\r\n$536870912\r\n", "*1048576\r\n$3\r\nDEL\r\n"} {
			for range clients / 2 {
				conn := talk.DialRaw(t, n)
				open = append(open, conn)
				if _, err := io.WriteString(conn, head+"$1"); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.Await("the server has taken all connections", func() bool {
			return strings.Count(n.Do("CLIENT", "LIST").Str, " cmd=NULL ") == clients
		})
		for _, conn := range open {
			_ = conn.Close()
		}
		c.Await("the server has read all, the end too", func() bool {
			return !strings.Contains(n.Do("CLIENT", "LIST").Str, " cmd=NULL ")
		})
	})
}

// TestPipelineSharesEntries checks that pipelined writes are batched into few log entries.
func TestPipelineSharesEntries(t *testing.T) {
	bothways.RunParallel(t, testPipelineSharesEntries)
}

func testPipelineSharesEntries(t *testing.T) {
	t.Parallel()
	const sets = 1000
	n := testnode.StartEitherWay(t, testcluster.Options{Nodes: 1}).Leader()
	before := n.InfoInt("raft", "raft_last_index")
	conn := talk.DialRaw(t, n)
	if _, err := conn.Write(bytes.Repeat(respclient.AppendCommand(nil, "SET", "k", "v"), sets)); err != nil {
		t.Fatal(err)
	}
	want := strings.Repeat("+OK\r\n", sets)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Errorf("%.100q, %v", got, err)
	}
	entries := n.InfoInt("raft", "raft_last_index") - before
	t.Logf("%d writes in %d entries", sets, entries)
	if entries > sets/10 {
		t.Errorf("%d writes take %d entries", sets, entries)
	}
}

// TestHalfOpen checks that the idle timeout also closes clients that stop in the middle of a command.
func TestHalfOpen(t *testing.T) {
	bothways.RunParallel(t, testHalfOpen)
}

func testHalfOpen(t *testing.T) {
	t.Parallel()
	c := testnode.StartEitherWay(t, testcluster.Options{Nodes: 1, Flags: []string{"--timeout", "1"}})
	var wg sync.WaitGroup
	for _, half := range []string{"", "*2\r\n$3\r\nGET\r\n", "PIN"} {
		wg.Go(func() {
			start := time.Now()
			attackOnce(t, c.Nodes[0], half, "", 0, "")
			if took := time.Since(start); took < time.Second/2 {
				t.Errorf("%q: closed after %s", half, took)
			}
		})
	}
	wg.Wait()
}

// TestManyClients opens as many connections as maxclients allows, all idle, and one more.
func TestManyClients(t *testing.T) {
	pace.MeasuresTime(t)
	count := testenv.Size(1000, 10_000)
	var limit syscall.Rlimit
	testenv.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	if most := int(min(limit.Cur, 1<<20)) - 500; most < count { // Go has raised it to the hard limit
		t.Logf("only %d connections: RLIMIT_NOFILE is %d", most, limit.Cur)
		count = most
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	honest := n.Dial()
	if v, err := honest.Do("CONFIG", "SET", "maxclients", strconv.Itoa(count+1)); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	before := usageOf(t, n.Pid())
	ping := startPinger(honest)
	idle := make([]net.Conn, 0, count)
	defer func() {
		for _, conn := range idle {
			_ = conn.Close()
		}
	}()
	start := time.Now()
	for i := range count {
		conn, err := net.DialTimeout("tcp", n.RespAddr, talk.RawTimeout)
		testenv.Must(t, err)
		idle = append(idle, conn)
		if i%2 == 0 { // every other client sends a partial command
			if _, err := io.WriteString(conn, "*1\r\n$4\r\nPI"); err != nil {
				t.Fatal(err)
			}
		}
	}
	took := time.Since(start)
	if seen := ping.end(t); pace.TooSlow(seen.p50, pingMax) {
		t.Errorf("%s", seen)
	} else {
		t.Log(seen)
	}
	const want = "-ERR max number of clients reached\r\n"
	if got := attack(talk.DialRaw(t, n), "", "", 0); got != want {
		t.Errorf("one more: %q", got)
	}
	now := usageOf(t, n.Pid())
	t.Logf("%d idle connections in %s: %d MiB, %d KiB each", count, took, (now.rss-before.rss)>>20, (now.rss-before.rss)/int64(count)>>10)
	if now.rss > before.rss+int64(count)*(64<<10) {
		t.Errorf("it cost %d MiB", (now.rss-before.rss)>>20)
	}
	if v, err := honest.Do("INFO", "stats"); err != nil || strings.Contains(v.Str, "rejected_connections:0\r\n") {
		t.Errorf("the refusal is not counted, %v", err)
	}
}
