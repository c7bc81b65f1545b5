package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// bindingLabel names the keying material that ties a proof to its TLS session (RFC 5705, RFC 9266 in spirit).
const (
	bindingLabel = "EXPORTER-redoubt-transport"
	bindingBytes = 32
)

// TLSKeys holds a node's certificates and the CAs that must have issued its peers'. System roots are not used.
type TLSKeys struct {
	Accept, Dial *tls.Certificate // a certificate used for both needs the server and client key usages
	CAs          *x509.CertPool
}

// TLSConfig makes every connection mutual TLS 1.3, unless it is Optional. A dialed node's certificate must be valid for
// the dialed host. Without Config.Secret, the dialer's certificate must allow serverAuth too (see checkDialer).
type TLSConfig struct {
	// Optional also allows plain text with peers that have no TLS (plain.go). TLS then only encrypts, and no
	// certificate is verified: Config.Secret authenticates the peer, with proofs that are bound to the TLS session.
	Optional bool
	// Keys is called concurrently for every handshake, so certificates can be rotated at run time. Existing connections
	// are not affected.
	Keys func() TLSKeys
}

func (c *TLSConfig) client(serverName string) *tls.Config {
	keys := c.Keys()
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		RootCAs:            keys.CAs,
		ServerName:         serverName,
		InsecureSkipVerify: c.Optional,
		// With Certificates, crypto/tls would withhold a certificate from another CA, and the acceptor could only
		// report that it received none.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return keys.Dial, nil },
	}
}

func (c *TLSConfig) server(hasSecret bool) *tls.Config {
	keys, clientAuth := c.Keys(), tls.RequireAndVerifyClientCert
	if c.Optional {
		clientAuth = tls.NoClientCert
	}
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{*keys.Accept},
		ClientAuth:   clientAuth,
		ClientCAs:    keys.CAs,
		// Nodes ask for no protocol. A tool does, and so recognizes a peer port although it has no certificate for it.
		NextProtos: []string{"redoubt-peer"},
		// Without tickets every connection verifies the certificate afresh, and no session outlives a restart.
		SessionTicketsDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if c.Optional || hasSecret {
				return nil
			}
			return checkDialer(cs.VerifiedChains, keys.Dial)
		},
	}
}

var errClientCertificate = errors.New("its certificate lacks serverAuth, so it may be a client's: " +
	"give that node one with serverAuth and clientAuth, or give all nodes masterauth")

// checkDialer tells a node from a client of the same CA, if no secret does. A node that itself dials with a client's
// certificate cannot ask for more, because its peers are set up alike.
func checkDialer(verified [][]*x509.Certificate, own *tls.Certificate) error {
	if slices.ContainsFunc(verified, allowsServerAuth) {
		return nil
	}
	if chain, err := x509.ParseCertificates(slices.Concat(own.Certificate...)); err == nil && !allowsServerAuth(chain) {
		return nil
	}
	return errClientCertificate
}

// allowsServerAuth follows crypto/x509: each certificate of a chain can restrict the usages, unless it lists none.
func allowsServerAuth(chain []*x509.Certificate) bool {
	return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) > 0 &&
			!slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	})
}

func (c *TLSConfig) isOptional() bool { return c != nil && c.Optional }
func (c *TLSConfig) isRequired() bool { return c != nil && !c.Optional }

// accept and dial run the TLS handshake, bounded by ctx and raw's deadline. They return the TLS connection and its
// channel binding, or a plain connection and nil if c is nil or allows a dialer's plain text.
func (c *TLSConfig) accept(ctx context.Context, raw net.Conn, hasSecret bool) (net.Conn, []byte, error) {
	plain := c == nil
	if c.isOptional() {
		first, unread, err := peek(raw)
		if err != nil {
			return nil, nil, err
		}
		raw, plain = unread, first != tlsHandshakeRecord
	}
	if plain {
		return sockio.Wrap(raw), nil, nil
	}
	return secure(ctx, tls.Server(sockio.UnderTLS(raw), c.server(hasSecret)))
}

func (c *TLSConfig) dial(ctx context.Context, raw net.Conn, addr string) (net.Conn, []byte, error) {
	if c == nil {
		return sockio.Wrap(raw), nil, nil
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrDial, err)
	}
	return secure(ctx, tls.Client(sockio.UnderTLS(raw), c.client(host)))
}

func secure(ctx context.Context, tlsConn *tls.Conn) (net.Conn, []byte, error) {
	conn := sockio.Wrap(tlsConn)
	cs, err := sockio.Handshake(ctx, conn)
	if err != nil {
		return nil, nil, tlsError(err)
	}
	binding, err := cs.ExportKeyingMaterial(bindingLabel, nil, bindingBytes)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: TLS channel binding: %w", ErrAuth, err)
	}
	return conn, binding, nil
}

// tlsError classifies a failed TLS handshake as ErrDial, ErrProtocol or ErrAuth.
func tlsError(err error) error {
	var header tls.RecordHeaderError
	switch {
	case errors.As(err, &header):
		err = fmt.Errorf("%w: the peer does not speak TLS, and this node has node-tls yes: %w", ErrProtocol, err)
		return wrongForm{err}
	case errors.Is(err, io.EOF):
		return wrongForm{fmt.Errorf("%w; does it speak TLS?", errSilent)}
	case isNetworkError(err):
		failure := fmt.Errorf("%w (in the TLS handshake; does the peer speak TLS?)", dialError(err))
		if errors.Is(failure, ErrTimeout) {
			return failure
		}
		return wrongForm{failure}
	}
	return fmt.Errorf("%w: TLS: %w", ErrAuth, err)
}
