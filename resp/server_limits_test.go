package resp_test

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestMaxClients(t *testing.T) {
	s := resptest.Start(t, "maxclients 2")
	s.SetTimeouts(testTimeout)
	a, b := s.Dial(t), s.Dial(t)
	text(t, a, "PING")
	text(t, b, "PING")
	turnedAway := func() {
		t.Helper()
		c := s.Dial(t)
		if v, err := c.Receive(); err != nil || v.Str != "ERR max number of clients reached" {
			t.Fatalf("%v %v", v, err)
		}
		expectClosed(t, c)
	}
	turnedAway()
	expect(t, a, "OK", "CONFIG", "SET", "maxclients", "3")
	c := s.Dial(t)
	expect(t, c, "PONG", "PING")
	turnedAway()
	_ = c.Close()
	testenv.Eventually(t, "room for another", func() bool {
		v, err := s.Dial(t).Do("PING")
		return err == nil && v.Str == "PONG"
	})
	if info := text(t, a, "INFO", "stats"); !strings.Contains(info, "rejected_connections:") || strings.Contains(info, "rejected_connections:0") {
		t.Errorf("%q", info)
	}
}

// The setting timeout closes idle clients, but not subscribers.
func TestIdleTimeout(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		subscriber, idle, half := s.Dial(t), s.Dial(t), s.DialRaw(t)
		subscribe(t, subscriber, "SUBSCRIBE", "ch")
		// The timeout is set last, so that it cannot hit the set-up. Half a command counts as idle.
		start := time.Now()
		write(t, half, "CONFIG SET timeout 1\r\n*2\r\n$3\r\nGET\r\n$5\r\nab")
		testenv.Eventually(t, "the timeout is set", func() bool { return s.Config.Duration("timeout") > 0 })
		text(t, subscriber, "PING")
		_, _ = idle.Do("PING") // This fails if it has timed out already.
		if got := readToEOF(t, half); got != "+OK\r\n" || time.Since(start) < time.Second {
			t.Errorf("%q, closed after %s", got, time.Since(start))
		}
		expectClosed(t, idle)
		if !testing.Short() {
			expectClosed(t, s.Dial(t)) // The subscriber has now outlived a second check.
		}
		testenv.Must(t, s.Config.Set([][2]string{{"timeout", "0"}}, true))
		expect(t, s.Dial(t), "1", "PUBLISH", "ch", "x")
		expectNext(t, subscriber, "message ch x")
	})
}

func TestOutputBufferLimit(t *testing.T) {
	s := resptest.Start(t, "client-output-buffer-limit normal 1mb 0 0")
	c := s.Dial(t)
	text(t, c, "SET", "fits", strings.Repeat("v", 1<<20-64))
	text(t, c, "SET", "big", strings.Repeat("v", 1<<20))
	if got := text(t, c, "GET", "fits"); len(got) != 1<<20-64 {
		t.Errorf("%d bytes", len(got))
	}
	send(t, c, "GET", "big")
	expectClosed(t, c)
	awaitInfo(t, s.Dial(t), outputLimitCounter+":1")
}

func TestBulkLimit(t *testing.T) {
	s := resptest.Start(t, "proto-max-bulk-len 1mb")
	c := s.Dial(t)
	expect(t, c, "OK", "SET", "k", strings.Repeat("v", 1<<20))
	expect(t, c, "OK", "CONFIG", "SET", "proto-max-bulk-len", "2mb") // It applies to open connections.
	expect(t, c, "OK", "SET", "k", strings.Repeat("v", 1<<20+1))
	sendRaw(t, c, "*2\r\n$3\r\nGET\r\n$2097153\r\n")
	if v, err := c.Receive(); err != nil || v.Str != "ERR Protocol error: invalid bulk length: an argument is longer than proto-max-bulk-len" {
		t.Fatalf("%v %v", v, err)
	}
	expectClosed(t, c)
}

func TestQueryBufferLimit(t *testing.T) {
	s := resptest.Start(t, "client-query-buffer-limit 1mb")
	c := s.Dial(t)
	expect(t, c, "OK", "MSET", "a", strings.Repeat("v", 400<<10), "b", strings.Repeat("v", 400<<10))
	send(t, c, "MSET", "a", strings.Repeat("v", 700<<10), "b", strings.Repeat("v", 700<<10))
	testenv.Contains(t, receive(t, c).Str, "client-query-buffer-limit")
	expectClosed(t, c)
	o := s.Dial(t)
	awaitInfo(t, o, "client_query_buffer_limit_disconnections:1")
	if n := text(t, o, "STRLEN", "a"); n != strconv.Itoa(400<<10) {
		t.Errorf("the command was executed: %s", n)
	}
}

func TestRefusalReachesAClientThatIsStillSending(t *testing.T) {
	request := respclient.AppendCommand(nil, "SET", "k", strings.Repeat("v", 12<<20))
	for _, limit := range []string{"proto-max-bulk-len", "client-query-buffer-limit"} {
		inAllModes(t, func(t *testing.T, _ *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
			nc := dial()
			write(t, nc, request)
			testenv.Contains(t, readToEOF(t, nc), limit)
			_ = nc.Close()
		}, limit+" 1mb")
	}
}

func TestUnauthenticatedLimits(t *testing.T) {
	s := resptest.Start(t, "requirepass secret")
	for raw, want := range map[string]string{
		"*11\r\n":                                 "-ERR Protocol error: unauthenticated multibulk length\r\n",
		"*2\r\n$4\r\nAUTH\r\n$16385\r\n":          "-ERR Protocol error: unauthenticated bulk length\r\n",
		"*1\r\n$9223372036854775807\r\n":          "-ERR Protocol error: invalid bulk length: an argument is longer than proto-max-bulk-len\r\n",
		"*1\r\n$4\r\nPING\r\n*-9999999999999\r\n": "-NOAUTH Authentication required.\r\n",
	} {
		nc := s.DialRaw(t)
		write(t, nc, raw)
		_ = nc.SetReadDeadline(time.Now().Add(testTimeout))
		if got, err := bufio.NewReader(nc).ReadString('\n'); got != want {
			t.Errorf("%q: %q %v", raw, got, err)
		}
	}
	c := s.Dial(t)
	expect(t, c, "-NOAUTH Authentication required.", "GET", "k")
	expect(t, c, "OK", "AUTH", "secret")
	expect(t, c, "OK", "SET", "k", strings.Repeat("v", 20<<10))
	text(t, c, "RESET")
	expect(t, c, "-NOAUTH Authentication required.", "GET", "k")
}

func TestHTTP(t *testing.T) {
	s := resptest.Start(t)
	for _, request := range []string{
		"POST / HTTP/1.1\r\nHost: x\r\n\r\nSET k v\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\n\r\nSET k v\r\n",
	} {
		nc := s.DialRaw(t)
		write(t, nc, request)
		if got := readToEOF(t, nc); strings.Contains(got, "OK") {
			t.Errorf("%q: %q", request, got)
		}
	}
	expect(t, s.Dial(t), "0", "EXISTS", "k")
}

func TestOneBytePackets(t *testing.T) {
	s := resptest.Start(t)
	nc := s.DialRaw(t)
	raw := append(respclient.AppendCommand(nil, "SET", "k", "a value"), "GET k\r\nPING\r\n"...)
	for i := range raw {
		write(t, nc, raw[i:i+1])
	}
	_ = nc.SetReadDeadline(time.Now().Add(testTimeout))
	want := "+OK\r\n$7\r\na value\r\n+PONG\r\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(nc, got); err != nil || string(got) != want {
		t.Errorf("%q %v", got, err)
	}
}

// idleBytesMax is the memory that an idle connection may cost, including the client's end.
const idleBytesMax = 24 << 10

func TestIdleConnections(t *testing.T) {
	idleConnections := testenv.Size(200, 2000)
	s := resptest.Start(t)
	admin := s.Dial(t)
	text(t, admin, "PING")
	before := heap()
	conns := make([]net.Conn, 0, idleConnections)
	defer func() {
		for _, nc := range conns {
			_ = nc.Close()
		}
	}()
	pong := make([]byte, len("+PONG\r\n"))
	for range idleConnections {
		nc, err := net.Dial("tcp", s.Addr)
		if err != nil {
			t.Skipf("%d connections: %v", len(conns), err)
		}
		conns = append(conns, nc)
		write(t, nc, "PING\r\n")
		if _, err := io.ReadFull(nc, pong); err != nil {
			t.Fatal(err)
		}
	}
	each := (heap() - before) / int64(idleConnections)
	t.Logf("%d bytes a connection", each)
	if each > idleBytesMax {
		t.Errorf("an idle connection takes %d bytes", each)
	}
	if got := strings.Count(text(t, admin, "CLIENT", "LIST"), "\n"); got != idleConnections+1 {
		t.Errorf("%d connections", got)
	}
}

// Above maxmemory, with nothing to evict, the server refuses the same commands as Redis.
func TestOutOfMemory(t *testing.T) {
	s := resptest.Start(t)
	c, queued := s.Dial(t), s.Dial(t)
	expect(t, c, "OK", "SET", "k", strings.Repeat("v", 10_000))
	expect(t, queued, "OK", "MULTI")
	expect(t, queued, "QUEUED", "SET", "k", "w")
	s.Backend.SetEviction(fsm.Eviction{Limit: fsm.MemoryBase + 5000})

	const aborted = "EXECABORT Transaction discarded because of previous errors."
	for _, step := range []struct{ want, line string }{
		{command.ErrOOM, "SET x v"}, {command.ErrOOM, "RPUSH l v"},
		{"0", "EXISTS x"}, {"0", "DEL x"}, {"PONG", "PING"}, {"OK", "CONFIG SET slowlog-max-len 128"},
		{"OK", "MULTI"}, {"QUEUED", "GET x"}, {command.ErrOOM, "SET x v"}, {"QUEUED", "DEL k"}, {aborted, "EXEC"},
		{"OK", "MULTI"}, {command.ErrOOM, "SET x v"}, {"OK", "DISCARD"},
		{"ERR wrong number of arguments for 'set' command", "SET x"},
	} {
		if got := strings.TrimPrefix(text(t, c, strings.Fields(step.line)...), "-"); got != step.want {
			t.Errorf("%s: %q, want %q", step.line, got, step.want)
		}
	}
	expect(t, queued, "-EXECABORT Transaction discarded because of: "+command.ErrOOM, "EXEC")
	expect(t, queued, "-ERR EXEC without MULTI", "EXEC")

	expect(t, c, "OK", "MULTI")
	for _, line := range []string{"STRLEN k", "PING", "DEL x", "EVAL return(1) 0"} {
		expect(t, c, "QUEUED", strings.Fields(line)...)
	}
	if v, err := c.Do("EXEC"); err != nil || len(v.Strings()) != 4 {
		t.Errorf("a transaction that needs no memory: %+v, %v", v, err)
	}

	// An earlier command of a pipeline can free memory for a later one.
	sendRaw(t, c, "DEL k\r\nSET k v\r\n")
	for _, want := range []string{"1", "OK"} {
		if v, err := c.Receive(); err != nil || v.Text() != want {
			t.Errorf("DEL and SET: %+v, %v; want %s", v, err, want)
		}
	}
}
