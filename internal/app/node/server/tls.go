package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/peertls"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/transport"
)

// loadTLS loads the certificates. It returns nil if TLS is not used.
//
// Files that no setting asks to use may be left over, and only serve the peer port if they load. But a node that
// refuses plain text cannot do without them.
func loadTLS(cfg *config.Config, refusesPlain bool, log *slog.Logger) (*certreload.Reloader, error) {
	if httpUsesTLS(cfg) && (cfg.String("tls-cert-file") == "" || cfg.String("tls-key-file") == "") {
		return nil, errors.New("http-tls needs tls-cert-file and tls-key-file")
	}
	needed := cfg.ClientTLS() || cfg.NodeTLS() || cfg.Bool("tls-cluster") || httpUsesTLS(cfg)
	if !needed && !cfg.OffersNodeTLS() {
		return nil, nil
	}
	k, err := certreload.Open(func() certreload.Settings { return tlsSettings(cfg) }, log)
	switch {
	case err != nil && (needed || refusesPlain):
		return nil, err
	case err != nil:
		log.Warn("the TLS files do not load, so this node talks to the others in plain text", "err", err)
		return nil, nil
	}
	return k, nil
}

// openTLS is loadTLS, and makes CONFIG SET reload the certificates.
func openTLS(cfg *config.Config, refusesPlain bool, log *slog.Logger) (*certreload.Reloader, error) {
	k, err := loadTLS(cfg, refusesPlain, log)
	if err != nil {
		return nil, err
	}
	reload := func() error { return nil }
	if k != nil {
		reload = k.Reload
	}
	for _, name := range config.TLSReload() {
		cfg.OnChange(name, func(_, _ string) error {
			if p := tlsPaths(cfg); cfg.NodeTLS() && p.CA == "" && p.CADir == "" {
				return errNodeAuthorities
			}
			return reload()
		})
	}
	return k, nil
}

var errNodeAuthorities = errors.New("TLS between nodes needs tls-ca-cert-file or tls-ca-cert-dir")

func tlsSettings(cfg *config.Config) certreload.Settings {
	s := certreload.Settings{
		Paths:     tlsPaths(cfg),
		Protocols: cfg.String("tls-protocols"), Ciphers: cfg.String("tls-ciphers"), NoTickets: !cfg.Bool("tls-session-caching"),
		TicketLife: time.Duration(cfg.Int("tls-session-cache-timeout")) * time.Second,
	}
	if !cfg.ClientTLS() {
		return s
	}
	switch cfg.String("tls-auth-clients") {
	case "yes":
		s.ClientAuth = tls.RequireAndVerifyClientCert
	case "optional":
		s.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return s
}

func tlsPaths(cfg *config.Config) certreload.Paths {
	return certreload.Paths{
		Cert: cfg.String("tls-cert-file"), Key: cfg.String("tls-key-file"),
		ClientCert: cfg.String("tls-client-cert-file"), ClientKey: cfg.String("tls-client-key-file"),
		CA: cfg.String("tls-ca-cert-file"), CADir: cfg.String("tls-ca-cert-dir"),
	}
}

// clientTLS returns the configuration of the client ports, or nil if none speaks TLS.
func clientTLS(cfg *config.Config, k *certreload.Reloader) *tls.Config {
	if !cfg.ClientTLS() {
		return nil
	}
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return k.Clients(), nil }}
}

// httpUsesTLS reports whether the HTTP port speaks TLS.
func httpUsesTLS(cfg *config.Config) bool { return cfg.Int("http-port") != 0 && cfg.Bool("http-tls") }

// httpIsLocalOnly reports whether the HTTP port would be the only one that takes passwords in plain text, although the
// operator has not asked for that.
func httpIsLocalOnly(cfg *config.Config) bool {
	plainPort := cfg.Int("port") != 0 || cfg.Int("standalone-port") != 0 || cfg.Int("http-api-port") != 0
	return cfg.ClientTLS() && !plainPort && !cfg.Bool("http-tls") && !cfg.Given("http-tls")
}

// openKeys is openTLS for a node that starts.
func (s *server) openKeys() error {
	refusesPlain, err := peertls.WasRefusing(s.dir.Stable())
	if err == nil {
		s.keys, err = openTLS(s.cfg, refusesPlain, s.log)
	}
	return err
}

// peerMode returns what the node speaks at its peer port. Only a start may call it, since CONFIG SET can change the
// name of the certificate's file.
func peerMode(cfg *config.Config, k *certreload.Reloader) peertls.Mode {
	switch {
	case cfg.NodeTLS():
		return peertls.TLSOnly
	case cfg.OffersNodeTLS() && k != nil:
		return peertls.Both
	}
	return peertls.PlainOnly
}

// nodeTLS returns the configuration of the peer port, or nil if it speaks only plain text.
func nodeTLS(cfg *config.Config, k *certreload.Reloader) *transport.TLSConfig {
	if peerMode(cfg, k) == peertls.PlainOnly {
		return nil
	}
	return &transport.TLSConfig{Optional: peerMode(cfg, k) == peertls.Both, Keys: func() transport.TLSKeys {
		keys := k.Keys()
		return transport.TLSKeys{Accept: keys.Server, Dial: keys.Client, CAs: keys.CAs}
	}}
}

func (s *server) guardPeerPort() (err error) {
	s.peerPort.Guard, err = peertls.Start(peertls.Config{
		Mode: peerMode(s.cfg, s.keys), Store: s.dir.Stable(), Transport: s.transport, Logger: s.log,
		Final: s.staysAboveRelease120, AllowsPlain: s.cfg.Live("node-allow-plain-text").Bool,
	})
	return err
}

// staysAboveRelease120 reports whether the node will not be rolled back to the last release that lacks optional TLS.
func (s *server) staysAboveRelease120() bool {
	node := s.opened.Load()
	return s.cfg.Bool("auto-finalize-upgrade") || node != nil && node.Machine().Level() > release.Level120
}

// plainText says why the node's traffic with others is not encrypted although it has a certificate, or returns "".
func (s *server) plainText() string {
	node := s.opened.Load()
	if s.keys == nil && s.cfg.OffersNodeTLS() && node != nil && len(node.OtherMembers()) > 0 {
		return "it has not loaded its tls-cert-file, and talks to other nodes in plain text: restart it with files " +
			"that load, or set node-tls no on all nodes"
	}
	return s.peerPort.Guard.Finding()
}

// expectHosts tells the reloader for which of the node's addresses its certificate must be valid.
func (s *server) expectHosts() {
	var hosts certreload.Hosts
	if s.cfg.ClientTLS() && !s.cfg.Bool("witness") {
		hosts.Clients, _, _ = net.SplitHostPort(s.respAddr())
	}
	if s.cfg.NodeTLS() {
		hosts.Peers, _, _ = net.SplitHostPort(s.transport.Addr())
	}
	if s.keys != nil {
		s.keys.Expect(hosts)
	}
	if text := s.uncoveredAuto(); text != "" {
		s.log.Warn(text)
	}
}

// watchCertificates keeps the status and the log up to date with the files and the time.
func (s *server) watchCertificates(ctx context.Context) {
	for s.keys != nil && tick.Wait(ctx, time.Second) {
		s.keys.Check()
	}
}

// certificates implements cluster.Config.Certificates.
func (s *server) certificates() (all []cluster.Certificate) {
	if s.keys == nil {
		return nil
	}
	now := time.Now()
	for _, c := range s.keys.Certificates() {
		left := c.NotAfter.Sub(now)
		all = append(all, cluster.Certificate{
			Use: c.Use, Subject: c.Subject, NotAfter: c.NotAfter, RenewBy: c.RenewBy, Obsolete: c.Obsolete(now),
			DaysLeft: int(math.Floor(left.Hours() / 24)), Soon: now.After(c.RenewBy) && !c.Obsolete(now),
		})
	}
	return all
}

func infoCertificates(all []cluster.Certificate) (out []info.Certificate) {
	for _, c := range all {
		if !c.Obsolete {
			out = append(out, info.Certificate{Use: c.Use, Subject: c.Subject, NotAfter: c.NotAfter, DaysLeft: c.DaysLeft})
		}
	}
	return out
}
