// Package certgen creates a certificate authority and issues certificates. It works only on local files and never
// overwrites one.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package certgen

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"
)

// Options say where a certificate is written and what it is valid for.
type Options struct {
	Dir   string
	Days  int
	CA    string   // path of the CA certificate; its key is in the same directory
	Hosts []string // subject alternative names of a node certificate
	// NeedsAllDays makes Issue refuse a CA that ends before Days have passed. Otherwise the certificate ends with its CA.
	NeedsAllDays bool
}

func (o *Options) validity() (time.Duration, error) {
	if o.Days < 1 || o.Days > 36500 {
		return 0, errors.New("--days takes a number from 1 to 36500")
	}
	return time.Duration(o.Days) * 24 * time.Hour, nil
}

// CreateCA writes ca.crt and ca.key, and prints their paths to w.
func (o *Options) CreateCA(w io.Writer, name string) error {
	life, err := o.validity()
	if err != nil {
		return err
	}
	key, err := generateKey()
	if err != nil {
		return err
	}
	ca, err := newAuthority(name, key, life)
	if err != nil {
		return err
	}
	return ca.write(w, o.Dir, "ca")
}

// Issue writes the certificate and key of a node or a client, and prints their paths to w.
func (o *Options) Issue(w io.Writer, name string, node bool) error {
	life, err := o.validity()
	if err != nil {
		return err
	}
	if name != filepath.Base(name) || name == "." || name == "ca" {
		return fmt.Errorf("%q is not a valid file name", name)
	}
	ca, err := readAuthority(cmp.Or(o.CA, filepath.Join(o.Dir, "ca.crt")))
	if err != nil {
		return fmt.Errorf("%w (create a CA with redoubt cert ca)", err)
	}
	if left := time.Until(ca.cert.NotAfter); o.NeedsAllDays && left.Round(24*time.Hour) < life {
		return fmt.Errorf("the CA ends on %s, so a certificate cannot last for %d days; leave out --days, or create a new CA",
			ca.cert.NotAfter.UTC().Format(time.DateOnly), o.Days)
	}
	key, err := generateKey()
	if err != nil {
		return err
	}
	c, err := ca.issue(name, key, o.Hosts, node, life)
	if err != nil {
		return err
	}
	return c.write(w, o.Dir, name)
}
