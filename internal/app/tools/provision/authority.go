package provision

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/tools/certgen"
)

// The authority changes in three steps, and every machine must have one step before any gets the next:
//
//	init --new-authority     ca.crt has the new authority, which signs, and then the former    install --authority
//	init --renew             the new authority signs the nodes' certificates                   install --renew
//	init --drop-authority    ca.crt has only the new authority                                 install --authority
//
// The folder has former-ca.crt from the first step to the last.

// certificates returns the blocks of a PEM file, each in one spelling.
func certificates(text string) (all []string) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, string(pem.EncodeToMemory(block)))
	}
	return all
}

func shareAuthority(a, b string) bool {
	return slices.ContainsFunc(certificates(a), func(c string) bool { return slices.Contains(certificates(b), c) })
}

// signAuthority returns the content of ca.crt for the folder's key.
func (o *Init) signAuthority(f folder) ([]byte, error) {
	key, err := f.ensure(caKey, certgen.NewKey)
	if err != nil {
		return nil, err
	}
	signer := certgen.Options{Days: o.CADays}
	cert, err := signer.SignCA("Redoubt CA", []byte(key))
	if err != nil || f.lacks(formerCA) {
		return cert, err
	}
	former, err := readTidy(f.path(formerCA))
	return append(cert, former...), err
}

// addAuthority does nothing if the change has begun already, so that it can be repeated.
func (o *Init) addAuthority(f folder) error {
	current, err := readTidy(f.path(caCert))
	if err != nil {
		return err
	}
	former, err := f.ensure(formerCA, func() ([]byte, error) { return []byte(current), nil })
	if err != nil || former != current {
		return err
	}
	if _, err := f.replace(caKey, certgen.NewKey); err != nil {
		return err
	}
	_, err = f.replace(caCert, func() ([]byte, error) { return o.signAuthority(f) })
	return err
}

// dropAuthority refuses while the folder has a certificate that needs the former authority.
func dropAuthority(f folder, p *plan) error {
	text, err := readTidy(f.path(caCert))
	if err != nil {
		return err
	}
	all := certificates(text)
	if len(all) == 0 {
		return fmt.Errorf("%s is damaged", f.path(caCert))
	}
	for _, host := range p.Hosts {
		cert, err := readTidy(f.path("tls/" + host + ".crt"))
		if err != nil {
			return err
		}
		if !vouchesFor(all[0], cert) {
			return fmt.Errorf(`the certificate of %s needs the former authority; run "redoubt init --renew" first`, host)
		}
	}
	if err := f.write(caCert, all[0]); err != nil {
		return err
	}
	return os.RemoveAll(f.path(formerCA))
}

// vouchesFor reports whether one of the authorities has signed a certificate, even if that has expired since.
func vouchesFor(authorities, cert string) bool {
	leaf := parseCertificate(cert)
	return leaf != nil && slices.ContainsFunc(certificates(authorities), func(text string) bool {
		authority := parseCertificate(text)
		return authority != nil && leaf.CheckSignatureFrom(authority) == nil
	})
}

// parseCertificate returns the first certificate of a PEM file, or nil if that is missing or damaged.
func parseCertificate(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(block.Bytes)
	return c
}

// trustNode replaces a server's authorities, provided that it would still accept itself and the nodes that answer.
func (in *installation) trustNode(ctx context.Context) error {
	if in.differs(nodeCA) {
		if !vouchesFor(in.wanted[nodeCA], in.present[nodeCert]) {
			return fmt.Errorf("nothing was changed, because no authority in %s has signed this server's certificate; "+
				"install that with --renew first, or leave out --authority on a new server", in.File)
		}
		p := probe{addrs: in.nodes.read(in.wanted[nodeConf]), authority: in.wanted[nodeCA]}
		if err := p.checkTrust(ctx, in.Network); err != nil {
			return err
		}
	}
	return in.take(nodeCA)
}
