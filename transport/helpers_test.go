package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	methodEcho  = 1 // fast
	methodSlow  = 2 // goroutine, echoes
	methodFail  = 3
	methodBlock = 4 // blocks until node.unblock
)

// node is a Transport with an identity, a log that tests can read, and the handlers above.
type node struct {
	*Transport
	log     *testenv.Output
	entered chan struct{} // receives a value when a call of methodBlock starts
	unblock func()        // ends all calls of methodBlock
}

func startNode(t testing.TB, id string, tweak ...func(*Config)) *node {
	t.Helper()
	release, unblock := context.WithCancel(context.Background())
	n := &node{log: &testenv.Output{}, entered: make(chan struct{}, 1<<16), unblock: unblock}
	cfg := Config{
		Listen: "127.0.0.1:0",
		Secret: []byte("correct horse"),
		// Megabytes take long under the race detector on a busy machine.
		CallTimeout: testTimeout, HandshakeTimeout: testTimeout,
		Self:   func() Identity { return Identity{ClusterID: "c1", NodeID: id, Instance: "i-" + id} },
		Logger: slog.New(slog.NewTextHandler(n.log, nil)),
	}
	for _, f := range tweak {
		f(&cfg)
	}
	tr, err := Listen(cfg)
	testenv.Must(t, err)
	n.Transport = tr
	tr.HandleFast(methodEcho, func(_ Identity, req, dst []byte) ([]byte, error) {
		if string(req) == "fail" {
			return nil, errors.New("fast no")
		}
		return append(dst, req...), nil
	})
	tr.Handle(methodSlow, func(_ Identity, req []byte) ([]byte, error) { return req, nil })
	tr.Handle(methodFail, func(peer Identity, _ []byte) ([]byte, error) { return nil, errors.New("no, " + peer.NodeID) })
	tr.Handle(methodBlock, func(Identity, []byte) ([]byte, error) {
		n.entered <- struct{}{}
		<-release.Done()
		return nil, nil
	})
	t.Cleanup(func() {
		n.unblock()
		if err := tr.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// offlineTransport returns a transport without a socket, for use in a synctest bubble.
func offlineTransport(t *testing.T, ln net.Listener) *Transport {
	cfg, err := Config{Self: func() Identity { return Identity{} }}.withDefaults()
	testenv.Must(t, err)
	return newTransport(cfg, ln, "x")
}

func (n *node) mustEcho(t *testing.T, addr, text string) {
	t.Helper()
	_, err := n.echo(addr, text)
	testenv.Must(t, err)
}

func (n *node) echo(addr, text string) (Identity, error) {
	resp, peer, err := n.call(Target{Addr: addr}, methodEcho, []byte(text))
	if err == nil && string(resp) != text {
		err = errors.New("wrong answer " + string(resp))
	}
	return peer, err
}

// conns counts n's inbound connections before and after authentication.
func (n *node) conns() (pending, inbound int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pending.Len(), n.members.inbound
}

// testTimeout bounds the wait for an event that must happen, even on a busy machine.
const testTimeout = 30 * time.Second

// wantErr checks the sentinel and, where given, a piece of the text.
func wantErr(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %v with %q", err, want, text)
	}
}

func noSecret(c *Config)                  { c.Secret = nil }
func secret(s string) func(*Config)       { return func(c *Config) { c.Secret = []byte(s) } }
func withTLS(tc *TLSConfig) func(*Config) { return func(c *Config) { c.TLS = tc } }
func shortHandshake(c *Config)            { c.HandshakeTimeout = 50 * time.Millisecond }
func verify(err error) func(*Config) {
	return func(c *Config) { c.Verify = func(Identity) error { return err } }
}

// reusablePort picks a port that stays free after the node is closed.
func reusablePort(t *testing.T) func(*Config) {
	return func(c *Config) { c.Listen = testport.Addr(t) }
}

func callsMax(n int) func(*Config) { return func(c *Config) { c.CallsMax = n } }
func rawDial(t *testing.T, n *node) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", n.Addr())
	testenv.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	return c
}

// readAll reads until the other side closes, gracefully or not.
func readAll(t *testing.T, c net.Conn) []byte {
	t.Helper()
	b, err := io.ReadAll(c)
	if isTimeout(err) {
		t.Fatal("the connection was not closed")
	}
	return b
}

// call sends a request and waits for the result.
func (n *node) call(to Target, method byte, req []byte) (resp []byte, peer Identity, err error) {
	done := make(chan struct{})
	n.Go(to, method, req, time.Time{}, func(b []byte, from Identity, failure error) {
		resp, peer, err = slices.Clone(b), from, failure
		close(done)
	})
	<-done
	return resp, peer, err
}
