// Package testcert creates TLS certificates for tests. Its functions must be called on the test's goroutine.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Cert is a certificate with its private key.
type Cert struct {
	tls.Certificate
	t testing.TB
}

// SelfSigned returns a certificate that can also serve as an authority.
func SelfSigned(t testing.TB, name string, life time.Duration) *Cert {
	t.Helper()
	return create(t, nil, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(life), IsCA: true, BasicConstraintsValid: true,
	})
}

// Issue signs a certificate for a server or client with the given host name and addresses.
func (c *Cert) Issue(name string, ips ...net.IP) *Cert {
	c.t.Helper()
	return create(c.t, c, c.template([]string{name}, ips))
}

// IssueFor is Issue for several host names.
func (c *Cert) IssueFor(names ...string) *Cert {
	c.t.Helper()
	return create(c.t, c, c.template(names, nil))
}

// IssueForClient signs a certificate that no server can use.
func (c *Cert) IssueForClient(name string) *Cert {
	c.t.Helper()
	template := c.template([]string{name}, nil)
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	return create(c.t, c, template)
}

// IssueLasting is Issue for a certificate whose whole lifetime begins now.
func (c *Cert) IssueLasting(life time.Duration, name string, ips ...net.IP) *Cert {
	c.t.Helper()
	template := c.template([]string{name}, ips)
	template.NotBefore = time.Now()
	template.NotAfter = template.NotBefore.Add(life)
	return create(c.t, c, template)
}

// IssueWithURIs is Issue for a certificate that also has URIs, exactly as they are spelled.
func (c *Cert) IssueWithURIs(name string, uris ...string) *Cert {
	c.t.Helper()
	template := c.template([]string{name}, nil)
	for _, uri := range uris {
		template.URIs = append(template.URIs, &url.URL{Opaque: uri})
	}
	return create(c.t, c, template)
}

func (c *Cert) template(names []string, ips []net.IP) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: names[0]}, NotAfter: c.Leaf.NotAfter, DNSNames: names, IPAddresses: ips,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
}

func create(t testing.TB, ca *Cert, template *x509.Certificate) *Cert {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testenv.Must(t, err)
	parent, signer := template, any(key)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
	}
	if template.NotBefore.IsZero() {
		template.NotBefore = time.Now().Add(-time.Hour)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	testenv.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	testenv.Must(t, err)
	return &Cert{tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, t}
}

// Pool returns a pool that trusts only this certificate.
func (c *Cert) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.Leaf)
	return pool
}

// Write saves the certificate and its key as PEM files, and returns their paths.
func (c *Cert) Write(certFile, keyFile string) (cert, key string) {
	c.t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	testenv.Must(c.t, err)
	return testenv.WriteFile(c.t, certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})),
		testenv.WriteFile(c.t, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}
