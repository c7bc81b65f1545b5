// Package bothways runs a test once with plain clients and once with TLS. Its functions follow the way of the test
// that they are given, so shared helpers can use them. Outside of Run, that way is plain.
package bothways

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const secureName = "over-TLS"

// Run runs the two subtests.
func Run(t *testing.T, test func(*testing.T)) {
	t.Run("plain", test)
	t.Run(secureName, test)
}

// RunParallel is Run for a test that calls Parallel.
func RunParallel(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	Run(t, test)
}

// Secure reports whether the test's clients use TLS.
func Secure(t *testing.T) bool { return strings.Contains(t.Name(), "/"+secureName) }

// ServerConfig returns a server's configuration, or nil for a plain test.
func ServerConfig(t *testing.T) *tls.Config {
	if !Secure(t) {
		return nil
	}
	return &tls.Config{Certificates: []tls.Certificate{testcert.SelfSigned(t, "server", time.Hour).Certificate}}
}

// ServerFlags returns the named flags with the files of a certificate and its key, or nil for a plain test.
func ServerFlags(t *testing.T, certFlag, keyFlag string) []string {
	if !Secure(t) {
		return nil
	}
	dir := t.TempDir()
	cert, key := testcert.SelfSigned(t, "server", time.Hour).Write(filepath.Join(dir, "crt"), filepath.Join(dir, "key"))
	return []string{certFlag, cert, keyFlag, key}
}

var twins sync.Map

// Twin sends TLS clients of a plain address to another one, until the test ends.
func Twin(t *testing.T, plain, secure string) {
	twins.Store(plain, secure)
	t.Cleanup(func() { twins.CompareAndDelete(plain, secure) })
}

// Conn is a client's connection. With TLS, CloseWrite sends only the closing alert, and leaves the socket open.
type Conn interface {
	net.Conn
	CloseWrite() error
}

// Connect connects to an address or its twin.
func Connect(t *testing.T, addr string) (Conn, error) {
	if twin, ok := twins.Load(addr); ok && Secure(t) {
		addr = twin.(string)
	}
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	if Secure(t) {
		_ = nc.SetReadDeadline(time.Now().Add(time.Minute)) // The first write waits for the handshake.
		return tls.Client(nc, &tls.Config{InsecureSkipVerify: true}), nil
	}
	return nc.(*net.TCPConn), nil
}

// Dial is Connect for a connection that must succeed, and is closed with the test.
func Dial(t *testing.T, addr string) Conn {
	t.Helper()
	c, err := Connect(t, addr)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Reset ends a connection abruptly.
func Reset(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	_ = c.(*net.TCPConn).SetLinger(0)
	_ = c.Close()
}
