package security

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestCertificatesReplaced runs three nodes with mutual TLS and certificates from redoubt cert. It rotates all
// certificates, including the CA, without a restart.
func TestCertificatesReplaced(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := func(parts ...string) string { return filepath.Join(append([]string{dir}, parts...)...) }
	operator.Cert(t, "ca", "--dir", at("tls"))
	operator.Cert(t, "client", "app", "--dir", at("tls"))
	c := testcluster.New(t, testcluster.Options{})
	tlsAddr, webAddr := make(map[*testcluster.Node]string), make(map[*testcluster.Node]string)
	for i := range 3 {
		n := c.Add()
		operator.Cert(t, "node", n.ID, "--host", "127.0.0.1", "--dir", at("tls"))
		tlsAddr[n] = testcluster.FreeAddr(t)
		webAddr[n] = testcluster.FreeAddr(t)
		_, port := talk.SplitAddr(t, tlsAddr[n])
		_, webPort := talk.SplitAddr(t, webAddr[n])
		n.Flags = append(testnode.TLSFlags(at("tls", "ca.crt"), at("tls", n.ID+".crt"), at("tls", n.ID+".key")), "--node-tls", "--tls-port", port,
			"--http-port", webPort, "--http-tls")
		if i == 0 {
			n.Flags = append(n.Flags, "--bootstrap")
		} else {
			n.Flags = append(n.Flags, "--join", tlsAddr[c.Nodes[0]])
		}
		n.Launch()
	}
	c.AwaitVoters(3)
	lead := c.Leader()
	lead.Do("SET", "k", "v")
	asked := func(dir string) (string, error) {
		return operator.RedisCLITLS(tlsAddr[lead], at(dir, "ca.crt"), at(dir, "app.crt"), at(dir, "app.key"))
	}
	if out, err := asked("tls"); err != nil || out != "v" {
		t.Fatalf("redis-cli --tls: %q, %v", out, err)
	}
	testenv.Contains(t, lead.Do("INFO", "tls").Str, "tls_certificate_days_left:", "use=server,days_left=", "use=ca,days_left=")
	testenv.Contains(t, operator.MustCluster(t, lead, "status"), "DAYS LEFT")
	if who := issuer(t, webAddr[lead]); who == "Next CA" {
		t.Fatalf("the certificate of the HTTP port is by %q", who)
	}
	old := talk.DialTLS(t, tlsAddr[lead], at("tls"))

	t.Log("a broken file changes nothing, and the log says so")
	key := testenv.ReadFile(t, at("tls", lead.ID+".key"))
	replaceFile(t, []byte("nonsense"), at("tls", lead.ID+".key"))
	c.Await("the log complains", func() bool {
		if out, err := asked("tls"); err != nil || out != "v" {
			t.Fatalf("redis-cli --tls: %q, %v", out, err)
		}
		return strings.Contains(lead.Log(), "THE NEW TLS FILES ARE INVALID")
	})
	replaceFile(t, key, at("tls", lead.ID+".key"))

	t.Log("another authority: first it is trusted beside the old one, then it signs")
	operator.Cert(t, "ca", "--dir", at("next"), "--name", "Next CA")
	operator.Cert(t, "client", "app", "--dir", at("next"))
	both := append(testenv.ReadFile(t, at("tls", "ca.crt")), testenv.ReadFile(t, at("next", "ca.crt"))...)
	replaceFile(t, both, at("tls", "ca.crt"))
	for _, n := range c.Nodes {
		c.Await(n.ID+" trusts the next authority", func() bool {
			_, err := operator.RedisCLITLS(tlsAddr[n], at("tls", "ca.crt"), at("next", "app.crt"), at("next", "app.key"))
			return err == nil
		})
	}
	for _, n := range c.Nodes {
		operator.Cert(t, "node", n.ID, "--host", "127.0.0.1", "--dir", at("next"))
		for _, end := range []string{".crt", ".key"} {
			replaceFile(t, testenv.ReadFile(t, at("next", n.ID+end)), at("tls", n.ID+end))
		}
	}
	c.Await("new connections see the new certificate", func() bool {
		out, err := asked("next")
		return err == nil && out == "v"
	})
	if who := issuer(t, webAddr[lead]); who != "Next CA" {
		t.Errorf("the certificate of the HTTP port is still by %q", who)
	}
	if v, err := old.Do("GET", "k"); err != nil || v.Str != "v" {
		t.Errorf("the connection from before: %v, %v", v, err)
	}

	t.Log("nodes meet again under the new certificates")
	down := c.Followers()[0]
	down.Term()
	lead.Do("SET", "k", "w")
	down.Restart()
	c.AwaitVoters(3)
	testnode.AwaitFollower(c, down, lead)

	t.Log("CONFIG SET takes files that are good, and no others")
	if _, err := lead.Try("CONFIG", "SET", "tls-cert-file", at("next", "app.key")); err == nil {
		t.Error("a key was taken for a certificate")
	}
	lead.Do("CONFIG", "SET", "tls-cert-file", at("next", lead.ID+".crt"), "tls-key-file", at("next", lead.ID+".key"), "tls-protocols", "TLSv1.3")
	if _, err := tls.Dial("tcp", tlsAddr[lead], &tls.Config{MaxVersion: tls.VersionTLS12, InsecureSkipVerify: true}); err == nil {
		t.Error("TLS 1.2 was spoken after tls-protocols TLSv1.3")
	}
}

// issuer returns the issuer's name in the certificate that addr presents.
func issuer(t *testing.T, addr string) string {
	t.Helper()
	conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
	testenv.Must(t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].Issuer.CommonName
}

// replaceFile replaces a file atomically.
func replaceFile(t *testing.T, b []byte, path string) {
	t.Helper()
	testenv.Must(t, os.WriteFile(path+".new", b, 0o600))
	testenv.Must(t, os.Rename(path+".new", path))
}

// TestTLSClientsGetTLSPorts runs two shards whose nodes have both kinds of port.
func TestTLSClientsGetTLSPorts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := testcert.SelfSigned(t, "node", time.Hour).Write(filepath.Join(dir, "crt"), filepath.Join(dir, "key"))
	tlsAddr := map[*testcluster.Node]string{}
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1, Prepare: func(n *testcluster.Node) {
		tlsAddr[n] = testcluster.FreeAddr(t)
		_, port := talk.SplitAddr(t, tlsAddr[n])
		n.Flags = append(n.Flags, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	}})
	asked, owner := s.Owner("b").Nodes[0], s.Owner("a").Nodes[0]
	nc, err := tls.Dial("tcp", tlsAddr[asked], &tls.Config{InsecureSkipVerify: true})
	testenv.Must(t, err)
	secure := respclient.NewConn(nc)
	defer secure.Close()
	for c, want := range map[*respclient.Conn]string{secure: tlsAddr[owner], talk.Dial(t, asked.RespAddr): owner.RespAddr} {
		_, port := talk.SplitAddr(t, want)
		testenv.Contains(t, talk.MustDo(t, c, "GET", "a").Str, want)
		testenv.Contains(t, talk.MustDo(t, c, "CLUSTER", "NODES").Str, want)
		testenv.Contains(t, fmt.Sprint(talk.MustDo(t, c, "CLUSTER", "SLOTS")), port)
		testenv.Contains(t, fmt.Sprint(talk.MustDo(t, c, "CLUSTER", "SHARDS")), "tls-port", port)
	}
	redirects := func(port string) {
		testcluster.Await(t, "TLS clients are sent to port "+port, func() bool {
			return strings.HasSuffix(talk.MustDo(t, secure, "GET", "a").Str, ":"+port)
		})
	}
	owner.Do("CONFIG", "SET", "cluster-announce-tls-port", "7001")
	redirects("7001")
	owner.Kill9()
	owner.Restart("--cluster-announce-tls-port", "7002")
	redirects("7002")
}
