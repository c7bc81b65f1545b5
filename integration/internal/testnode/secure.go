package testnode

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Secure is a TLS-only node that requires client certificates and the password "secret".
type Secure struct {
	*respclient.Conn
	Cluster *testcluster.Cluster
	Dir     string // holds the certificates
	Addr    string
}

// Files returns the TLS flags for the named certificate. They work for redis-server too.
func (s *Secure) Files(name string) []string {
	return TLSFlags(s.File("ca.crt"), s.File(name+".crt"), s.File(name+".key"))
}

// File returns the path of a certificate or key.
func (s *Secure) File(name string) string { return filepath.Join(s.Dir, name) }

// StartSecure creates certificates, starts a node with them, and logs in.
func StartSecure(t *testing.T) *Secure {
	s := &Secure{Dir: t.TempDir(), Addr: testcluster.FreeAddr(t)}
	operator.Cert(t, "ca", "--dir", s.Dir)
	operator.Cert(t, "client", "app", "--dir", s.Dir)
	operator.Cert(t, "node", "n1", "--host", "127.0.0.1", "--dir", s.Dir)
	_, port := talk.SplitAddr(t, s.Addr)
	s.Cluster = testcluster.New(t, testcluster.Options{Password: "secret", Unchecked: true}) // the checks do not use TLS
	n := s.Cluster.Add()
	n.Flags = append(s.Files("n1"), "--port", "0", "--tls-port", port, "--bootstrap")
	n.Launch()
	s.Cluster.Await("the node serves", func() bool { return strings.Contains(n.Log(), "ready to accept connections") })
	s.Conn = talk.DialTLS(t, s.Addr, s.Dir)
	talk.SendAll(t, s.Conn, []string{"AUTH", "secret"})
	s.Cluster.Await("the node leads", func() bool {
		v, err := s.Do("SET", "k", "v")
		return err == nil && !v.IsError()
	})
	return s
}

// TLSFlags returns the flags that name a CA, a certificate and its key.
func TLSFlags(ca, cert, key string) []string {
	return []string{"--tls-ca-cert-file", ca, "--tls-cert-file", cert, "--tls-key-file", key}
}
