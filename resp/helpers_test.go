package resp_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestMain(m *testing.M) {
	resptest.Table() // Building a table writes global state, so do it before tests run in parallel.
	goleak.VerifyTestMain(m)
}

const outputLimitCounter = "client_output_buffer_limit_disconnections"

func send(t *testing.T, c *respclient.Conn, args ...string) {
	t.Helper()
	sendRaw(t, c, string(respclient.AppendCommand(nil, args...)))
}

func sendRaw(t *testing.T, c *respclient.Conn, data string) {
	t.Helper()
	testenv.Must(t, c.SendRaw([]byte(data)))
}

func write[T string | []byte](t *testing.T, nc net.Conn, data T) {
	t.Helper()
	if _, err := nc.Write([]byte(data)); err != nil {
		t.Fatal(err)
	}
}

func receive(t *testing.T, c *respclient.Conn) respclient.Value {
	t.Helper()
	c.Timeout = testTimeout
	v, err := c.Receive()
	testenv.Must(t, err)
	return v
}

// encode turns lines of words into RESP commands. The server ignores an empty one.
func encode(lines ...string) string {
	var b []byte
	for _, line := range lines {
		b = respclient.AppendCommand(b, strings.Fields(line)...)
	}
	return string(b)
}

// awaitInfo waits for a line of INFO clients or INFO stats.
func awaitInfo(t *testing.T, c *respclient.Conn, line string) {
	t.Helper()
	testenv.Eventually(t, line, func() bool { return strings.Contains(text(t, c, "INFO", "clients", "stats"), line+"\r\n") })
}

// awaitClients waits until CLIENT LIST has n lines.
func awaitClients(t *testing.T, c *respclient.Conn, n int) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprint(n, " clients are listed"), func() bool {
		return strings.Count(text(t, c, "CLIENT", "LIST"), "\n") == n
	})
}

// dialSmall connects through sockets with small fixed buffers. By default the kernel grows them to many megabytes,
// which a test would have to fill before the server queues anything. If secure is not nil the connection uses TLS.
func dialSmall(t *testing.T, s *resptest.Server, secure *tls.Config) net.Conn {
	t.Helper()
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	client, server := resp.SocketPair(t, l)
	t.Cleanup(func() { _ = client.Close() })
	for _, nc := range []*net.TCPConn{client.(*net.TCPConn), server.(*net.TCPConn)} {
		testenv.Must(t, errors.Join(nc.SetReadBuffer(128<<10), nc.SetWriteBuffer(128<<10)))
	}
	if secure == nil {
		s.Admit(server)
		return client
	}
	s.Admit(tls.Server(sockio.UnderTLS(server), secure))
	return tls.Client(client, &tls.Config{InsecureSkipVerify: true})
}

const testTimeout = 30 * time.Second

// text sends a command and returns its reply as text; an error reply has a minus in front.
func text(t *testing.T, c *respclient.Conn, args ...string) string {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	if v.IsError() {
		return "-" + v.Str
	}
	return v.Text()
}

func expect(t *testing.T, c *respclient.Conn, want string, args ...string) {
	t.Helper()
	if got := text(t, c, args...); got != want {
		t.Errorf("%q: %q, want %q", args, got, want)
	}
}

// expectClosed waits for the server to close the connection.
func expectClosed(t *testing.T, c *respclient.Conn) {
	t.Helper()
	c.Timeout = testTimeout
	if v, err := c.Receive(); err == nil {
		t.Fatalf("the connection is open: %+v", v)
	} else if !errors.Is(err, io.EOF) && !strings.Contains(err.Error(), "reset") {
		t.Fatalf("the connection is not closed: %v", err)
	}
}

// fields reads a line of CLIENT LIST.
func fields(line string) map[string]string {
	m := map[string]string{}
	for f := range strings.FieldsSeq(line) {
		k, v, _ := strings.Cut(f, "=")
		m[k] = v
	}
	return m
}

// expectAll runs lines of "command => reply". The reply is rendered as in the scripts, and ~ stands for any number.
func expectAll(t *testing.T, c *respclient.Conn, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		call, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "~", `\d+`) + "$")
		if got := rendered(t, c, strings.Fields(call)...); !pattern.MatchString(got) {
			t.Errorf("%s:\n got %s\nwant %s", call, got, want)
		}
	}
}

func elems(t *testing.T, c *respclient.Conn, args ...string) []respclient.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil || v.IsError() {
		t.Fatalf("%q: %v %v", args, v, err)
	}
	return v.Elems
}

// rendered runs a command and formats its reply as package replytest does.
func rendered(t *testing.T, c *respclient.Conn, args ...string) string {
	t.Helper()
	v, err := c.Do(args...)
	testenv.Must(t, err)
	return replytest.Render(v)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func configOf(t *testing.T, lines string) *config.Config {
	t.Helper()
	cfg := config.New()
	if _, err := cfg.ParseReader("test", strings.NewReader(lines)); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// inBothModes runs a test on a server with event loops, and on one that gives each connection a goroutine.
func inBothModes(t *testing.T, test func(t *testing.T, s *resptest.Server), lines ...string) {
	for name, noLoops := range map[string]bool{"loops": false, "goroutines": true} {
		t.Run(name, func(t *testing.T) {
			test(t, resptest.StartWith(t, func(o *resp.Options) { o.NoEventLoops = noLoops }, lines...))
		})
	}
}

// readToEOF reads to the end of a connection and returns what came.
func readToEOF(t *testing.T, nc net.Conn) string {
	t.Helper()
	_ = nc.SetReadDeadline(time.Now().Add(testTimeout))
	b, err := io.ReadAll(nc)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.Fatalf("the connection is open after %q", b)
	}
	return string(b)
}

func heap() int64 {
	runtime.GC()
	runtime.GC() // Pools keep their buffers through one collection.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// inAllModes runs a test with connections in an event loop and on a goroutine, with and without TLS. dial uses small
// socket buffers.
func inAllModes(t *testing.T, test func(t *testing.T, s *resptest.Server, dial func() net.Conn, log *testenv.Output), lines ...string) {
	for _, way := range []string{"loop", "goroutine", "TLS loop", "TLS goroutine"} {
		t.Run(way, func(t *testing.T) {
			log, secure := &testenv.Output{}, (*tls.Config)(nil)
			if strings.HasPrefix(way, "TLS") {
				secure = serverTLS(t)
			}
			s := resptest.StartWith(t, func(o *resp.Options) {
				o.NoEventLoops, o.Logger = strings.HasSuffix(way, "goroutine"), slog.New(slog.NewTextHandler(log, nil))
			}, lines...)
			test(t, s, func() net.Conn { return dialSmall(t, s, secure) }, log)
		})
	}
}

// dialEitherWay connects with TLS if package bothways says so.
func dialEitherWay(t *testing.T, s *resptest.Server) bothways.Conn {
	return dialSmall(t, s, bothways.ServerConfig(t)).(bothways.Conn)
}
