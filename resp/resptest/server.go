// Package resptest runs a RESP server inside a test, over a cluster of one node in memory.
//
//	s := resptest.Start(t, "maxclients 10", "requirepass secret")
//	c := s.Dial(t)
//	v, err := c.Do("PING")
//
// Start's server and Dial's connections are closed when the test ends. A Server and a Backend may be used by any
// goroutine, a connection by one at a time.
package resptest

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/rename"
)

const (
	// EntryBytesMax is the largest log entry of the server.
	EntryBytesMax = 8 << 20
	closeTimeout  = 2 * time.Second
	startAttempts = 5 // another process may take a free port before the server does
)

// Table is the table of all commands.
var Table = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

// Server is a running server.
type Server struct {
	*resp.Server
	Addr    string
	TLSAddr string // set if the options have a TLS configuration
	Config  *config.Config
	Backend *Backend
}

// Start runs a server on a free port of this machine with lines of redis.conf as its settings.
func Start(t testing.TB, lines ...string) *Server {
	t.Helper()
	return StartWith(t, nil, lines...)
}

// StartWith runs a server like Start, and lets change adjust its options first.
func StartWith(t testing.TB, change func(*resp.Options), lines ...string) *Server {
	t.Helper()
	var err error
	for range startAttempts {
		var s *Server
		if s, err = start(t, change, lines); err == nil {
			t.Cleanup(func() { s.Close(closeTimeout) })
			return s
		}
	}
	t.Fatalf("resptest: %v", err)
	return nil
}

func start(t testing.TB, change func(*resp.Options), lines []string) (*Server, error) {
	t.Helper()
	addr := freeAddr(t)
	cfg := config.New()
	text := strings.Join(append([]string{"resp-addr " + addr}, lines...), "\n")
	if _, err := cfg.ParseReader("test", strings.NewReader(text)); err != nil {
		t.Fatalf("resptest: %v", err)
	}
	s := &Server{Addr: addr, Config: cfg, Backend: NewBackend()}
	o := resp.Options{Config: cfg, Backend: s.Backend, Table: Table(), EntryBytesMax: EntryBytesMax}
	var err error
	if o.Users, err = auth.ConfiguredUsers(cfg, Table()); err == nil {
		_, err = rename.Parse(cfg, Table())
	}
	if err != nil {
		t.Fatalf("resptest: %v", err)
	}
	if change != nil {
		change(&o)
	}
	if o.TLS != nil {
		s.TLSAddr = freeAddr(t)
		_, port, _ := net.SplitHostPort(s.TLSAddr)
		if _, err := cfg.ParseReader("test", strings.NewReader("tls-port "+port)); err != nil {
			t.Fatalf("resptest: %v", err)
		}
	}
	s.Server = resp.NewServer(o)
	if err := s.Listen(); err != nil {
		return nil, err
	}
	s.Serve()
	return s, nil
}

func freeAddr(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("resptest: %v", err)
	}
	defer l.Close()
	return l.Addr().String()
}

// Dial connects a client.
func (s *Server) Dial(t testing.TB) *respclient.Conn {
	t.Helper()
	c, err := respclient.Dial(s.Addr)
	if err != nil {
		t.Fatalf("resptest: %v", err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// DialRaw opens a plain TCP connection.
func (s *Server) DialRaw(t testing.TB) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", s.Addr)
	if err != nil {
		t.Fatalf("resptest: %v", err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}
