package talk

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// DialEitherWay connects with TLS if the test's clients use it, and otherwise without.
func DialEitherWay(t *testing.T, addr string) *respclient.Conn {
	if !bothways.Secure(t) {
		return Dial(t, addr)
	}
	c := respclient.NewConn(bothways.Dial(t, addr))
	c.Timeout = testcluster.AwaitTimeout
	return c
}

// RawTimeout limits the life of a connection of DialRaw.
const RawTimeout = 20 * time.Second

// DialRaw returns a bare connection to a node. It is closed when the test ends.
func DialRaw(t *testing.T, n *testcluster.Node) net.Conn {
	t.Helper()
	c, err := bothways.Connect(t, n.RespAddr)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(RawTimeout))
	return c
}

// DialTLS connects with the client certificate in dir. The connection is closed when the test ends.
func DialTLS(t *testing.T, addr, dir string) *respclient.Conn {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "app.crt"), filepath.Join(dir, "app.key"))
	testenv.Must(t, err)
	conf := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	conf.RootCAs.AppendCertsFromPEM(testenv.ReadFile(t, filepath.Join(dir, "ca.crt")))
	nc, err := tls.DialWithDialer(&net.Dialer{Timeout: testcluster.AwaitTimeout}, "tcp", addr, conf)
	testenv.Must(t, err)
	conn := respclient.NewConn(nc)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// DialHTTP returns a client of the HTTP API. It is closed when the test ends.
func DialHTTP(t *testing.T, addr, token string) *httpcall.Client {
	c := &httpcall.Client{Addr: addr, Token: token, Timeout: testcluster.AwaitTimeout}
	t.Cleanup(c.Close)
	return c
}
