// Package talk connects tests to a server, be it Redoubt or Redis, and sends it commands.
package talk

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Dial connects to a server. The connection is closed when the test ends.
func Dial(t *testing.T, addr string) *respclient.Conn {
	t.Helper()
	c, err := respclient.Dial(addr)
	testenv.Must(t, err)
	c.Timeout = testcluster.AwaitTimeout
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// MustDo sends a command and returns the reply, which may be an error reply. An I/O error fails the test.
func MustDo(t *testing.T, c *respclient.Conn, args ...string) respclient.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return v
}

// SendAll pipelines commands that must all succeed.
func SendAll(t *testing.T, c *respclient.Conn, calls ...[]string) {
	t.Helper()
	for i, v := range Pipeline(t, c, calls) {
		if v.IsError() {
			t.Fatalf("%.100q: %s", calls[i], v.Str)
		}
	}
}

// Pipeline sends commands at once and returns their replies.
func Pipeline(t *testing.T, c *respclient.Conn, batch [][]string) []respclient.Value {
	t.Helper()
	var buf []byte
	for _, args := range batch {
		buf = respclient.AppendCommand(buf, args...)
	}
	testenv.Must(t, c.SendRaw(buf))
	out := make([]respclient.Value, len(batch))
	for i := range out {
		var err error
		if out[i], err = c.Receive(); err != nil {
			t.Fatalf("%.300q: %v", batch[i], err)
		}
	}
	return out
}

// FlatText returns the scalars of a reply, separated by spaces.
func FlatText(v respclient.Value) string {
	if v.IsNull() {
		return "nil"
	}
	words := strings.Fields(v.Text())
	for _, e := range v.Elems {
		words = append(words, FlatText(e))
	}
	return strings.Join(words, " ")
}

// Atoi parses a number, or fails the test.
func Atoi(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	testenv.Must(t, err)
	return n
}

// SplitAddr returns the host and the port of an address.
func SplitAddr(t testing.TB, addr string) (host, port string) {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	testenv.Must(t, err)
	return host, port
}

// Answers reports whether a server replies to PING.
func Answers(addr string) bool {
	_, err := testcluster.Ask(addr, "PING")
	return err == nil
}

// AwaitBlocked waits until a client is blocked.
func AwaitBlocked(t *testing.T, addr string) {
	t.Helper()
	c := Dial(t, addr)
	defer c.Close()
	testcluster.Await(t, "a client is blocked", func() bool {
		return strings.Contains(MustDo(t, c, "INFO", "clients").Str, "blocked_clients:1")
	})
}
