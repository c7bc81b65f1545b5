package integration

import (
	"net"
	"os/exec"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func lookPath(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Fatalf("%s is needed: scripts/test-deps.sh installs it", program)
	}
	return path
}

func splitAddr(t testing.TB, addr string) (host, port string) {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	testenv.Must(t, err)
	return host, port
}

func atoi(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	testenv.Must(t, err)
	return n
}

// dial connects to a server. The connection is closed when the test ends.
func dial(t *testing.T, addr string) *respclient.Conn {
	t.Helper()
	c, err := respclient.Dial(addr)
	testenv.Must(t, err)
	c.Timeout = testcluster.AwaitTimeout
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// mustDo sends a command and returns the reply, which may be an error reply. An I/O error fails the test.
func mustDo(t *testing.T, c *respclient.Conn, args ...string) respclient.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return v
}

// sendAll pipelines commands that must all succeed.
func sendAll(t *testing.T, c *respclient.Conn, calls ...[]string) {
	t.Helper()
	for i, v := range pipeline(t, c, calls) {
		if v.IsError() {
			t.Fatalf("%.100q: %s", calls[i], v.Str)
		}
	}
}

// pipeline sends commands at once and returns their replies.
func pipeline(t *testing.T, c *respclient.Conn, batch [][]string) []respclient.Value {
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
