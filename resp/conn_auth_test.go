package resp

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// BenchmarkAccess measures the ACL check that every command pays for.
func BenchmarkAccess(b *testing.B) {
	s := &Server{cfg: config.New(), table: roleTable}
	s.users.init(s.table, nil, nil)
	users, err := acl.NewUsers().WithDefinition("app", strings.Fields("on nopass ~app:* ~shared:* +@all -@dangerous"), s.userDefaults())
	testenv.Must(b, err)
	users.Changed = 1
	s.users.update(users)
	args := [][]byte{[]byte("SET"), []byte("app:000000000001"), []byte("v")}
	spec := s.table.Lookup(args)
	for _, name := range []string{acl.DefaultName, "app"} {
		b.Run(name, func(b *testing.B) {
			c := &conn{srv: s}
			users := s.users.current.Load()
			c.SetUser(users, users.ByName[name], true)
			b.ReportAllocs()
			for b.Loop() {
				if c.checkAuthenticated(spec) != "" || c.checkACL(spec, args) != "" {
					b.Fatal("refused")
				}
			}
		})
	}
}

// remoteConn is a pipe that claims a remote address.
type remoteConn struct {
	net.Conn
	from net.IP
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.from, Port: 4711} }

func TestProtectedMode(t *testing.T) {
	for _, tc := range []struct {
		name, from string
		settings   [][2]string
		denied     bool
	}{
		{"no password", "192.0.2.1", nil, true},
		{"no password, IPv6", "2001:db8::1", nil, true},
		{"this machine", "127.0.0.5", nil, false},
		{"this machine, IPv6", "::1", nil, false},
		{"a password", "192.0.2.1", [][2]string{{"requirepass", "x"}}, false},
		{"switched off", "192.0.2.1", [][2]string{{"protected-mode", "no"}}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newRoleServer(t, fakeLeader(), tc.settings...)
			client, server := net.Pipe()
			defer client.Close()
			s.admit(remoteConn{server, net.ParseIP(tc.from)})
			if tc.denied {
				b, _ := io.ReadAll(client)
				if !strings.HasPrefix(string(b), "-DENIED Redoubt is running in protected mode") || !strings.HasSuffix(string(b), "\r\n") {
					t.Errorf("%q", b)
				}
				return
			}
			go func() { _, _ = io.WriteString(client, "QUIT\r\n") }()
			b, _ := io.ReadAll(client)
			if string(b) != "+OK\r\n" {
				t.Errorf("%q", b)
			}
		})
	}
}
