package transport

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// authority is a CA that lives for one test.
type authority struct{ *testcert.Cert }

func newAuthority(t *testing.T, name string) *authority {
	return &authority{testcert.SelfSigned(t, name, time.Hour)}
}

// node issues a certificate for the DNS name, valid for 127.0.0.1 too unless noIP.
func (a *authority) node(name string, noIP bool) *TLSConfig {
	ips := []net.IP{net.IPv4(127, 0, 0, 1)}
	if noIP {
		ips = nil
	}
	cert := &a.Issue(name, ips...).Certificate
	return &TLSConfig{Keys: func() TLSKeys { return TLSKeys{Accept: cert, Dial: cert, CAs: a.Pool()} }}
}

func TestTLSMutual(t *testing.T) {
	ca := newAuthority(t, "ca")
	for name, sec := range map[string]func(*Config){"with secret": secret("s"), "without": noSecret} {
		t.Run(name, func(t *testing.T) {
			a := startNode(t, "a", withTLS(ca.node("a", false)), sec)
			b := startNode(t, "b", withTLS(ca.node("b", false)), sec)
			for _, size := range []int{2, 1 << 20} {
				a.mustEcho(t, b.Addr(), strings.Repeat("x", size))
			}
		})
	}
}

func TestTLSRefusals(t *testing.T) {
	ca, other := newAuthority(t, "ca"), newAuthority(t, "other")
	good := func() *TLSConfig { return ca.node("b", false) }
	keys := other.node("a", false).Keys()
	keys.CAs = ca.Pool()
	foreign := &TLSConfig{Keys: func() TLSKeys { return keys }}
	for _, tc := range []struct {
		name             string
		dialer, acceptor *TLSConfig
		want             error
		text, logged     string
	}{
		{"dialer's CA is unknown to the acceptor", foreign, good(), ErrAuth, "the peer says", "unknown authority"},
		{"acceptor's CA is unknown to the dialer", other.node("a", false), good(), ErrAuth, "unknown authority", "bad certificate"},
		{"certificate for another name", ca.node("a", false), ca.node("b", true), ErrAuth, "127.0.0.1", "bad certificate"},
		{"plain to TLS", nil, good(), ErrDial, "is TLS set on both", "does not speak TLS"},
		{"TLS to plain", good(), nil, ErrDial, "TLS", "it speaks TLS"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a, b := startNode(t, "a", withTLS(tc.dialer)), startNode(t, "b", withTLS(tc.acceptor))
			_, err := a.echo(b.Addr(), "hi")
			wantErr(t, err, tc.want, tc.text)
			if !NeverSent(err) {
				t.Error("nothing was sent")
			}
			testenv.Eventually(t, "b logs "+tc.logged, func() bool { return b.log.Has(tc.logged) })
		})
	}
}

func TestTLSDialerWithTheCertificateOfAClient(t *testing.T) {
	ca := newAuthority(t, "ca")
	keys := ca.node("a", false).Keys()
	keys.Dial = &ca.IssueForClient("app").Certificate
	asClient, asNode := withTLS(&TLSConfig{Keys: func() TLSKeys { return keys }}), withTLS(ca.node("b", false))

	a, b := startNode(t, "a", asClient, noSecret), startNode(t, "b", asNode, noSecret)
	_, err := a.echo(b.Addr(), "hi")
	wantErr(t, err, ErrAuth, "bad certificate")
	testenv.Eventually(t, "b logs why", func() bool { return b.log.Has("lacks serverAuth") })

	a.mustEcho(t, startNode(t, "c", asClient, noSecret).Addr(), "both have a second certificate")
	startNode(t, "d", asClient, secret("s")).mustEcho(t, startNode(t, "e", asNode, secret("s")).Addr(), "the secret decides")
}

// New keys apply to new connections, and existing connections keep working.
func TestTLSKeysReplaced(t *testing.T) {
	before, after := newAuthority(t, "before"), newAuthority(t, "after")
	var a, b atomic.Pointer[TLSConfig]
	replaceable := func(c *atomic.Pointer[TLSConfig], name string) func(*Config) {
		c.Store(before.node(name, false))
		return withTLS(&TLSConfig{Keys: func() TLSKeys { return c.Load().Keys() }})
	}
	x, y := startNode(t, "a", replaceable(&a, "a")), startNode(t, "b", replaceable(&b, "b"))
	x.mustEcho(t, y.Addr(), "hi")
	b.Store(after.node("b", false))
	x.mustEcho(t, y.Addr(), "the same connection")
	_, err := y.echo(x.Addr(), "a new one")
	wantErr(t, err, ErrAuth, "unknown authority")
	a.Store(after.node("a", false))
	testenv.Eventually(t, "they trust one another again", func() bool {
		_, err := y.echo(x.Addr(), "a new one")
		return err == nil
	})
}

func TestTLSWithoutKeys(t *testing.T) {
	_, err := Listen(Config{Listen: "127.0.0.1:0", TLS: &TLSConfig{}, Self: func() Identity { return Identity{} }})
	wantErr(t, err, ErrConfig, "TLS")
}

// A relay that terminates TLS on both sides creates two TLS sessions, so the proofs fail despite the same secret.
func TestProofsAreBoundToTheTLSSession(t *testing.T) {
	here, there := net.Pipe()
	_ = here.SetDeadline(time.Now().Add(testTimeout))
	_ = there.SetDeadline(time.Now().Add(testTimeout))
	yes := func(Identity) error { return nil }
	accepted := make(chan error, 1)
	go func() {
		s := handshake{rw: there, secret: []byte("s"), binding: []byte("session 2"), verify: yes,
			admit: func(Identity, byte) error { return nil }}
		accepted <- s.accept()
		_ = there.Close()
	}()
	s := handshake{rw: here, secret: []byte("s"), binding: []byte("session 1"), verify: yes}
	_, err := s.dial(purposeRaft)
	wantErr(t, err, ErrAuth, "differ")
	if err := <-accepted; !errors.Is(err, ErrAuth) {
		t.Error(err)
	}
	_ = here.Close()
}
