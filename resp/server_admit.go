package resp

import (
	"errors"
	"net"

	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
	"github.com/redoubtdb/redoubt/resp/internal/commands/peercmd"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
)

// admit starts to serve a connection, or rejects it with Redis's error.
func (s *Server) admit(nc net.Conn) { s.admitTo(nil, nc) }

// admitTo is admit for a certain event loop, or for any if that is nil.
func (s *Server) admitTo(loop *eventLoop, nc net.Conn) {
	s.life.mu.Lock()
	switch {
	case s.life.closed:
		s.life.mu.Unlock()
		_ = nc.Close()
		return
	case s.full():
		s.life.mu.Unlock()
		s.rejectConn(nc, "ERR max number of clients reached")
		return
	case s.deniedByProtectedMode(nc):
		s.life.mu.Unlock()
		if !s.serveDenied(nc) {
			s.rejectConn(nc, users.ErrProtected)
		}
		return
	}
	c := newConn(s, nc)
	if loop == nil && len(s.life.loops) > 0 {
		loop = s.life.loops[int(c.ID())%len(s.life.loops)]
	}
	inLoop := loop != nil && loop.attach(c)
	s.life.conns[c.ID()] = c
	s.life.wg.Add(1)
	s.life.mu.Unlock()
	s.stats.Connections.Add(1)
	if inLoop {
		c.ev.loop.start(c)
		return
	}
	go c.serve()
}

// removeConn closes the socket and frees the connection's slot. It must be called exactly once.
func (s *Server) removeConn(c *conn) {
	s.users.NoteEnd(&c.Session)
	_ = c.sock.Conn.Close()
	s.life.mu.Lock()
	delete(s.life.conns, c.ID())
	s.life.mu.Unlock()
	s.life.wg.Done()
}

// deniedByProtectedMode reports whether protected mode rejects a connection. Without a password only loopback clients
// are served. As in Redis 7.0, only the peer's address matters.
func (s *Server) deniedByProtectedMode(nc net.Conn) bool {
	if !s.users.Protected() {
		return false
	}
	a, ok := nc.RemoteAddr().(*net.TCPAddr)
	return ok && !a.IP.IsLoopback()
}

// serveDenied rejects a connection for protected mode, but lets it prove that it comes from a member. It reports
// whether it has taken the connection.
func (s *Server) serveDenied(nc net.Conn) bool {
	caller := &session.Session{Addr: nc.RemoteAddr(), Ctx: s.ctx}
	env := peercmd.Env{
		Session: caller, Verifier: s.backend, FailLogin: func() { s.users.DelayFailure(caller) }, Challenge: new(string),
	}
	if _, isStream := nc.(*streams.Client); isStream || !env.Verifier.MayBeCalled() {
		return false
	}
	serve := func() {
		defer s.life.denied.Add(-1)
		s.stats.Rejected.Add(1)
		env.ServeDenied(nc, users.ErrProtected, s.timeouts.reject)
	}
	if s.life.denied.Add(1) > peercmd.DeniedMax || !s.background(serve) {
		s.life.denied.Add(-1)
		return false
	}
	return true
}

// rejectConn sends an error and closes the connection.
func (s *Server) rejectConn(nc net.Conn, text string) {
	s.stats.Rejected.Add(1)
	reply := []byte("-" + text + "\r\n")
	if stream, ok := nc.(*streams.Client); ok { // It needs no handshake, so a crowd can be told too.
		_, _ = stream.WriteNow(reply)
		_ = stream.Close()
		return
	}
	s.life.rejecter.Reject(nc, reply, s.timeouts.reject)
}

// ErrClosed is returned by Connect after Close.
var ErrClosed = errors.New("resp: the server is closed")

// Connect returns an in-process connection on behalf of a client at peer, such as a user of the web console. Passwords
// and ACLs apply as usual. maxclients does not, so that an operator can inspect a full server; the caller must limit
// the number of these connections.
func (s *Server) Connect(peer net.Addr) (net.Conn, error) {
	client, server := socket.NewPipe(peer)
	if err := s.attach(server); err != nil {
		return nil, err
	}
	return client, nil
}

// attach starts to serve a connection in memory.
func (s *Server) attach(nc *socket.Pipe) error {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	if s.life.closed {
		return ErrClosed
	}
	if s.deniedByProtectedMode(nc) {
		//lint:ignore ST1005 The text is a whole reply to the client.
		return errors.New(users.ErrProtected)
	}
	c := newConn(s, nc)
	s.life.conns[c.ID()] = c
	s.life.wg.Add(1)
	go func() {
		if nc.TLS != nil {
			c.loginByCertificate(*nc.TLS)
		}
		c.serve()
	}()
	return nil
}

// full reports that maxclients is reached. The caller must hold life.mu.
func (s *Server) full() bool {
	return int64(len(s.life.conns)+s.life.streams.Len())+s.life.http.Sessionless() >= s.live.maxclients.Int()
}
