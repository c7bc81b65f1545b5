package httpapi_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// patience is far above what anything takes.
const patience = time.Minute

// api is a server with the HTTP API.
type api struct {
	*resptest.Server
	addr string
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// startNode serves the API as a node does.
func startNode(t *testing.T, settings ...string) api {
	return startNodeWith(t, bothways.ServerConfig(t), settings...)
}

func startNodeWith(t *testing.T, secure *tls.Config, settings ...string) api {
	name := "http-api-port "
	if secure != nil {
		name = "tls-" + name
	}
	var a api
	a.Server = resptest.StartWith(t, func(o *resp.Options) { // It is called again if a port is taken meanwhile.
		l := listen(t)
		a.addr = l.Addr().String()
		testenv.Must(t, l.Close())
		_, port, _ := net.SplitHostPort(a.addr)
		_, err := o.Config.ParseReader("test", strings.NewReader(strings.Join(append(settings, name+port), "\n")))
		testenv.Must(t, err)
		o.Users, err = auth.ConfiguredUsers(o.Config, o.Table)
		testenv.Must(t, err)
		o.TLS = secure
	})
	return a
}

// startBare serves the API as the proxy does, without knowledge of the users. build makes the Server.
func startBare(t *testing.T, build func(httpapi.Options) *httpapi.Server, settings ...string) api {
	node := resptest.Start(t, settings...)
	s := build(httpapi.Options{
		Connect: func(p httpapi.Peer) (net.Conn, error) { return node.Connect(p.Remote) },
		Full:    func() bool { return false }, MemoryMax: 1 << 30, Table: resptest.Table(),
		Log: slog.New(slog.DiscardHandler),
	})
	l := listen(t)
	go s.Serve(l)
	t.Cleanup(s.Close)
	return api{node, l.Addr().String()}
}

// forBoth runs a test on both kinds of servers.
func forBoth(t *testing.T, test func(*testing.T, api), settings ...string) {
	t.Run("node", func(t *testing.T) {
		t.Parallel()
		test(t, startNode(t, settings...))
	})
	t.Run("bare", func(t *testing.T) {
		t.Parallel()
		test(t, startBare(t, httpapi.New, settings...))
	})
}

// client is one HTTP connection, so that a test knows which requests share a session.
type client struct {
	t *testing.T
	net.Conn
	in          *bufio.Reader
	host, token string
}

func (a api) dial(t *testing.T, token string) *client {
	nc, err := bothways.Connect(t, a.addr)
	testenv.Must(t, err)
	return newClient(t, nc, token)
}

func newClient(t *testing.T, nc net.Conn, token string) *client {
	t.Cleanup(func() { _ = nc.Close() })
	testenv.Must(t, nc.SetDeadline(time.Now().Add(patience)))
	return &client{t: t, Conn: nc, in: bufio.NewReader(nc), host: "localhost", token: token}
}

// begin sends a header. request is a method and a path.
func (c *client) begin(request string, length int, headers ...string) {
	headers = append(headers, "Host: "+c.host, fmt.Sprint("Content-Length: ", length))
	if c.token != "" {
		headers = append(headers, "Authorization: Bearer "+c.token)
	}
	_, _ = fmt.Fprintf(c, "%s HTTP/1.1\r\n%s\r\n\r\n", request, strings.Join(headers, "\r\n")) // The response tells.
}

func (c *client) send(request, body string, headers ...string) {
	c.begin(request, len(body), headers...)
	_, _ = io.WriteString(c, body)
}

func (c *client) response() *http.Response {
	c.t.Helper()
	r, err := http.ReadResponse(c.in, nil)
	testenv.Must(c.t, err)
	return r
}

// next checks the status and the body of the next response. In want, ... stands for any text.
func (c *client) next(want string) string {
	c.t.Helper()
	r := c.response()
	body, err := io.ReadAll(r.Body)
	testenv.Must(c.t, err)
	got := fmt.Sprintf("%d %s", r.StatusCode, body)
	if !matches(got, want) {
		c.t.Errorf("got  %.400s\nwant %.400s", got, want)
	}
	return got
}

func matches(got, want string) bool {
	parts := strings.Split(want, "...")
	rest, ok := strings.CutPrefix(got, parts[0])
	for _, part := range parts[1:] {
		var found bool
		_, rest, found = strings.Cut(rest, part)
		ok = ok && found
	}
	return ok && (len(parts) > 1 || rest == "")
}

func (c *client) expect(request, body, want string, headers ...string) string {
	c.t.Helper()
	c.send(request, body, headers...)
	return c.next(want)
}

// script runs lines of the form "METHOD PATH [BODY] => STATUS BODY".
func (c *client) script(lines string, headers ...string) {
	c.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		words := append(strings.SplitN(request, " ", 3), "")
		c.expect(words[0]+" "+words[1], words[2], want, headers...)
	}
}

func do(t *testing.T, c *respclient.Conn, args ...string) string {
	t.Helper()
	v, err := respclient.Check(c.Do(args...))
	testenv.Must(t, err)
	return v.Text()
}
