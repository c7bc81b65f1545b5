package provision

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// renewNode replaces the certificate, provided that the other nodes will accept it as this one's. It goes by the
// server's host and authority, because the certificate in place may be the very thing that needs repair.
func (in *installation) renewNode() error {
	if in.present[nodeCA] == "" {
		return fmt.Errorf("this server has no authority in %s; copy it from another server, or leave out --renew on a new one", in.path(nodeCA))
	}
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(in.present[nodeCA])) {
		return fmt.Errorf("%s is damaged; copy it from another server", in.path(nodeCA))
	}
	if _, err := in.wanted.verifiedCertificate(in.wanted[nodeCA]); err != nil {
		return fmt.Errorf(`the certificate in %s is unusable: %w; make a new one with "redoubt init --renew"`, in.File, err)
	}
	cert, err := in.wanted.verifiedCertificate(in.present[nodeCA])
	if err != nil {
		return fmt.Errorf("this server would not trust the certificate: %w. After --new-authority, install the file "+
			"with --authority first. If the authority has changed in another way, %s", err, updateCA)
	}
	host, err := in.peerHost()
	if err != nil {
		return fmt.Errorf("%s is for %s: %w", in.File, cert.Subject.CommonName, err)
	}
	if cert.VerifyHostname(host) != nil {
		return fmt.Errorf("%s is for %s, but this server is %s", in.File, cert.Subject.CommonName, host)
	}
	if err := in.checkNewer(cert, host); err != nil {
		return err
	}
	if err := in.prepareTLSFolder(); err != nil {
		return err
	}
	// The key differs only if somebody has replaced it by hand.
	if err := in.take(nodeKey, nodeCert); err != nil {
		return err
	}
	in.ui.Printf("the certificate is valid until %s, and a running node needs no restart", cert.NotAfter.UTC().Format(time.DateOnly))
	return nil
}

// peerHost returns the host at which the other nodes call this server. If the installed settings do not tell, it is the
// one among the bundle's hosts that this machine has.
func (in *installation) peerHost() (string, error) {
	if cfg, err := in.resolvedSettings(in.present); err == nil && (cfg.Given("raft-addr") || cfg.Given("raft-advertise")) {
		host, _, _ := net.SplitHostPort(cmp.Or(cfg.String("raft-advertise"), cfg.String("raft-addr")))
		if host != "" && !net.ParseIP(host).IsUnspecified() {
			return host, nil
		}
	}
	cfg, err := in.resolvedSettings(in.wanted)
	if err != nil {
		return "", err
	}
	return in.Machine.OwnHost(cfg.Words("join"), []string{cfg.String("port"), cfg.String("tls-port")})
}

func (in *installation) resolvedSettings(b bundle) (*config.Config, error) {
	cfg, err := parseSettings(b[nodeConf])
	if err != nil {
		return nil, err
	}
	return cfg, cfg.ResolveAuto(in.Machine.OwnHost)
}

// checkNewer keeps a stale file from replacing a certificate that works.
func (in *installation) checkNewer(cert *x509.Certificate, host string) error {
	switch old, err := in.present.verifiedCertificate(in.present[nodeCA]); {
	case err != nil || old.VerifyHostname(host) != nil:
	case cert.NotBefore.Before(old.NotBefore):
		return fmt.Errorf(`%s has an older certificate than this server; run "redoubt init --renew", and copy it again`, in.File)
	case cert.Equal(old):
		in.ui.Warnf(`this server has that certificate already; "redoubt init --renew" makes a new one`)
	}
	return nil
}
