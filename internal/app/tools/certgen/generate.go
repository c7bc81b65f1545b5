package certgen

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// certificate is a certificate with its private key.
type certificate struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// clockSlack backdates certificates, because other machines' clocks may be behind.
const clockSlack = time.Hour

func generateKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// newCertificate signs the template for a key with ca. If ca is nil the certificate is self-signed.
func newCertificate(template *x509.Certificate, key crypto.Signer, ca *certificate, life time.Duration) (*certificate, error) {
	now := time.Now()
	template.NotBefore, template.NotAfter = now.Add(-clockSlack), now.Add(life)
	if ca == nil {
		ca = &certificate{template, key}
	} else if template.NotAfter.After(ca.cert.NotAfter) {
		template.NotAfter = ca.cert.NotAfter // A certificate is useless once its CA has expired.
	}
	// CreateCertificate picks a random serial number.
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, key.Public(), ca.key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &certificate{cert, key}, err
}

func newAuthority(name string, key crypto.Signer, life time.Duration) (*certificate, error) {
	return newCertificate(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, key, nil, life)
}

// readAuthority reads ca.crt and the key beside it.
func readAuthority(file string) (*certificate, error) {
	keys, err := certreload.Paths{Cert: file, Key: strings.TrimSuffix(file, filepath.Ext(file)) + ".key"}.Load()
	if err != nil {
		return nil, err
	}
	if !keys.Server.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", file)
	}
	if !keys.Server.Leaf.NotAfter.After(time.Now()) {
		return nil, fmt.Errorf("%s has expired", file)
	}
	signer, ok := keys.Server.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("the key of %s cannot be used for signing", file)
	}
	return &certificate{keys.Server.Leaf, signer}, nil
}

// issue makes a certificate for a client, or for a node that others reach at hosts.
func (c *certificate) issue(name string, key crypto.Signer, hosts []string, node bool, life time.Duration) (*certificate, error) {
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if node { // A node acts as both client and server.
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, h := range hosts {
		switch ip := net.ParseIP(h); {
		case ip != nil:
			t.IPAddresses = append(t.IPAddresses, ip)
		case h == "" || strings.ContainsAny(h, ":/ "):
			return nil, fmt.Errorf("--host takes an address or a host name without a port, not %q", h)
		default:
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	return newCertificate(t, key, c, life)
}

// write creates both NAME.key and NAME.crt, or neither.
func (c *certificate) write(w io.Writer, dir, name string) error {
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	key, cert := filepath.Join(dir, name+".key"), filepath.Join(dir, name+".crt")
	if err := writeNew(key, "PRIVATE KEY", der, 0o600); err != nil {
		return err
	}
	if err := writeNew(cert, "CERTIFICATE", c.cert.Raw, 0o644); err != nil {
		return errors.Join(err, os.Remove(key))
	}
	_, err = fmt.Fprintf(w, "%s and %s, valid until %s\n", cert, key, c.cert.NotAfter.UTC().Format(time.DateOnly))
	return err
}

// writeNew writes a PEM file and fails if it already exists.
func writeNew(path, kind string, der []byte, mode os.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists and will not be overwritten", path)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(pem.Encode(f, &pem.Block{Type: kind, Bytes: der}), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
