package fault

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A secured cluster has the settings of docs/operate/BY_HAND.md: TLS on every port, and a password. The password of
// the default user keeps changing during a run, so the nodes, the tools and the harness have a user of their own.

const (
	// FirstPassword is the requirepass with which a secured cluster begins.
	FirstPassword = "correct-horse"
	// The user staff has both secrets of rotateSecret, and staffPassword for the tools.
	staffUser, staffPassword = "staff", "an-operators-password"
	// AppUser and AppPassword are the ACL user of a secured cluster's workloads.
	AppUser, AppPassword = "app", "an-applications-password"
)

func (s *Shards) certFile() string { return filepath.Join(s.o.Dir, "node.crt") }
func (s *Shards) keyFile() string  { return filepath.Join(s.o.Dir, "node.key") }

func (s *Shards) aclFile() string { return filepath.Join(s.o.Dir, "users.acl") }

// writeUsers declares the user staff, so that an empty node knows it too.
func (s *Shards) writeUsers() error {
	line := fmt.Sprintf("user %s on >%s #%x #%x ~* &* +@all\n",
		staffUser, staffPassword, sha256.Sum256([]byte(secret)), sha256.Sum256([]byte(nextSecret)))
	return os.WriteFile(s.aclFile(), []byte(line), 0o600)
}

// ConfigurePassword sets the requirepass of each node that starts from now on. "" stands for none.
func (s *Shards) ConfigurePassword(password string) { s.password.Store(&password) }

// ConfiguredPassword returns that requirepass.
func (s *Shards) ConfiguredPassword() string {
	if password := s.password.Load(); password != nil {
		return *password
	}
	return FirstPassword
}

// makeCertificate writes one for all nodes, because faults pass addresses from one to another. It is its own authority.
func (s *Shards) makeCertificate() error {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "chaos"}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for host := range 256 {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(fmt.Sprint(subnet, ".", host)))
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	s.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	s.tls.RootCAs.AppendCertsFromPEM(certPEM)
	return errors.Join(certErr, keyErr, os.WriteFile(s.certFile(), certPEM, 0o600), os.WriteFile(s.keyFile(), keyPEM, 0o600))
}

// portFlags returns the flags of a node's ports for clients, and of what guards its ports.
func (n *Node) portFlags() []string {
	s := n.c.shards
	flags, prefix := []string{"--resp-addr", n.RespAddr, "--protected-mode", "no"}, "--"
	if n.c.o.Secured {
		host, port, _ := net.SplitHostPort(n.RespAddr)
		prefix = "--tls-"
		flags = []string{
			"--bind", host, "--port", "0", "--tls-port", port, "--node-tls", "yes",
			"--requirepass", s.ConfiguredPassword(), "--aclfile", s.aclFile(), "--masteruser", staffUser,
			"--tls-cert-file", s.certFile(), "--tls-key-file", s.keyFile(), "--tls-ca-cert-file", s.certFile(), "--tls-auth-clients", "no",
		}
	}
	if n.c.o.Standalone {
		_, standalone, _ := net.SplitHostPort(s.StandaloneAddr(n.RespAddr))
		_, web, _ := net.SplitHostPort(s.HTTPAPIAddr(n.RespAddr))
		flags = append(flags, prefix+"standalone-port", standalone, prefix+"http-api-port", web)
	}
	return flags
}

// ToolFlags returns the flags with which a tool or the proxy gets into the nodes.
func (s *Shards) ToolFlags() []string {
	if !s.o.Secured {
		return nil
	}
	return []string{"--tls", "--cacert", s.certFile(), "--user", staffUser, "--password", staffPassword}
}

// addAppUser creates the user once, so the cluster has to bring it to every later node and through every recovery.
func (c *Cluster) addAppUser(ctx context.Context) error {
	return retry(ctx, AwaitTimeout, "the workloads have a user", func() error {
		return c.doAnywhere(ctx, adminTimeout, "ACL", "SETUSER", AppUser, "on", ">"+AppPassword, "~*", "&*", "+@all",
			"-acl", "-config", "-flushall", "-shutdown")
	})
}

// Dial connects to one of a node's ports for clients, and does not log in.
func (s *Shards) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.o.Secured {
		return (&tls.Dialer{Config: s.tls}).DialContext(ctx, "tcp", addr)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// connect returns a connection with all permissions.
func (n *Node) connect(limit time.Duration) (net.Conn, error) {
	if !n.c.o.Secured {
		return net.DialTimeout("tcp", n.RespAddr, min(limit, time.Second))
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(limit, pollTimeout))
	defer cancel()
	nc, err := n.c.shards.Dial(ctx, n.RespAddr)
	if err != nil {
		return nil, err
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = limit
	if _, err := respclient.Check(conn.Do("AUTH", staffUser, staffPassword)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return nc, nil
}
