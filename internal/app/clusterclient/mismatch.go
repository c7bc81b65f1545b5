package clusterclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// These errors describe a server that is not what the client expected. Each has a line in cures.
var (
	errSpeaksTLS   = errors.New("the server requires TLS")
	errNoTLS       = errors.New("the server does not use TLS")
	errHTTPPort    = errors.New("this is an HTTP port")
	errPeerPort    = errors.New("this is the port on which nodes talk to each other")
	errWantsCert   = errors.New("the server asks for a client certificate (tls-auth-clients)")
	errRefusesCert = errors.New("the server does not accept the client certificate")
)

// Caller says who has connected, and so whose flags or settings can cure a mismatch.
type Caller int

// The callers.
const (
	Tool     Caller = iota // a command that connects to a node
	Node                   // a node that connects to an address of join
	Importer               // "redoubt import" when it connects to its source
	Proxy                  // "redoubt proxy", which gets the texts of Tool in the words of proxyWords
)

// cure ends the message of the errors that it matches, with one text for each Caller.
type cure struct {
	matches func(error) bool
	texts   cureTexts
}

type cureTexts [Importer + 1]string

func is(target error) func(error) bool { return func(err error) bool { return errors.Is(err, target) } }

func as[E error](err error) bool { return errors.As(err, new(E)) }

var cures = []cure{
	{is(errSpeaksTLS), cureTexts{
		Tool: ": add --tls",
		Node: ", but this node joins without TLS: give it a certificate and the same TLS settings as the members, " +
			"or give join a port without TLS",
		Importer: ": begin the source's address with rediss://",
	}},
	{is(errNoTLS), cureTexts{
		Tool: ": remove --tls",
		Node: ", but this node does, because it has node-tls yes or port 0: give join the member's tls-port, and all " +
			"nodes the same node-tls",
		Importer: ": begin the source's address with redis://",
	}},
	{is(errHTTPPort), cureTexts{
		Tool: "; --addr takes the address where a node serves clients (its port or tls-port), not its http-port",
		Node: "; join takes the address where a member serves clients (its port or tls-port), not its http-port",
	}},
	{is(errPeerPort), cureTexts{
		Tool: "; --addr takes the address where a node serves clients (its port or tls-port), not its raft-addr",
		Node: "; join takes the address where a member serves clients (its port or tls-port), not its raft-addr",
	}},
	{is(errWantsCert), cureTexts{
		Tool:     "; give your client certificate with --cert and --key",
		Node:     "; give this node one with tls-cert-file and tls-key-file",
		Importer: "; give the one for the source with --cert and --key",
	}},
	{is(errRefusesCert), cureTexts{
		Tool:     "; --cert must be valid, and signed by an authority in the node's tls-ca-cert-file",
		Node:     "; this node's tls-cert-file must be valid, and signed by an authority in the member's tls-ca-cert-file",
		Importer: "; --cert must be valid, and signed by an authority in the source's tls-ca-cert-file",
	}},
	{as[x509.UnknownAuthorityError], cureTexts{
		Tool:     "; give the certificate authority's file with --cacert",
		Node:     "; this node's tls-ca-cert-file lacks the authority that signed the member's tls-cert-file",
		Importer: "; give the file of the source's certificate authority with --cacert",
	}},
	{as[x509.HostnameError], cureTexts{
		Tool:     "; give --addr a name or address that the node's tls-cert-file lists",
		Node:     "; give join a name or address that the member's tls-cert-file lists",
		Importer: "; name the source as its certificate does, or give that name with --sni (import: --source-sni)",
	}},
	{as[LoginError], cureTexts{
		Tool: " (--password takes the node's requirepass, or the password of --user, but not masterauth)",
	}},
	{is(syscall.ECONNREFUSED), cureTexts{
		Tool: "; no node runs there, or its bind and port differ from --addr",
		Node: "; the member does not run yet, or its bind and port differ from this node's join",
	}},
}

var proxyWords = strings.NewReplacer("--addr", "--nodes", "its port or tls-port", "its standalone-port",
	"bind and port", "bind and standalone-port")

// explainedError has its cure in its text.
type explainedError struct {
	error
	cure string
}

func (e explainedError) Error() string { return e.error.Error() + e.cure }
func (e explainedError) Unwrap() error { return e.error }

// Explain adds to an error of a connection what its caller should change. It does so once, so an error that was
// explained for the source of an import gets no advice about the cluster's flags. It returns nil for nil.
func Explain(err error, to Caller) error {
	i := slices.IndexFunc(cures, func(c cure) bool { return c.matches(err) })
	if i < 0 || as[explainedError](err) {
		return err
	}
	if to == Proxy {
		return explainedError{err, proxyWords.Replace(cures[i].texts[Tool])}
	}
	return explainedError{err, cures[i].texts[to]}
}

// HasCure reports whether an error says that a connection has reached no node, or one that takes other flags.
func HasCure(err error) bool {
	return slices.ContainsFunc(cures, func(c cure) bool { return c.matches(err) })
}

// DiagnoseNoReply returns the reason why a connection got no reply if the server is not what the options expect, and
// err otherwise.
func (o Options) DiagnoseNoReply(ctx context.Context, addr string, err error) error {
	if refusal := o.certificateRefusal(err); refusal != nil {
		if o.probeTLS(ctx, addr) == errPeerPort {
			return errPeerPort
		}
		return refusal
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // Every other kind of port answers a command, or hangs up.
		return err
	}
	var conf *tls.Config
	if o.TLS {
		conf, _ = o.TLSConfig(addr) // It has worked for the connection that got no reply.
	}
	switch kind := o.probe(ctx, addr, conf); {
	case kind == errHTTPPort, kind == errPeerPort:
		return kind
	case kind == nil, o.TLS:
		return err
	}
	switch kind := o.probeTLS(ctx, addr); kind {
	case errHTTPPort, errPeerPort:
		return kind
	case errNoConnection:
		return err
	}
	return errSpeaksTLS
}

// probeTLS need not verify the certificate, because it sends no secret. A server of HTTP must be offered its protocol
// too.
func (o Options) probeTLS(ctx context.Context, addr string) error {
	return o.probe(ctx, addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{peerProtocol, "http/1.1"}})
}

// diagnoseHandshake returns the reason why a TLS handshake has failed if the server uses no TLS, and err otherwise.
func (o Options) diagnoseHandshake(ctx context.Context, addr string, err error) error {
	if refusal := o.certificateRefusal(err); refusal != nil {
		return refusal
	}
	if as[*tls.CertificateVerificationError](err) {
		return err
	}
	switch kind := o.probe(ctx, addr, nil); kind {
	case nil:
		return errNoTLS
	case errHTTPPort, errPeerPort:
		return kind
	}
	return err
}

// certificateRefusal returns nil unless err is the server's alert about the client certificate, or about its absence.
func (o Options) certificateRefusal(err error) error {
	alert, ok := errors.AsType[*net.OpError](err) // crypto/tls does not export the type of a peer's alert.
	if !ok || alert.Op != "remote error" || !strings.Contains(alert.Error(), "certificate") {
		return nil
	}
	if o.Files.Cert == "" {
		return errWantsCert
	}
	return fmt.Errorf("%w (%w)", errRefusesCert, alert)
}

const (
	probeTimeout = time.Second
	// peerMagic begins what both sides send on a peer port; see package transport.
	peerMagic = "\xf5RDT"
	// peerProtocol is what a peer port chooses in the TLS handshake, before it looks at the client's certificate.
	peerProtocol = "redoubt-peer"
	// probeText gets an answer from each kind of port. To a peer port it is a version of the protocol that does not
	// exist, to an HTTP port a malformed request, and to a client port an unknown command.
	probeText = peerMagic + "\xff\r\n"
)

// The results of a probe that has learned nothing.
var (
	errNoConnection = errors.New("no connection")
	errNoAnswer     = errors.New("no known answer")
)

// probe finds out what serves addr, with TLS unless conf is nil. It returns nil for a client port.
func (o Options) probe(ctx context.Context, addr string, conf *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	raw, err := network.Dial(ctx, o.Network, new(net.Dialer), addr)
	if err != nil {
		return errNoConnection
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	nc := raw
	if conf != nil {
		tc := tls.Client(raw, conf)
		if tc.HandshakeContext(ctx) != nil {
			return errNoConnection
		}
		if tc.ConnectionState().NegotiatedProtocol == peerProtocol {
			return errPeerPort
		}
		nc = tc
	}
	_, _ = io.WriteString(nc, probeText) // If this fails, no answer follows.
	var answer [len(peerMagic)]byte
	_, _ = io.ReadFull(nc, answer[:])
	switch {
	case answer[0] == '-':
		return nil
	case string(answer[:]) == "HTTP":
		return errHTTPPort
	case string(answer[:]) == peerMagic:
		return errPeerPort
	}
	return errNoAnswer
}
