package certreload

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// Paths name the files, all in PEM.
type Paths struct {
	Cert, Key string // this server's certificate chain and key
	// ClientCert and ClientKey are used for outgoing connections. They default to Cert and Key.
	ClientCert, ClientKey string
	// CA is a file and CADir a directory of trusted CA certificates. Both are optional.
	CA, CADir string
}

// Keys holds parsed certificates. It is immutable.
type Keys struct {
	Server, Client *tls.Certificate    // nil if not configured
	CAs            *x509.CertPool      // nil if not configured
	authorities    []*x509.Certificate // those in CAs
}

const (
	// fileBytesMax bounds one file, since a setting can name an arbitrary one.
	fileBytesMax = 4 << 20
	// authorityFilesMax bounds the files of CADir.
	authorityFilesMax = 1000
)

// Load reads the files.
func (p Paths) Load() (*Keys, error) {
	c, err := p.read()
	if err != nil {
		return nil, err
	}
	return p.parse(c)
}

// contents holds the raw files, to detect changes.
type contents struct {
	cert, key, clientCert, clientKey []byte
	authorities                      [][]byte
}

func (c *contents) equal(o *contents) bool {
	return o != nil && bytes.Equal(c.cert, o.cert) && bytes.Equal(c.key, o.key) && bytes.Equal(c.clientCert, o.clientCert) &&
		bytes.Equal(c.clientKey, o.clientKey) && slices.EqualFunc(c.authorities, o.authorities, bytes.Equal)
}

func (p Paths) read() (*contents, error) {
	c := &contents{}
	for _, f := range []struct {
		path string
		to   *[]byte
	}{{p.Cert, &c.cert}, {p.Key, &c.key}, {p.ClientCert, &c.clientCert}, {p.ClientKey, &c.clientKey}} {
		if f.path == "" {
			continue
		}
		b, err := readFile(f.path)
		if err != nil {
			return nil, err
		}
		*f.to = b
	}
	files, err := p.authorityFiles()
	if err != nil {
		return nil, err
	}
	for _, path := range files {
		b, err := readFile(path)
		if err != nil {
			return nil, err
		}
		c.authorities = append(c.authorities, b)
	}
	return c, nil
}

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > fileBytesMax {
		return nil, fmt.Errorf("%s must be a regular file of at most %d bytes", path, fileBytesMax)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text := textfile.Decode(data)
	if err := textfile.CheckPEM(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func (p Paths) authorityFiles() ([]string, error) {
	var files []string
	if p.CA != "" {
		files = append(files, p.CA)
	}
	if p.CADir == "" {
		return files, nil
	}
	list, err := os.ReadDir(p.CADir)
	if err != nil {
		return nil, err
	}
	for _, e := range list {
		path := filepath.Join(p.CADir, e.Name())
		info, err := os.Stat(path) // Stat follows symbolic links.
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
			continue
		}
		files = append(files, path)
	}
	if len(files) > authorityFilesMax {
		return nil, fmt.Errorf("%s has more than %d files", p.CADir, authorityFilesMax)
	}
	return files, nil
}

func (p Paths) parse(c *contents) (*Keys, error) {
	k := &Keys{}
	var err error
	if p.Cert != "" {
		if k.Server, err = parseKeyPair(p.Cert, p.Key, c.cert, c.key); err != nil {
			return nil, err
		}
		k.Client = k.Server
	}
	if p.ClientCert != "" {
		if k.Client, err = parseKeyPair(p.ClientCert, p.ClientKey, c.clientCert, c.clientKey); err != nil {
			return nil, err
		}
	}
	if p.CA == "" && p.CADir == "" {
		return k, nil
	}
	k.CAs = x509.NewCertPool()
	for i, file := range c.authorities {
		k.authorities = append(k.authorities, parseCertificates(file)...)
		if len(k.authorities) == 0 && i == 0 && p.CA != "" {
			return nil, fmt.Errorf("%s holds no certificate", p.CA)
		}
	}
	for _, ca := range k.authorities {
		k.CAs.AddCert(ca)
	}
	if len(k.authorities) == 0 {
		return nil, fmt.Errorf("%s holds no certificate", p.CADir)
	}
	return k, nil
}

// parseCertificates skips what x509.CertPool.AppendCertsFromPEM skips.
func parseCertificates(file []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" && len(block.Headers) == 0 {
			all = append(all, c)
		}
	}
	return all
}

func parseKeyPair(certFile, keyFile string, cert, key []byte) (*tls.Certificate, error) {
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, fmt.Errorf("%s is protected by a password: encrypted keys are not supported; decrypt it into a file that only"+
			" this process can read (openssl pkey)", keyFile)
	}
	c, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", certFile, keyFile, err)
	}
	return &c, nil
}
