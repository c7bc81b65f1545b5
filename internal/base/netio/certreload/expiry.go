package certreload

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"slices"
	"time"
)

// Certificate describes a certificate in use.
type Certificate struct {
	// Use is "server", "client", "intermediate" or "ca".
	Use      string
	Subject  string
	NotAfter time.Time
}

const (
	// ExpirySoon is how long before its end a certificate is warned about.
	ExpirySoon = 14 * 24 * time.Hour
	// A warning is repeated after remindSoon, and an error about an expired certificate after remindExpired.
	remindSoon    = 24 * time.Hour
	remindExpired = time.Hour
	// ownAuthoritiesMax tells an operator's own CAs from a system's trust store. Of a larger set, in which some root is
	// always about to expire, only those count that have issued this node's certificates.
	ownAuthoritiesMax = 16
)

// listCertificates returns the certificates whose expiry would break connections, the earliest first.
func listCertificates(k *Keys) (list []Certificate) {
	var presented []*x509.Certificate
	add := func(use string, c *x509.Certificate) {
		if one := (Certificate{use, c.Subject.String(), c.NotAfter}); !slices.Contains(list, one) {
			list = append(list, one)
		}
	}
	addChain := func(use string, chain *tls.Certificate) {
		for _, der := range chain.Certificate {
			// A peer ignores what it cannot parse, or rejects the chain on the first day.
			if c, err := x509.ParseCertificate(der); err == nil {
				add(use, c)
				presented = append(presented, c)
			}
			use = "intermediate"
		}
	}
	addChain("server", k.Server)
	if k.Client != k.Server {
		addChain("client", k.Client)
	}
	authorities := k.authorities
	if len(authorities) > ownAuthoritiesMax {
		authorities = issuersOf(presented, authorities)
	}
	for _, ca := range authorities {
		renews := func(c *x509.Certificate) bool {
			return c.NotAfter.After(ca.NotAfter) && bytes.Equal(c.RawSubject, ca.RawSubject) &&
				bytes.Equal(c.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
		}
		if !slices.ContainsFunc(authorities, renews) {
			add("ca", ca)
		}
	}
	slices.SortStableFunc(list, func(a, b Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return list
}

func issuersOf(certs, authorities []*x509.Certificate) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(authorities), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(certs, func(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, ca.RawSubject) })
	})
}

// Certificates returns the certificates in use, the earliest to expire first. It reads no file, and the caller must not
// change the result.
func (r *Reloader) Certificates() []Certificate { return r.current.Load().certificates }

// Check reloads the files and logs expiries, as a handshake does. A node may go for months without one.
func (r *Reloader) Check() { r.refresh() }

// logExpiries logs the certificates that have expired or soon will, when that begins and then from time to time. An
// expired certificate is still used: the local clock may be wrong, and the decision is the peer's.
func (r *Reloader) logExpiries(s *state) {
	now := r.now()
	for i, c := range s.certificates {
		left, last := c.NotAfter.Sub(now), s.logged[i]
		level, text := slog.LevelWarn, "a TLS certificate expires soon: replace its file, which needs no restart"
		due := left < ExpirySoon && now.Sub(last) >= remindSoon
		if left <= 0 {
			level, text = slog.LevelError, "A TLS CERTIFICATE HAS EXPIRED: new connections that rely on it fail; replace its file"
			due = last.Before(c.NotAfter) || now.Sub(last) >= remindExpired
		}
		if due {
			s.logged[i] = now
			r.log.Log(context.Background(), level, text, "use", c.Use, "subject", c.Subject,
				"not_after", c.NotAfter.UTC().Format(time.RFC3339), "days_left", int(left/(24*time.Hour)))
		}
	}
}
