package resp

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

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

func TestLoopAnswersOnlyLoginsThatCannotWait(t *testing.T) {
	s := newRoleServer(t, fakeLeader(), [2]string{"requirepass", "right"})
	for _, tc := range []struct {
		call   string
		port   session.Port
		inLoop bool
	}{
		{"AUTH right", session.DataPort, true},
		{"AUTH default right", session.DataPort, true},
		{"AUTH wrong", session.DataPort, false},
		{"AUTH nobody right", session.DataPort, false},
		{"AUTH right right right", session.DataPort, false},
		{"AUTH", session.DataPort, false},
		{"AUTH right", session.StandalonePort, false},
	} {
		_, server := net.Pipe()
		c, args := newConn(s.Server, server), bytes.Fields([]byte(tc.call))
		c.Port = tc.port
		done := c.admit(new(c.newRequest(args)))
		if replied := c.w.Len() > 0; done != tc.inLoop || replied != done || c.Authenticated != done {
			t.Errorf("%+v: done %v, replied %v, logged in %v", tc, done, replied, c.Authenticated)
		}
		if again := c.admit(new(c.newRequest(args))); again {
			t.Errorf("%+v: the loop answers a second login", tc)
		}
	}
}
