// Package certuser finds the user whom a client's certificate names, for the setting tls-auth-clients-user. It keeps no
// state.
package certuser

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"strings"
)

// Find returns the first name in a field of the verified certificate that is an enabled user's. field is the value of
// the setting, and state may be nil. If no name is found, name is the last one in the field, or empty if it has none.
func Find(state *tls.ConnectionState, field string, enabled func(name string) bool) (name string, found bool) {
	if state == nil || len(state.VerifiedChains) == 0 {
		return "", false
	}
	var names []string
	switch leaf := state.VerifiedChains[0][0]; strings.ToUpper(field) {
	case "CN":
		names = []string{leaf.Subject.CommonName}
	case "URI":
		names = uris(leaf)
	}
	for _, name = range names {
		if enabled(name) {
			return name, true
		}
	}
	return name, false
}

// uris returns the URIs as the CA has signed them (RFC 5280, section 4.2.1.6). Those in c.URIs are normalized, and so
// might name another user.
func uris(c *x509.Certificate) (all []string) {
	const uriTag = 6
	subjectAltName := asn1.ObjectIdentifier{2, 5, 29, 17}
	var names []asn1.RawValue
	for _, e := range c.Extensions {
		if e.Id.Equal(subjectAltName) {
			_, _ = asn1.Unmarshal(e.Value, &names) // A malformed list names nobody.
		}
	}
	for _, name := range names {
		if name.Class == asn1.ClassContextSpecific && name.Tag == uriTag && !name.IsCompound {
			all = append(all, string(name.Bytes))
		}
	}
	return all
}
