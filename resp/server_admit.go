package resp

import (
	"errors"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/users"
)

// admit starts to serve a connection, or rejects it with Redis's error.
func (s *Server) admit(nc net.Conn) {
	s.life.mu.Lock()
	switch {
	case s.life.closed:
		s.life.mu.Unlock()
		_ = nc.Close()
		return
	case int64(len(s.life.conns)) >= s.live.maxclients.Int():
		s.life.mu.Unlock()
		s.rejectConn(nc, "ERR max number of clients reached")
		return
	case s.deniedByProtectedMode(nc):
		s.life.mu.Unlock()
		s.rejectConn(nc, users.ErrProtected)
		return
	}
	c := newConn(s, nc)
	inLoop := len(s.life.loops) > 0 && s.life.loops[int(c.ID())%len(s.life.loops)].attach(c)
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

const (
	rejectTimeout = time.Second
	rejectsMax    = 64 // concurrent rejections; further clients are closed without a reply
)

// rejectConn sends an error and closes the connection. It uses a goroutine with a deadline, so that a TLS handshake
// cannot stall the accept loop. Close does not wait for it, so that a rejected client cannot delay shutdown.
func (s *Server) rejectConn(nc net.Conn, text string) {
	s.stats.Rejected.Add(1)
	select {
	case s.life.rejecting <- struct{}{}:
	default:
		_ = nc.Close()
		return
	}
	_ = nc.SetDeadline(time.Now().Add(s.timeouts.reject))
	go func() {
		_, _ = nc.Write([]byte("-" + text + "\r\n"))
		_ = nc.Close()
		<-s.life.rejecting
	}()
}

// ErrClosed is returned by Connect after Close.
var ErrClosed = errors.New("resp: the server is closed")

// Connect returns an in-process connection on behalf of a client at peer, such as a user of the web console. Passwords
// and ACLs apply as usual. maxclients does not, so that an operator can inspect a full server; the caller must limit
// the number of these connections.
func (s *Server) Connect(peer net.Addr) (net.Conn, error) {
	near, far := net.Pipe()
	nc := internalConn{far, peer}
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	if s.life.closed {
		return nil, ErrClosed
	}
	if s.deniedByProtectedMode(nc) {
		//lint:ignore ST1005 The text is a whole reply to the client.
		return nil, errors.New(users.ErrProtected)
	}
	c := newConn(s, nc)
	s.life.conns[c.ID()] = c
	s.life.wg.Add(1)
	go c.serve()
	return near, nil
}

// internalConn is a pipe that reports the real client's address.
type internalConn struct {
	net.Conn
	peer net.Addr
}

func (c internalConn) RemoteAddr() net.Addr { return c.peer }
