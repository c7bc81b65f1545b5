package config

import "github.com/redoubtdb/redoubt/internal/base/netio/certreload"

const (
	whySessions = "sessions are stored by clients, as tickets"
	whyDH       = "finite-field Diffie-Hellman ciphers are not supported"
	whyOrder    = "the server always chooses the cipher"
)

// tlsSettings cover certificates and protocols. Most can change at run time.
var tlsSettings = []*Setting{
	text("tls-cert-file", "", "PEM file with this node's certificate and its chain").hooked(),
	text("tls-key-file", "", "PEM file with the certificate's private key").hooked(),
	text("tls-key-file-pass", "", "must be empty; encrypted keys are not supported").secret().checked("nothing: keys with a password are not supported", checkNoPassword),
	text("tls-client-cert-file", "", "PEM file with the certificate for outgoing connections; empty for tls-cert-file").hooked(),
	text("tls-client-key-file", "", "PEM file with the private key of tls-client-cert-file").hooked(),
	text("tls-client-key-file-pass", "", "must be empty; encrypted keys are not supported").secret().
		checked("nothing: keys with a password are not supported", checkNoPassword),
	text("tls-ca-cert-file", "", "PEM file with the trusted CA certificates").hooked(),
	text("tls-ca-cert-dir", "", "directory of trusted CA certificates").hooked(),
	enum("tls-auth-clients", "yes", "whether clients must present a certificate", "no", "yes", "optional").compared().hooked(),
	enum("tls-auth-clients-user", "off", "field of the client certificate that selects the ACL user", "off", "CN", "URI").compared(),
	boolean("tls-replication", false, "TLS between the nodes; the same as node-tls").needsRestart().clusterWide(),
	boolean("tls-cluster", false, "refuse to start unless the node can use TLS with other nodes").needsRestart(),
	boolean("node-allow-plain-text", false, "without node-tls, admit nodes that have no certificate, even after all members have used TLS").compared(),
	boolean("import-tls", false, "use TLS when REPLICAOF imports from a Redis"),
	text("tls-protocols", "", "TLS versions for clients, from TLSv1 TLSv1.1 TLSv1.2 TLSv1.3; empty for the last two; nodes always use 1.3").
		checked("some of TLSv1 TLSv1.1 TLSv1.2 TLSv1.3, without a gap", func(v *value) error {
			_, _, err := certreload.Versions(v.text)
			return orBadValue(err)
		}).hooked(),
	text("tls-ciphers", "", "ciphers for clients up to TLS 1.2, as colon-separated OpenSSL names; empty for the default").
		checked("colon-separated OpenSSL cipher names, or DEFAULT", func(v *value) error {
			_, err := certreload.Ciphers(v.text)
			return orBadValue(err)
		}).hooked(),
	text("tls-ciphersuites", "", "TLS 1.3 cipher suites; all three are always enabled").
		checked("nothing: TLS 1.3 always offers its three ciphers", func(v *value) error {
			return orBadValue(certreload.CheckSuites(v.text))
		}),
	boolean("tls-session-caching", true, "allow TLS session resumption").hooked(),
	boolean("tls-prefer-server-ciphers", false, "prefer the server's cipher order").noEffect(whyOrder),
	text("tls-dh-params-file", "", "Diffie-Hellman parameters").noEffect(whyDH),
	integer("tls-session-cache-size", 20480, 0, maxI32, "sessions", "sessions remembered").noEffect(whySessions),
	integer("tls-session-cache-timeout", 300, 0, maxI32, "s", "time for which a client can resume a TLS session; 0 for up to two days").hooked(),
}

// TLSReload returns the settings whose change requires a certificate reload.
func TLSReload() []string {
	var names []string
	for _, s := range tlsSettings {
		if s.Change == WhenHooked {
			names = append(names, s.Name)
		}
	}
	return names
}

func checkNoPassword(v *value) error {
	if v.text != "" {
		return badValue("keys with a password are not supported: write the key without one, for this process alone to read")
	}
	return nil
}

func orBadValue(err error) error {
	if err == nil {
		return nil
	}
	return badValue(err.Error())
}
