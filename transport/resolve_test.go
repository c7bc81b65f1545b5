package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type nameServer func(ctx context.Context, host string) ([]string, error)

func answers(ips ...string) nameServer {
	return func(context.Context, string) ([]string, error) { return ips, nil }
}

// A name server that hangs or fails neither makes a running peer look dead nor hides the death of a known one.
func TestNameServerSaysNothingAboutAPeer(t *testing.T) {
	broken := map[string]nameServer{
		"hangs": func(ctx context.Context, _ string) ([]string, error) { <-ctx.Done(); return nil, ctx.Err() },
		"denies the name": func(_ context.Context, host string) ([]string, error) {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		},
	}
	for name, fault := range broken {
		t.Run(name, func(t *testing.T) {
			a, _ := raftNode(t, "a", nil)
			b, _ := raftNode(t, "b", nil, reusablePort(t))
			var dns atomic.Pointer[nameServer]
			a.names.Lookup = func(_ context.Context, host string) ([]string, error) { return (*dns.Load())(a.ctx, host) }
			ip, port, _ := net.SplitHostPort(b.Addr())
			known, unknown := net.JoinHostPort("known.test", port), net.JoinHostPort("unknown.test", port)

			dns.Store(new(answers(ip)))
			testenv.Must(t, a.Handshake(t.Context(), known))
			dns.Store(&fault)
			testenv.Must(t, a.CheckListening(known, testTimeout))
			testenv.Must(t, a.CheckListening(unknown, testTimeout))
			testenv.Must(t, a.Handshake(t.Context(), known))
			_ = b.Close()
			if err := a.CheckListening(known, testTimeout); !errors.Is(err, ErrDial) || errors.Is(err, ErrTimeout) {
				t.Errorf("the peer is gone: %v", err)
			}
		})
	}
}

// A remembered address gives way to a new answer, of which every address is tried.
func TestPeerMovesUnderItsName(t *testing.T) {
	a, _ := raftNode(t, "a", nil)
	b, _ := raftNode(t, "b", nil)
	var dns atomic.Pointer[nameServer]
	a.names.Lookup = func(ctx context.Context, host string) ([]string, error) { return (*dns.Load())(ctx, host) }
	ip, port, _ := net.SplitHostPort(b.Addr())
	addr := net.JoinHostPort("b.test", port)
	dns.Store(new(answers("::1")))
	if err := a.Handshake(t.Context(), addr); !errors.Is(err, ErrDial) {
		t.Fatalf("at the old address: %v", err)
	}
	dns.Store(new(answers("::1", ip)))
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for a.Handshake(ctx, addr) != nil { // The first attempt fails if the answer takes long.
		testenv.Must(t, ctx.Err())
	}
}
