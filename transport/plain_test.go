package transport

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// optionalTLS has a certificate that suits no peer port: it is for another host, and the node trusts no CA.
func optionalTLS(t *testing.T) *TLSConfig {
	keys := newAuthority(t, "any").node("elsewhere", true).Keys()
	keys.CAs = nil
	return &TLSConfig{Optional: true, Keys: func() TLSKeys { return keys }}
}

func (n *node) expectPlain(t *testing.T, wantOwn, wantOtherShards int) {
	t.Helper()
	testenv.Eventually(t, "the plain connections are those expected", func() bool {
		own, otherShards := n.PlainPeers()
		return len(own) == wantOwn && len(otherShards) == wantOtherShards
	})
}

func TestOptionalTLSTalksToEveryForm(t *testing.T) {
	ca := newAuthority(t, "ca")
	suitable := ca.node("a", false)
	suitable.Optional = true
	for name, c := range map[string]struct {
		own, other *TLSConfig
		plain      int
	}{
		"optional":    {optionalTLS(t), optionalTLS(t), 0},
		"required":    {suitable, ca.node("b", false), 0},
		"without TLS": {optionalTLS(t), nil, 2},
	} {
		for _, plainFirst := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				a, b := startNode(t, "a", withTLS(c.own)), startNode(t, "b", withTLS(c.other))
				a.plain.setFirst(b.Addr(), plainFirst)
				a.mustEcho(t, b.Addr(), strings.Repeat("x", 1<<20))
				b.mustEcho(t, a.Addr(), "back")
				a.expectPlain(t, c.plain, 0)
				b.expectPlain(t, c.plain, 0)
				if got := a.plain.comesFirst(b.Addr()); got != (c.plain > 0) {
					t.Errorf("whether the next dial begins in plain text: %v", got)
				}
			})
		}
	}
}

func TestOptionalTLSNeedsTheSecret(t *testing.T) {
	a, b := startNode(t, "a", withTLS(optionalTLS(t)), secret("other")), startNode(t, "b", withTLS(optionalTLS(t)))
	_, err := a.echo(b.Addr(), "hi")
	wantErr(t, err, ErrAuth, "differ")
	_, err = Config{Listen: "192.0.2.1:1", TLS: optionalTLS(t)}.listenAddr()
	wantErr(t, err, ErrInsecure, "masterauth")
}

func TestBrokenTLSIsNoReasonForPlainText(t *testing.T) {
	a, b := startNode(t, "a", withTLS(optionalTLS(t))), startNode(t, "b", withTLS(optionalTLS(t)))
	onlyPlain := testenv.Serve(t, func(c net.Conn) {
		defer c.Close()
		if first, _, err := peek(c); err != nil || first == tlsHandshakeRecord {
			return
		}
		onward, err := net.Dial("tcp", b.Addr())
		if err != nil {
			t.Error(err)
			return
		}
		var replies sync.WaitGroup
		replies.Go(func() { _, _ = io.Copy(c, onward) })
		_, _ = io.Copy(onward, c)
		_ = onward.Close()
		replies.Wait()
	})
	_, err := a.echo(onlyPlain, "hi")
	wantErr(t, err, ErrDial, "the peer takes TLS")
	startNode(t, "c").mustEcho(t, onlyPlain, "a node without TLS gets through")
}

func TestRefusePlain(t *testing.T) {
	a, secure := startNode(t, "a", withTLS(optionalTLS(t))), startNode(t, "b", withTLS(optionalTLS(t)))
	plain := startNode(t, "c")
	a.mustEcho(t, plain.Addr(), "hi")
	plain.mustEcho(t, a.Addr(), "hi")
	a.expectPlain(t, 2, 0)

	a.RefusePlain(true)
	plain.expectPlain(t, 0, 0)
	wantErr(t, a.Handshake(t.Context(), plain.Addr()), ErrPlainRefused, "plain text is refused")
	wantErr(t, plain.Handshake(t.Context(), a.Addr()), ErrPlainRefused, "node-allow-plain-text yes at a member that uses TLS")
	if own, _ := a.PlainPeers(); len(own) > 0 {
		t.Errorf("a refused peer counts as connected: %v", own)
	}
	secure.mustEcho(t, a.Addr(), "hi")
	a.Handle(ShardMethodMin, func(Identity, []byte) ([]byte, error) { return nil, nil })
	_, _, err := plain.call(Target{Addr: a.Addr(), Shard: true}, ShardMethodMin, nil)
	testenv.Must(t, err)
	a.expectPlain(t, 0, 1)

	a.RefusePlain(false)
	testenv.Must(t, plain.Handshake(t.Context(), a.Addr()))
}
