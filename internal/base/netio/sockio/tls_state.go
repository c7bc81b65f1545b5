package sockio

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"time"
)

// TLSState returns the result of a connection's handshake, or nil if it has no TLS.
func TLSState(c net.Conn) *tls.ConnectionState {
	switch c := c.(type) {
	case *tlsStream:
		return TLSState(c.secure)
	case *tls.Conn:
		return new(c.ConnectionState())
	}
	return nil
}

// Expired reports whether a certificate by which the peer was verified has expired since. state may be nil.
func Expired(state *tls.ConnectionState, now time.Time) bool {
	over := func(c *x509.Certificate) bool { return now.After(c.NotAfter) }
	return state != nil && len(state.VerifiedChains) > 0 && slices.ContainsFunc(state.VerifiedChains[0], over)
}
