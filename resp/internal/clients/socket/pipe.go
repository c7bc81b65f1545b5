package socket

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

// Pipe is the server's end of a connection in memory, which stands for a client that speaks HTTP. It tells what the
// kernel tells of a socket: the client's address, whether input is waiting, and whether the client has hung up.
type Pipe struct {
	net.Conn
	// These must be set before the Pipe is served. Local is nil for a user of the console, and TLS without TLS.
	Local net.Addr
	TLS   *tls.ConnectionState
	// OnClose, if not nil, is called when the server closes the Pipe for the first time.
	OnClose func()

	remote    net.Addr
	unread    atomic.Int64
	hungUp    atomic.Bool
	closeOnce sync.Once
}

// NewPipe returns both ends of a connection for a client at remote.
func NewPipe(remote net.Addr) (client net.Conn, server *Pipe) {
	near, far := net.Pipe()
	server = &Pipe{Conn: far, remote: remote}
	return clientEnd{near, server}, server
}

func (p *Pipe) RemoteAddr() net.Addr { return p.remote }

func (p *Pipe) LocalAddr() net.Addr {
	if p.Local == nil {
		return p.Conn.LocalAddr()
	}
	return p.Local
}

func (p *Pipe) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	p.unread.Add(int64(-n))
	return n, err
}

func (p *Pipe) Close() error {
	if p.OnClose != nil {
		p.closeOnce.Do(p.OnClose)
	}
	return p.Conn.Close()
}

type clientEnd struct {
	net.Conn
	server *Pipe
}

func (c clientEnd) Write(b []byte) (int, error) {
	c.server.unread.Add(int64(len(b)))
	n, err := c.Conn.Write(b)
	c.server.unread.Add(int64(n - len(b)))
	return n, err
}

func (c clientEnd) Close() error {
	c.server.hungUp.Store(true)
	return c.Conn.Close()
}
