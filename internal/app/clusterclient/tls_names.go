package clusterclient

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
)

// namesOfAnnounced returns the names for which the certificate at an announced address may be valid, or nil if the user
// has given the address. Managed services announce IP addresses, but have certificates for their DNS name only.
func (o Options) namesOfAnnounced(addr, host string) []string {
	if len(o.Given) == 0 || slices.Contains(o.Given, addr) {
		return nil
	}
	if o.ServerName != "" {
		return []string{o.ServerName, host}
	}
	names := []string{host}
	for _, given := range o.Given {
		if name, _, err := net.SplitHostPort(given); err == nil && isIP(host) && !isIP(name) {
			names = append(names, name)
		}
	}
	return names
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// verifyAnyName checks a server's chain as package tls does, and accepts it for any of the names.
func verifyAnyName(state tls.ConnectionState, roots *x509.CertPool, names []string) error {
	chain := state.PeerCertificates // A client's handshake has failed if it is empty.
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	listed := slices.IndexFunc(names, func(name string) bool { return chain[0].VerifyHostname(name) == nil })
	name := names[max(listed, 0)] // If none is listed, the error is that of the first.
	if _, err := chain[0].Verify(x509.VerifyOptions{DNSName: name, Roots: roots, Intermediates: intermediates}); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}
